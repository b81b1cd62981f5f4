package cluster

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

// roster holds what gossip says about the nodes, and which quorum and leader exist for certain.
// They share one lock, because what a node says counts only in comparison with these two.
type roster struct {
	cfg     Config
	changes *changes
	id      *idKeeper
	redial  chan struct{} // raised when a node can be dialed at its new address

	mu      sync.Mutex         // guards the fields below
	members map[string]*member // by node id
	moved   map[string]string  // by node id: the new address of a node that still seems alive at its old one
	newest  Quorum             // the newest quorum that exists for certain; this node belongs to it or is about to
	hint    hint               // the newest leader that sent an order or confirmed that it leads
}

// hint is a leader as this node knows it without Raft. Addr is set only if it sent an order.
type hint struct {
	NodeID, Addr string
	Term         uint64
}

// replaces reports whether h is news to a node that has the known hint.
func (h hint) replaces(known hint) bool {
	return h.Term > known.Term || h.Term == known.Term && h.NodeID != known.NodeID
}

func newRoster(cfg Config, changes *changes, id *idKeeper) *roster {
	return &roster{
		cfg: cfg, changes: changes, id: id, redial: make(chan struct{}, 1), members: map[string]*member{}, moved: map[string]string{},
	}
}

// NotifyJoin, NotifyUpdate and NotifyLeave record what gossip reports. memberlist holds its lock
// while it calls them, so they must not call memberlist.
func (r *roster) NotifyJoin(n *memberlist.Node) { r.saw(n, stateAlive) }

func (r *roster) NotifyUpdate(n *memberlist.Node) { r.saw(n, stateAlive) }

func (r *roster) NotifyLeave(n *memberlist.Node) { r.saw(n, stateDead) }

// NotifyConflict records the new address of a node that returned before its death was noticed.
// Until then, memberlist ignores the node, and later the node no longer announces itself.
func (r *roster) NotifyConflict(known, returned *memberlist.Node) {
	if known.Name == r.cfg.NodeID {
		return
	}
	r.mu.Lock()
	r.moved[known.Name] = returned.Address()
	r.mu.Unlock()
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
			AgentOnly: meta.GetAgentOnly(), BadDisk: meta.GetDiskFails(), Self: n.Name == r.cfg.NodeID,
			DataFormat: meta.GetDataFormat(),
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
	if old != nil {
		now.Aside, now.Witnessed = old.Aside, old.Witnessed
	}
	r.members[n.Name] = now
	// There are only a few voters, and losing one is urgent.
	urgent := now.Voter && (old == nil || old.State != state || !old.Voter)
	if state == stateAlive {
		delete(r.moved, n.Name)
	} else if r.moved[n.Name] != "" {
		wake.Up(r.redial)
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

// alive returns the number of live nodes, including this one.
func (r *roster) alive() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.aliveLocked()
}

func (r *roster) aliveLocked() int {
	n := 0
	for _, m := range r.members {
		if m.State == stateAlive {
			n++
		}
	}
	return n
}

func (r *roster) isAlone() bool { return r.alive() < 2 }

// addrOf returns the address where a node serves Raft and gRPC, or "".
func (r *roster) addrOf(nodeID string) string {
	if m := r.get(nodeID); m != nil {
		return m.RPCAddr
	}
	return ""
}

// HostAddrs returns the IP addresses of a node's host, as far as it has announced them.
func (c *Cluster) HostAddrs(nodeID string) []netip.Addr {
	if m := c.roster.get(nodeID); m != nil {
		return slices.Clone(m.addrs)
	}
	return nil
}

// HasAddr reports whether an IP address belongs to the host of a node that gossip has seen since
// this process started. Nodes that left count too, since they may return at any time.
func (c *Cluster) HasAddr(addr netip.Addr) bool { return c.roster.hasAddr(addr) }

// hasAddr implements [Cluster.HasAddr].
func (r *roster) hasAddr(addr netip.Addr) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.members {
		if slices.Contains(m.addrs, addr) {
			return true
		}
	}
	return false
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

// absent returns the gossip addresses to dial. known has the stored addresses by node id, and
// absent deletes from it.
func (r *roster) absent(known map[string]string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var targets []string
	there := map[string]bool{}
	for id, m := range r.members {
		if m.State == stateAlive {
			there[m.GossipAddr] = true
		}
		if m.State == stateDead {
			targets = append(targets, m.GossipAddr)
			if addr := r.moved[id]; addr != "" {
				targets = append(targets, addr)
			}
		}
		if m.State != stateDead {
			delete(known, id)
		}
	}
	for _, addr := range known {
		targets = append(targets, addr)
	}
	if r.aliveLocked() < 2 || len(targets) > 0 || r.id.get() == "" {
		targets = append(targets, r.cfg.Join...)
	}
	slices.Sort(targets)
	return slices.DeleteFunc(slices.Compact(targets), func(addr string) bool { return there[addr] })
}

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

// claims returns what live nodes say about a newer quorum, or about a newer leader of this one.
func (r *roster) claims() map[claim]struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := map[claim]struct{}{}
	for _, m := range r.members {
		if m.Self || m.State != stateAlive {
			continue
		}
		q := quorumOf(m.meta)
		leads := claim{q, m.meta.GetLeaderId(), m.meta.GetLeaderTerm()}
		newer := q.newerThan(r.newest)
		if newer || q == r.newest && (hint{NodeID: leads.nodeID, Term: leads.term}).replaces(r.hint) {
			all[leads] = struct{}{}
		}
		if newer {
			all[claim{q, q.Founder, 0}] = struct{}{}
		}
	}
	for said := range all { // only known nodes can be asked
		if m := r.members[said.nodeID]; m == nil || m.Self || m.State != stateAlive {
			delete(all, said)
		}
	}
	return all
}

