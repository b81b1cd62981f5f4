package cluster

import (
	"cmp"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// overview tells who leads and who votes. It has no state: it weighs what this node's Raft says
// against the roster.
type overview struct {
	cfg    Config
	fsm    *raftfsm.FSM
	roster *roster
	seats  *seatKeeper
}

// Leadership describes who leads. A voter knows it from Raft, other nodes from the newest hint.
type Leadership struct {
	NodeID, Addr string // empty if no leader is known
	Term         uint64
	Self         bool
	Hinted       bool // known from other nodes, not from Raft
}

// Leadership returns the current leader, as far as this node knows.
func (c *Cluster) Leadership() Leadership { return c.overview.leadership() }

// leadership implements [Cluster.Leadership].
func (o *overview) leadership() Leadership {
	if id, term := o.seats.raftLeader(); id != "" {
		l := Leadership{NodeID: id, Addr: o.roster.addrOf(id), Term: term}
		l.Self = l.NodeID == o.cfg.NodeID && o.seats.raft().State() == raft.Leader
		if l.NodeID != o.cfg.NodeID || l.Self && !o.overtaken(l.Term) {
			return l
		}
	}
	votes := contains(o.seats.configuredVoters(), o.cfg.NodeID)
	told, m := o.roster.hinted()
	if m == nil || m.State != stateAlive || m.Self || votes && !o.lostVote(told, m) {
		return Leadership{}
	}
	addr := told.Addr
	addr = cmp.Or(addr, m.RPCAddr)
	return Leadership{NodeID: told.NodeID, Addr: addr, Term: told.Term, Hinted: true}
}

// overtaken reports whether a leader of a later term is known. While its disk hangs, Raft still
// believes that this node leads.
func (o *overview) overtaken(term uint64) bool {
	told, _ := o.roster.hinted()
	return told.Term > term
}

// removedAfter is the number of election timeouts without a leader after which a voter believes
// gossip.
const removedAfter = 4

// lostVote reports whether this node was removed from the voters of its Raft configuration
// while it was away. No leader tells it so: it has not contacted this node for longer than an
// election takes, although it is alive. Without that, a voter trusts Raft more than gossip.
func (o *overview) lostVote(told hint, leader *member) bool {
	r := o.seats.raft()
	if leader == nil || leader.State != stateAlive || leader.Self {
		return false
	}
	// Failed elections may have raised this node's term above that of a leader who never learns of it.
	leads := told.Term >= r.CurrentTerm() || leader.meta.GetLeaderId() == told.NodeID
	return leads && time.Since(r.LastContact()) > removedAfter*o.cfg.timing().Election
}

// Votes reports whether this node is a voter, and so has up-to-date metadata.
func (c *Cluster) Votes() bool { return c.overview.votes() }

// votes implements [Cluster.Votes].
func (o *overview) votes() bool {
	if !contains(o.seats.configuredVoters(), o.cfg.NodeID) || o.seats.guard.Abstains() {
		return false
	}
	return !o.lostVote(o.roster.hinted())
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

// Members returns all nodes that gossip has seen since this process started, including this one,
// sorted by name.
func (c *Cluster) Members() []Member { return c.overview.members() }

// members implements [Cluster.Members].
func (o *overview) members() []Member { return o.roster.describeAll(o.seats.configuredVoters()) }

// Member returns the node with an id, if Members has it.
func (c *Cluster) Member(nodeID string) (Member, bool) {
	return c.roster.describe(nodeID, c.seats.configuredVoters())
}

// heirs returns the other live nodes that may vote.
func (o *overview) heirs() []string {
	var ids []string
	for id, m := range o.roster.all() {
		if !m.Self && !m.AgentOnly && m.State == stateAlive && !m.meta.GetLeaving() && !o.isRemoved(id) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// isRemoved reports whether an operator has taken a node out of the cluster.
func (o *overview) isRemoved(nodeID string) bool {
	return o.cfg.Identity.IsRevoked(nodeID) || o.fsm.Setting(raftfsm.SettingRemoved(nodeID)) != ""
}
