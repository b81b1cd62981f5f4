package cluster

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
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

// member is what this node remembers about another one, even after gossip has forgotten it. It is
// never changed in place, so it may be read without the roster's lock.
type member struct {
	Member
	meta  *pb.GossipMeta
	addrs []netip.Addr // all of its host
	since time.Time    // when State last changed
}

// roster holds what gossip says about the nodes, and which quorum and leader exist for certain.
// They share one lock, because what a node says counts only in comparison with these two.
type roster struct {
	cfg     Config
	changes *changes
	id      *idKeeper
	redial  signal // raised when a node can be dialed at its new address

	mu      sync.Mutex         // guards the fields below
	members map[string]*member // by node id
	moved   map[string]string  // by node id: the new address of a node that still seems alive at its old one
	newest  Quorum             // the newest quorum that exists for certain; this node belongs to it or is about to
	hint    hint               // the newest leader that sent an order or confirmed that it leads
}

func newRoster(cfg Config, changes *changes, id *idKeeper) *roster {
	return &roster{
		cfg: cfg, changes: changes, id: id, redial: newSignal(), members: map[string]*member{}, moved: map[string]string{},
	}
}

// get returns a node, or nil if gossip hasn't seen it.
func (r *roster) get(nodeID string) *member {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.members[nodeID]
}

// all returns the nodes by id, as of one moment.
func (r *roster) all() map[string]*member {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.members)
}

// size returns the number of nodes in any state, including this one.
func (r *roster) size() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.members)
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

// namesake returns a live node that has the name and another gossip address than addr, or nil.
func (r *roster) namesake(name, addr string) *member {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.members {
		if m.Name == name && m.State == stateAlive && m.GossipAddr != addr {
			return m
		}
	}
	return nil
}

// knows reports whether a node has been in the cluster with this one, maybe before a restart.
func (a *admission) knows(nodeID string) bool {
	return a.roster.get(nodeID) != nil || a.peers.has(nodeID)
}

