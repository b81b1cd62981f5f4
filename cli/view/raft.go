package view

import (
	"cmp"
	"fmt"
	"io"

	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// RaftServer is the JSON output of operator raft ls for one voter.
type RaftServer struct {
	NodeID  string `json:"node_id"`
	Name    string `json:"name"`
	RPCAddr string `json:"rpc_addr"`
	Role    string `json:"role"`  // leader or voter
	State   string `json:"state"` // according to gossip; "unknown" if it has never seen the node
	// Reported by the node itself; null if it doesn't answer.
	Term       *uint64 `json:"term"`
	LastIndex  *uint64 `json:"last_index"`
	Generation *uint64 `json:"quorum_generation"`
}

// RaftServerOf converts a voter to its JSON form.
func RaftServerOf(s *pb.RaftServer) RaftServer {
	shape := RaftServer{
		NodeID: s.GetNodeId(), Name: s.GetName(), RPCAddr: s.GetRpcAddr(), Role: "voter", State: cmp.Or(s.GetState(), "unknown"),
	}
	if s.GetLeads() {
		shape.Role = "leader"
	}
	if r := s.GetRaft(); r != nil {
		term, last, generation := r.GetTerm(), r.GetLastIndex(), r.GetQuorumGeneration()
		shape.Term, shape.LastIndex, shape.Generation = &term, &last, &generation
	}
	return shape
}

// RaftTable prints voters, and how far each is behind the newest index.
func RaftTable(w io.Writer, servers []RaftServer, newest uint64) error {
	rows := make([][]string, 0, len(servers))
	for _, s := range servers {
		var term, last, behind string
		if s.Term != nil {
			term, last = fmt.Sprint(*s.Term), fmt.Sprint(*s.LastIndex)
			behind = fmt.Sprint(max(newest, *s.LastIndex) - *s.LastIndex)
		}
		rows = append(rows, []string{s.Name, s.NodeID, s.RPCAddr, s.Role, s.State, term, last, behind})
	}
	return output.Table(w, []output.Column{
		{Heading: "NAME"}, {Heading: "ID", Spare: 3}, {Heading: "RPC", Spare: 2}, {Heading: "ROLE"}, {Heading: "STATE", States: true},
		{Heading: "TERM", Spare: 1}, {Heading: "LAST INDEX"}, {Heading: "BEHIND"},
	}, rows)
}
