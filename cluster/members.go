package cluster

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster/health"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// States of a node, as gossip sees it.
const (
	stateAlive = "alive"
	stateDead  = "dead"
	stateLeft  = "left"
)

// Member describes a node as gossip sees it.
type Member struct {
	NodeID, Name                  string
	GossipAddr, RPCAddr, HTTPAddr string
	NATSRouteAddr                 string // where its messaging server accepts peers; empty if it has none
	State                         string // alive, dead or left
	// Voter comes from the Raft configuration if this node is a voter, otherwise from the node's
	// own metadata.
	Voter bool
	// ClaimsVote comes from the node's own metadata. A node that was removed while it was away
	// doesn't know that yet. Callers that must not miss any voter check both fields.
	ClaimsVote bool
	// AgentOnly marks a node that can't become a voter.
	AgentOnly bool
	// BadDisk marks a node whose disk hangs or fails at present: see package diskwatch.
	BadDisk bool
	// Aside is the reason for which the node is set aside, or nil: see package health. Witnessed is
	// set if this node's own measurements are among the evidence.
	Aside     *health.Finding
	Witnessed bool
	Version   string
	// DataFormat is the one that its version writes, or 0 up to version 0.7.
	DataFormat uint32
	Self       bool
}

// Sick reports whether other nodes should do the work of the node. A node doesn't take the word of
// gossip for that: if the other voters find it sick, they replace it as their leader.
func (m Member) Sick() bool { return m.BadDisk || m.Aside != nil && (!m.Self || m.Witnessed) }

// MostVotersWork reports whether a majority of the voters is alive and has good disks. Only then
// can the cluster do without a node whose disk is bad.
func MostVotersWork(members []Member, voters []string) bool {
	working := 0
	for _, m := range members {
		if m.State == stateAlive && !m.BadDisk && contains(voters, m.NodeID) {
			working++
		}
	}
	return 2*working > len(voters)
}

// member is what this node remembers about another one, even after gossip has forgotten it. It is
// never changed in place, so it may be read without the roster's lock.
type member struct {
	Member
	meta  *pb.GossipMeta
	addrs []netip.Addr // all of its host
	since time.Time    // when State last changed
}

// metaOf returns what a node says about itself. It returns an error unless all ids are valid.
func metaOf(n *memberlist.Node) (*pb.GossipMeta, error) {
	meta := &pb.GossipMeta{}
	if err := proto.Unmarshal(n.Meta, meta); err != nil {
		return nil, fmt.Errorf("decode the metadata of node %q at %s: %w", n.Name, n.Address(), err)
	}
	for _, id := range []string{meta.GetClusterId(), meta.GetLeaderId()} {
		if id != "" && !isID(id) {
			return nil, fmt.Errorf("node %q at %s announces the id %q, which is not a UUID", n.Name, n.Address(), id)
		}
	}
	if q := quorumOf(meta); !isID(n.Name) || !q.valid() {
		return nil, fmt.Errorf("node %q at %s has an invalid id or quorum (%+v)", n.Name, n.Address(), q)
	}
	return meta, nil
}

// as returns the member as seen by a node with these voters in the Raft configuration of its
// quorum.
func (m *member) as(nodeID string, voters []string, quorum Quorum) Member {
	one := m.Member
	one.Voter = one.Voter && quorumOf(m.meta) == quorum // votes in other quorums don't count
	one.ClaimsVote = one.Voter
	if contains(voters, nodeID) { // otherwise the configuration may be outdated
		one.Voter = contains(voters, one.NodeID)
	}
	return one
}

func quorumOf(meta *pb.GossipMeta) Quorum {
	return Quorum{Generation: meta.GetQuorumGeneration(), Founder: meta.GetQuorumFounder()}
}
