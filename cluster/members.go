package cluster

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
	"google.golang.org/protobuf/proto"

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
	Version   string
	Self      bool
}

// member is what this node remembers about another one, even after gossip has forgotten it.
type member struct {
	Member
	meta  *pb.GossipMeta
	addrs []netip.Addr // all of its host
	since time.Time    // when State last changed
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

// compatible returns an error if a node can't be a member alongside this one.
func (c *Cluster) compatible(peer *memberlist.Node, meta *pb.GossipMeta) error {
	addr := peer.Address()
	if meta.GetProtocol() != Protocol {
		return &VersionError{
			Name: meta.GetName(), Addr: addr, Version: meta.GetVersion(), Ours: Protocol, Theirs: meta.GetProtocol(),
		}
	}
	ours, theirs := c.ClusterID(), meta.GetClusterId()
	if theirs != "" && ours != theirs && (ours != "" || c.Solitary()) { // a solitary node is about to choose its own id
		c.NoteForeignCall(addr)
		return &ForeignClusterError{Ours: ours, Theirs: theirs, Name: meta.GetName(), Addr: addr}
	}
	return c.nameFree(peer.Name, meta.GetName(), addr)
}

// nameFree returns an error if a new node has the name of a living one. Known nodes may take any
// name: hosts may swap theirs, and gossip notices that one by one. The leader decides whether their
// names are free when they register.
func (c *Cluster) nameFree(nodeID, name, addr string) error {
	if c.knows(nodeID) {
		return nil
	}
	// A host that lost its data returns with another id, maybe before its old node counts as dead. Two
	// nodes with the same address can't both be alive.
	if name == c.cfg.NodeName && addr != c.gossipAddr() {
		return &NameTakenError{Name: name, NodeID: nodeID, Addr: addr}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.members {
		if m.Name == name && m.State == stateAlive && m.GossipAddr != addr {
			return &NameTakenError{Name: name, NodeID: m.NodeID, Addr: m.GossipAddr}
		}
	}
	return nil
}

// knows reports whether a node has been in the cluster with this one, maybe before a restart.
func (c *Cluster) knows(nodeID string) bool {
	c.mu.Lock()
	_, seen := c.members[nodeID]
	c.mu.Unlock()
	return seen || c.peers.has(nodeID)
}

// gossipAddr returns the address at which others reach this node's gossip.
func (c *Cluster) gossipAddr() string {
	return net.JoinHostPort(c.cfg.Advertise, strconv.Itoa(c.cfg.GossipPort))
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

// saw records what gossip reports about a node.
func (c *Cluster) saw(n *memberlist.Node, state string) {
	meta, err := metaOf(n)
	if err != nil {
		c.cfg.Log.Warn("ignoring a node", "addr", n.Address(), "err", err)
		return
	}
	switch {
	case state == stateDead && meta.GetLeaving():
		state = stateLeft
	case state == stateAlive && c.cfg.Identity.IsRevoked(n.Name):
		state = stateDead // it can gossip until the others have a new key
	}
	ip := n.Addr.String()
	at := func(port uint32) string { return net.JoinHostPort(ip, strconv.FormatUint(uint64(port), 10)) }
	now := &member{
		Member: Member{
			NodeID: n.Name, Name: meta.GetName(), State: state, Voter: meta.GetVoter(), Version: meta.GetVersion(),
			GossipAddr: n.Address(), RPCAddr: at(meta.GetRpcPort()), HTTPAddr: at(meta.GetHttpPort()),
			AgentOnly: meta.GetAgentOnly(), Self: n.Name == c.cfg.NodeID,
		},
		meta:  meta,
		since: time.Now(),
	}
	if port := meta.GetNatsRoutePort(); port != 0 {
		now.NATSRouteAddr = at(port)
	}
	for _, raw := range append(meta.GetHostAddrs(), n.Addr) {
		if addr, ok := netip.AddrFromSlice(raw); ok {
			now.addrs = append(now.addrs, addr.Unmap())
		}
	}
	c.mu.Lock()
	old := c.members[n.Name]
	if old != nil && old.State == state {
		now.since = old.since
	}
	c.members[n.Name] = now
	// There are only a few voters, and losing one is urgent.
	urgent := now.Voter && (old == nil || old.State != state || !old.Voter)
	if state == stateAlive {
		delete(c.moved, n.Name)
	} else if c.moved[n.Name] != "" {
		select {
		case c.redial <- struct{}{}:
		default: // there is already a token
		}
	}
	// So is news of a leader or a quorum, which checkClaims confirms.
	told := hint{NodeID: meta.GetLeaderId(), Term: meta.GetLeaderTerm()}
	if q := quorumOf(meta); urgent || q.newerThan(c.newest) || q == c.newest && told.replaces(c.hint) {
		c.wakeLocked()
	} else {
		c.wakeSoonLocked()
	}
	c.mu.Unlock()
	if id := meta.GetClusterId(); id != "" {
		c.learnClusterID(id)
	}
}

// Members returns all nodes that gossip has seen since this process started, including this one,
// sorted by name.
func (c *Cluster) Members() []Member {
	voters := c.configuredVoters()
	c.mu.Lock()
	defer c.mu.Unlock()
	// Sorting pointers is several times as fast as sorting members. With many nodes, that counts.
	sorted := slices.SortedFunc(maps.Values(c.members), func(a, b *member) int { return strings.Compare(a.Name, b.Name) })
	all := make([]Member, len(sorted))
	for i, m := range sorted {
		all[i] = m.as(c.cfg.NodeID, voters, c.newest)
	}
	return all
}

// Member returns the node with an id, if Members has it.
func (c *Cluster) Member(nodeID string) (Member, bool) {
	voters := c.configuredVoters()
	c.mu.Lock()
	defer c.mu.Unlock()
	m, known := c.members[nodeID]
	if !known {
		return Member{}, false
	}
	return m.as(c.cfg.NodeID, voters, c.newest), true
}

// HostAddrs returns the IP addresses of a node's host, as far as it has announced them.
func (c *Cluster) HostAddrs(nodeID string) []netip.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.members[nodeID]; m != nil {
		return slices.Clone(m.addrs)
	}
	return nil
}

// Recheck marks revoked nodes as dead. Call it after the list of revoked nodes has changed.
func (c *Cluster) Recheck() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, m := range c.members {
		if m.State == stateAlive && c.cfg.Identity.IsRevoked(id) {
			dead := *m
			dead.State, dead.since = stateDead, time.Now()
			c.members[id] = &dead
		}
	}
	c.wakeLocked()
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

// Voters returns the ids of the Raft voters: from the Raft configuration on a voter, from gossip
// elsewhere.
func (c *Cluster) Voters() []string {
	if ids := c.configuredVoters(); slices.Contains(ids, c.cfg.NodeID) {
		return ids
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var ids []string
	for id, m := range c.members {
		if m.Voter && m.State == stateAlive && quorumOf(m.meta) == c.newest {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// addrOf returns the address where a node serves Raft and gRPC, or "".
func (c *Cluster) addrOf(nodeID string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.members[nodeID]; m != nil {
		return m.RPCAddr
	}
	return ""
}

// meta returns the metadata that this node publishes about itself.
func (c *Cluster) meta() *pb.GossipMeta {
	voter := slices.Contains(c.configuredVoters(), c.cfg.NodeID)
	var leader Leadership
	if voter { // others have only heard of the leader; if each repeated it, an election would flood the network
		leader = c.Leadership()
	}
	quorum := c.Quorum()
	c.mu.Lock()
	defer c.mu.Unlock()
	var addrs [][]byte
	for _, addr := range c.addrs {
		addrs = append(addrs, addr.AsSlice())
	}
	return &pb.GossipMeta{
		HostAddrs:        addrs,
		QuorumGeneration: quorum.Generation, QuorumFounder: quorum.Founder,
		Name: c.cfg.NodeName, ClusterId: c.clusterID, Protocol: Protocol, Version: c.cfg.Version,
		RpcPort: uint32(c.cfg.RPCPort), HttpPort: uint32(c.cfg.HTTPPort),
		NatsPort: uint32(c.cfg.NATSPort), NatsRoutePort: uint32(c.cfg.NATSRoutePort),
		Voter: voter, LeaderId: leader.NodeID, LeaderTerm: leader.Term,
		BootstrapExpect: uint32(c.cfg.BootstrapExpect), Unfounded: c.clusterID == "", Leaving: c.leaving,
		AgentOnly: !c.cfg.Identity.MayVote(), DiskFails: c.diskFails.Load(),
	}
}

func quorumOf(meta *pb.GossipMeta) Quorum {
	return Quorum{Generation: meta.GetQuorumGeneration(), Founder: meta.GetQuorumFounder()}
}

func (c *Cluster) ownAddr() string {
	return net.JoinHostPort(c.cfg.Advertise, strconv.Itoa(c.cfg.RPCPort))
}
