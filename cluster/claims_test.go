package cluster

import (
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/uuid"
	"github.com/hashicorp/memberlist"
	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// announce tells nodes by gossip about a node that doesn't exist.
func announce(t *testing.T, nodes []*testNode, id string, meta *pb.GossipMeta) {
	t.Helper()
	ip, port := host(t)
	meta.Name, meta.Protocol, meta.ClusterId, meta.RpcPort = "ghost-"+id, Protocol, nodes[0].ClusterID(), uint32(port+1)
	raw, err := proto.Marshal(meta)
	if err != nil {
		t.Fatal(err)
	}
	message := encoded(t, aliveType, map[string]any{
		"Incarnation": 1, "Node": id, "Addr": net.ParseIP(ip).To4(), "Port": port, "Meta": raw,
		"Vsn": []uint8{memberlist.ProtocolVersionMin, memberlist.ProtocolVersionMax, 2, 0, 0, 0},
	})
	for _, n := range nodes {
		conn, err := net.Dial("udp", gossipAddr(n.cfg))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Write(message); err != nil {
			t.Fatal(err)
		}
		_ = conn.Close()
	}
}

// undisturbed checks that no node believes a ghost while it comes and goes, and that they agree on
// a leader in the end.
func undisturbed(t *testing.T, nodes []*testNode, ghost string) {
	t.Helper()
	quorum := nodes[0].Quorum()
	waitFor(t, "the ghost to be dead, and all nodes to follow a leader", func() string {
		leader := leaderOf(t, nodes).Leadership()
		for _, n := range nodes {
			now := n.Leadership()
			if now.NodeID == ghost || n.Quorum() != quorum {
				t.Fatalf("%s follows %+v in quorum %+v, which only gossip reported", n.cfg.NodeName, now, n.Quorum())
			}
			m := n.roster.get(ghost)
			if m == nil || m.State != stateDead || now.NodeID != leader.NodeID || now.Term != leader.Term {
				return fmt.Sprintf("%s sees ghost %+v and leader %+v", n.cfg.NodeName, m, now)
			}
		}
		return ""
	})
}

func TestGossipAloneDeposesNoLeader(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 4)
	leader := leaderOf(t, nodes)
	term := leader.Leadership().Term
	for _, said := range []struct {
		what, leader string
		term         uint64
	}{
		{"the ghost leads in the next term", "", term + 1},
		{"the ghost leads in the last term", "", math.MaxUint64},
		{"the ghost leads in this term", "", term},
		{"a follower leads in the next term", without(nodes, leader)[0].cfg.NodeID, term + 1},
	} {
		t.Run(said.what, func(t *testing.T) {
			ghost := uuid.NewString()
			if said.leader == "" {
				said.leader = ghost
			}
			announce(t, nodes, ghost, &pb.GossipMeta{LeaderId: said.leader, LeaderTerm: said.term})
			undisturbed(t, nodes, ghost)
		})
	}
}

func TestGossipAloneMovesNobodyToAnotherQuorum(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 4)
	for _, said := range []struct {
		what, founder string
		generation    uint64
	}{
		{"the ghost founded the next quorum", "", 1},
		{"the ghost founded the last quorum", "", math.MaxUint64},
		{"a member founded a quorum", nodes[1].cfg.NodeID, 7},
	} {
		t.Run(said.what, func(t *testing.T) {
			ghost := uuid.NewString()
			if said.founder == "" {
				said.founder = ghost
			}
			announce(t, nodes, ghost, &pb.GossipMeta{
				QuorumGeneration: said.generation, QuorumFounder: said.founder, LeaderId: said.founder, LeaderTerm: said.generation,
			})
			undisturbed(t, nodes, ghost)
		})
	}
	if next := nodes[0].roster.nextGeneration(); next > 10 {
		t.Errorf("the next quorum would have generation %d", next)
	}
}

func TestIDsFromGossipAreNotPaths(t *testing.T) {
	t.Parallel()
	cfg := config(t, "n0")
	cfg.DataDir = filepath.Join(cfg.DataDir, "a", "b")
	if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
		t.Fatal(err)
	}
	nodes := []*testNode{start(t, cfg)}
	waitSettled(t, nodes)
	const path = "x/../../../escaped"
	for _, meta := range []*pb.GossipMeta{
		{QuorumGeneration: 1, QuorumFounder: path}, {QuorumGeneration: 1}, {LeaderId: path, LeaderTerm: 7},
	} {
		announce(t, nodes, uuid.NewString(), meta)
	}
	announce(t, nodes, path, &pb.GossipMeta{})
	last := uuid.NewString()
	announce(t, nodes, last, &pb.GossipMeta{})
	undisturbed(t, nodes, last)
	if all := nodes[0].Members(); len(all) != 2 {
		t.Errorf("the members are %+v", all)
	}
	if _, err := os.Stat(filepath.Join(cfg.DataDir, "..", "..", "escaped")); err == nil {
		t.Error("the node wrote outside of its data directory")
	}
}