// gossipAddr returns the address at which others reach this node's gossip.
func (c Config) gossipAddr() string { return net.JoinHostPort(c.Advertise, strconv.Itoa(c.GossipPort)) }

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
func (r *roster) saw(n *memberlist.Node, state string) {
	meta, err := metaOf(n)
	if err != nil {
		r.cfg.Log.Warn("ignoring a node", "addr", n.Address(), "err", err)
		return
	}
	switch {
	case state == stateDead && meta.GetLeaving():
		state = stateLeft
	case state == stateAlive && r.cfg.Identity.IsRevoked(n.Name):
		state = stateDead // it can gossip until the others have a new key
	}
	ip := n.Addr.String()
	at := func(port uint32) string { return net.JoinHostPort(ip, strconv.FormatUint(uint64(port), 10)) }
	now := &member{
		Member: Member{
			NodeID: n.Name, Name: meta.GetName(), State: state, Voter: meta.GetVoter(), Version: meta.GetVersion(),
			GossipAddr: n.Address(), RPCAddr: at(meta.GetRpcPort()), HTTPAddr: at(meta.GetHttpPort()),
			AgentOnly: meta.GetAgentOnly(), Self: n.Name == r.cfg.NodeID,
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
	r.mu.Lock()
	old := r.members[n.Name]
	if old != nil && old.State == state {
		now.since = old.since
	}
	r.members[n.Name] = now
	// There are only a few voters, and losing one is urgent.
	urgent := now.Voter && (old == nil || old.State != state || !old.Voter)
	if state == stateAlive {
		delete(r.moved, n.Name)
	} else if r.moved[n.Name] != "" {
		r.redial.raise()
	}
	// So is news of a leader or a quorum, which the claimChecker confirms.
	told := hint{NodeID: meta.GetLeaderId(), Term: meta.GetLeaderTerm()}
	if q := quorumOf(meta); urgent || q.newerThan(r.newest) || q == r.newest && told.replaces(r.hint) {
		r.changes.wake()
	} else {
		r.changes.wakeSoon()
	}
	r.mu.Unlock()
	if id := meta.GetClusterId(); id != "" {
		r.id.learn(id)
	}
}

// Members returns all nodes that gossip has seen since this process started, including this one,
// sorted by name.
func (c *Cluster) Members() []Member { return c.overview.members() }

// members implements [Cluster.Members].
func (o *overview) members() []Member { return o.roster.describeAll(o.seats.configuredVoters()) }

// describeAll returns all nodes, sorted by name. voters are those of this node's Raft
// configuration.
func (r *roster) describeAll(voters []string) []Member {
	r.mu.Lock()
	defer r.mu.Unlock()
	// Sorting pointers is several times as fast as sorting members. With many nodes, that counts.
	sorted := slices.SortedFunc(maps.Values(r.members), func(a, b *member) int { return strings.Compare(a.Name, b.Name) })
	all := make([]Member, len(sorted))
	for i, m := range sorted {
		all[i] = m.as(r.cfg.NodeID, voters, r.newest)
	}
	return all
}

// Member returns the node with an id, if Members has it.
func (c *Cluster) Member(nodeID string) (Member, bool) {
	return c.roster.describe(nodeID, c.seats.configuredVoters())
}

// describe is like describeAll, for one node.
func (r *roster) describe(nodeID string, voters []string) (Member, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m, known := r.members[nodeID]
	if !known {
		return Member{}, false
	}
	return m.as(r.cfg.NodeID, voters, r.newest), true
}

// HostAddrs returns the IP addresses of a node's host, as far as it has announced them.
func (c *Cluster) HostAddrs(nodeID string) []netip.Addr {
	if m := c.roster.get(nodeID); m != nil {
		return slices.Clone(m.addrs)
	}
	return nil
}

// Recheck marks revoked nodes as dead. Call it after the list of revoked nodes has changed.
func (c *Cluster) Recheck() { c.roster.recheck() }

// recheck implements [Cluster.Recheck].
func (r *roster) recheck() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, m := range r.members {
		if m.State == stateAlive && r.cfg.Identity.IsRevoked(id) {
			dead := *m
			dead.State, dead.since = stateDead, time.Now()
			r.members[id] = &dead
		}
	}
	r.changes.wake()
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
func (c *Cluster) Voters() []string { return c.overview.voters() }

// voters implements [Cluster.Voters].
func (o *overview) voters() []string {
	if ids := o.seats.configuredVoters(); slices.Contains(ids, o.cfg.NodeID) {
		return ids
	}
	return o.roster.claimedVoters()
}

// claimedVoters returns the ids of the live nodes that announce a vote in the newest quorum.
func (r *roster) claimedVoters() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var ids []string
	for id, m := range r.members {
		if m.Voter && m.State == stateAlive && quorumOf(m.meta) == r.newest {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// addrOf returns the address where a node serves Raft and gRPC, or "".
func (r *roster) addrOf(nodeID string) string {
	if m := r.get(nodeID); m != nil {
		return m.RPCAddr
	}
	return ""
}

// meta returns the metadata that this node publishes about itself.
func (g *gossip) meta() *pb.GossipMeta {
	voter := slices.Contains(g.seats.configuredVoters(), g.cfg.NodeID)
	var leader Leadership
	if voter { // others have only heard of the leader; if each repeated it, an election would flood the network
		leader = g.overview.leadership()
	}
	quorum := g.seats.quorum()
	g.mu.Lock()
	defer g.mu.Unlock()
	id := g.id.get()
	var addrs [][]byte
	for _, addr := range g.addrs {
		addrs = append(addrs, addr.AsSlice())
	}
	return &pb.GossipMeta{
		HostAddrs:        addrs,
		QuorumGeneration: quorum.Generation, QuorumFounder: quorum.Founder,
		Name: g.cfg.NodeName, ClusterId: id, Protocol: Protocol, Version: g.cfg.Version,
		RpcPort: uint32(g.cfg.RPCPort), HttpPort: uint32(g.cfg.HTTPPort),
		NatsPort: uint32(g.cfg.NATSPort), NatsRoutePort: uint32(g.cfg.NATSRoutePort),
		Voter: voter, LeaderId: leader.NodeID, LeaderTerm: leader.Term,
		BootstrapExpect: uint32(g.cfg.BootstrapExpect), Unfounded: id == "", Leaving: g.leaving,
		AgentOnly: !g.cfg.Identity.MayVote(), DiskFails: g.seats.diskFails.Load(),
	}
}

func quorumOf(meta *pb.GossipMeta) Quorum {
	return Quorum{Generation: meta.GetQuorumGeneration(), Founder: meta.GetQuorumFounder()}
}

// rpcAddr returns the address at which others reach this node's Raft and gRPC.
func (c Config) rpcAddr() string { return net.JoinHostPort(c.Advertise, strconv.Itoa(c.RPCPort)) }