// confirmed records what a node has answered about a claim, and reports whether that is news.
func (r *roster) confirmed(said claim, is raftlink.Standing) (news bool) {
	r.mu.Lock()
	if said.quorum.newerThan(r.newest) {
		r.newest, news = said.quorum, true
	}
	leads := hint{NodeID: said.nodeID, Term: is.Term}
	if is.Leads && said.quorum == r.newest && leads.replaces(r.hint) {
		r.hint, news = leads, true
	}
	r.mu.Unlock()
	if news {
		r.changes.wake()
	}
	return news
}

// SetLeaderHint records the leader that sent an order. Orders often arrive before gossip has
// announced the new leader.
func (c *Cluster) SetLeaderHint(nodeID, addr string, term uint64) {
	c.roster.setHint(nodeID, addr, term)
}

// setHint implements [Cluster.SetLeaderHint].
func (r *roster) setHint(nodeID, addr string, term uint64) {
	r.mu.Lock()
	told := hint{NodeID: nodeID, Addr: addr, Term: term}
	newer := told.replaces(r.hint)
	if newer {
		r.hint = told
	}
	r.mu.Unlock()
	if newer {
		r.changes.wake()
	}
}

// hinted returns the newest hint and its node, as of one moment. The node is nil if gossip hasn't
// seen it.
func (r *roster) hinted() (hint, *member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.hint, r.members[r.hint.NodeID]
}

// newestQuorum returns the newest quorum that exists for certain.
func (r *roster) newestQuorum() Quorum {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.newest
}

// nextGeneration returns the generation of a quorum that this node founds. A quorum whose founder
// is down counts too, although nobody can confirm it, unless it is so far ahead that it must be
// made up.
func (r *roster) nextGeneration() uint64 {
	const plausible = 100
	r.mu.Lock()
	defer r.mu.Unlock()
	highest := r.newest.Generation
	for _, m := range r.members {
		if said := m.meta.GetQuorumGeneration(); said <= r.newest.Generation+plausible {
			highest = max(highest, said)
		}
	}
	return highest + 1
}

// advance records that a quorum exists, unless a newer one is known.
func (r *roster) advance(q Quorum) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if q.newerThan(r.newest) {
		r.newest = q
	}
}

// setNewest records the quorum that this node has just founded.
func (r *roster) setNewest(q Quorum) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.newest = q
}
