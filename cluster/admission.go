package cluster

import (
	"fmt"
	"strings"
	"sync"

	"github.com/hashicorp/memberlist"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// admission decides which nodes may be members alongside this one.
type admission struct {
	cfg     Config
	peers   *peerFile
	id      *idKeeper
	roster  *roster
	foreign foreignCalls

	mu      sync.Mutex // guards refusal
	refusal error      // why a node was last rejected, by either side
}

// ForeignClusterError is returned when a node belongs to another cluster.
type ForeignClusterError struct{ Ours, Theirs, Name, Addr string }

func (e *ForeignClusterError) Error() string {
	return fmt.Sprintf("node %q at %s belongs to cluster %s, this node to cluster %s: "+
		"clusters can't be merged; to move a node to the other cluster, empty its data dir", e.Name, e.Addr, e.Theirs, e.Ours)
}

// NameTakenError is returned when another node already uses this node's name.
type NameTakenError struct{ Name, NodeID, Addr string }

func (e *NameTakenError) Error() string {
	return fmt.Sprintf("node %q is already in the cluster (at %s); choose another --name", e.Name, e.Addr)
}

// VersionError is returned when two nodes use different protocol versions.
type VersionError struct {
	Name, Addr, Version string
	Ours, Theirs        uint32
}

func (e *VersionError) Error() string {
	return fmt.Sprintf("node %q at %s runs wasmatrix %s with protocol %d, but this node uses protocol %d: upgrade the older one",
		e.Name, e.Addr, e.Version, e.Theirs, e.Ours)
}

// NotifyMerge prevents two clusters from merging, on both sides.
func (a *admission) NotifyMerge(peers []*memberlist.Node) error {
	for _, p := range peers {
		if p.State == memberlist.StateDead || p.State == memberlist.StateLeft {
			continue
		}
		if err := a.NotifyAlive(p); err != nil {
			return err
		}
	}
	return nil
}

// NotifyAlive rejects a node that is not compatible with this one.
func (a *admission) NotifyAlive(peer *memberlist.Node) error {
	if peer.Name == a.cfg.NodeID {
		return nil
	}
	meta, err := metaOf(peer)
	if err != nil {
		return err
	}
	if err = a.compatible(peer, meta); err != nil {
		a.refused(err)
	}
	return err
}

// compatible returns an error if a node can't be a member alongside this one.
func (a *admission) compatible(peer *memberlist.Node, meta *pb.GossipMeta) error {
	addr := peer.Address()
	if meta.GetProtocol() != Protocol {
		return &VersionError{
			Name: meta.GetName(), Addr: addr, Version: meta.GetVersion(), Ours: Protocol, Theirs: meta.GetProtocol(),
		}
	}
	ours, theirs := a.id.get(), meta.GetClusterId()
	if theirs != "" && ours != theirs && (ours != "" || a.solitary()) { // a solitary node is about to choose its own id
		a.foreign.note(addr)
		return &ForeignClusterError{Ours: ours, Theirs: theirs, Name: meta.GetName(), Addr: addr}
	}
	return a.nameFree(peer.Name, meta.GetName(), addr)
}

// nameFree returns an error if a new node has the name of a living one. Known nodes may take any
// name: hosts may swap theirs, and gossip notices that one by one. The leader decides whether their
// names are free when they register.
func (a *admission) nameFree(nodeID, name, addr string) error {
	if a.knows(nodeID) {
		return nil
	}
	// A host that lost its data returns with another id, maybe before its old node counts as dead. Two
	// nodes with the same address can't both be alive.
	if name == a.cfg.NodeName && addr != a.cfg.gossipAddr() {
		return &NameTakenError{Name: name, NodeID: nodeID, Addr: addr}
	}
	if m := a.roster.namesake(name, addr); m != nil {
		return &NameTakenError{Name: name, NodeID: m.NodeID, Addr: m.GossipAddr}
	}
	return nil
}

// knows reports whether a node has been in the cluster with this one, maybe before a restart.
func (a *admission) knows(nodeID string) bool {
	return a.roster.get(nodeID) != nil || a.peers.has(nodeID)
}

// Solitary reports whether this node founds a cluster alone, and knows of no other node.
func (c *Cluster) Solitary() bool { return c.admission.solitary() }

// solitary implements [Cluster.Solitary].
func (a *admission) solitary() bool {
	if len(a.cfg.Join) > 0 || a.cfg.BootstrapExpect > 1 || len(a.peers.addresses()) > 0 {
		return false
	}
	return a.roster.size() <= 1
}

// refused records why this node and another one rejected each other.
func (a *admission) refused(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refusal = err
}

func (a *admission) lastRefusal() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.refusal
}

// wasRefused reports whether a join failed because one side rejected the other. memberlist returns
// the reason only as text.
func (a *admission) wasRefused(err error) bool {
	refusal := a.lastRefusal()
	return refusal != nil && strings.Contains(err.Error(), refusal.Error())
}
