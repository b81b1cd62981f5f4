package sim

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/agent"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	clusterID = "11111111-1111-4111-8111-111111111111"
	// Gossip declares an unreachable node dead after a time between deadAfter and deadWithin, as
	// measured in package cluster.
	deadAfter, deadWithin = 2500 * time.Millisecond, 3500 * time.Millisecond
	// backAfter is how long gossip takes to detect that a node is reachable.
	backAfter = 300 * time.Millisecond
)

// clusterView replaces cluster.Cluster. It holds what one life of a node knows about the cluster.
type clusterView struct {
	sim  *Sim
	life *life

	mu      sync.Mutex // guards what follows
	peers   []*peer    // by number, including itself
	hint    cluster.Leadership
	last    outlook // at the last check, to detect changes
	changed chan struct{}
	scores  scores
}

// outlook is what a node can notice changes of. Each bit stands for a node.
type outlook struct {
	leader              cluster.Leadership
	known, alive, votes uint64
}

// peer is the gossip state of a node.
type peer struct {
	node    *node
	known   bool
	alive   bool
	since   time.Time // when reached last changed
	reached bool
	dies    time.Duration // how long it may be unreachable
}

var (
	_ view.Cluster      = (*clusterView)(nil)
	_ agent.VoterFinder = votersOf{}
	_ rpc.LeaderFinder  = leaderOf{}
)

func newClusterView(s *Sim, l *life) *clusterView {
	c := &clusterView{sim: s, life: l, changed: make(chan struct{})}
	for _, n := range s.all {
		self := n == l.node
		c.peers = append(c.peers, &peer{node: n, known: self, alive: self, since: time.Now(), dies: deadAfter})
	}
	return c
}

// look performs one step of gossip.
func (c *clusterView) look(reaches func(a, b *node) bool, leader cluster.Leadership) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.peers {
		if p.node == c.life.node {
			continue
		}
		if reached := reaches(c.life.node, p.node); reached != p.reached {
			p.reached, p.since = reached, time.Now()
			p.dies = deadAfter + time.Duration(c.sim.random.Int64N(int64(deadWithin-deadAfter)))
		}
		switch took := time.Since(p.since); {
		case p.reached && took > backAfter:
			p.known, p.alive = true, true
		case !p.reached && took > p.dies:
			p.alive = false
		}
	}
	if leader.Term > c.hint.Term {
		c.hint = leader
	}
	c.noteLocked()
}

// noteLocked notifies those who wait for changes.
func (c *clusterView) noteLocked() {
	now := outlook{leader: c.leadershipLocked()}
	voters := c.Voters()
	for n, p := range c.peers {
		if slices.Contains(voters, p.node.id) {
			now.votes |= 1 << n
		}
		if p.known {
			now.known |= 1 << n
		}
		if p.alive {
			now.alive |= 1 << n
		}
	}
	if now != c.last {
		c.last = now
		close(c.changed)
		c.changed = make(chan struct{})
	}
}

// Changed implements view.Cluster.
func (c *clusterView) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

// Leadership implements view.Cluster.
func (c *clusterView) Leadership() cluster.Leadership {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leadershipLocked()
}

func (c *clusterView) leadershipLocked() cluster.Leadership {
	v := c.life.node.voter
	if !slices.Contains(c.Voters(), c.life.node.id) {
		if c.hint.NodeID == "" || !c.aliveLocked(c.hint.NodeID) {
			return cluster.Leadership{}
		}
		return c.hint
	}
	q := c.sim.quorum
	q.mu.Lock()
	defer q.mu.Unlock()
	if v.life != c.life || v.leader == "" || v.leads && c.hint.Term > v.term {
		return cluster.Leadership{}
	}
	return cluster.Leadership{NodeID: v.leader, Addr: c.sim.byID[v.leader].addr, Term: v.term, Self: v.leads}
}

func (c *clusterView) aliveLocked(id string) bool {
	return slices.ContainsFunc(c.peers, func(p *peer) bool { return p.node.id == id && p.alive })
}

// SetLeaderHint stores the sender of an order as the leader.
func (c *clusterView) SetLeaderHint(nodeID, addr string, term uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if term > c.hint.Term {
		c.hint = cluster.Leadership{NodeID: nodeID, Addr: addr, Term: term}
		c.noteLocked()
	}
}

// Members implements view.Cluster.
func (c *clusterView) Members() []cluster.Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.membersLocked()
}

// Member implements view.Cluster.
func (c *clusterView) Member(nodeID string) (cluster.Member, bool) {
	all := c.Members()
	n := slices.IndexFunc(all, func(m cluster.Member) bool { return m.NodeID == nodeID })
	if n < 0 {
		return cluster.Member{}, false
	}
	return all[n], true
}

func (c *clusterView) membersLocked() []cluster.Member {
	all, voters := make([]cluster.Member, 0, len(c.peers)), c.Voters()
	for _, p := range c.peers {
		if !p.known {
			continue
		}
		m := cluster.Member{
			NodeID: p.node.id, Name: p.node.name, RPCAddr: p.node.addr, State: "dead",
			Voter: slices.Contains(voters, p.node.id), Self: p.node == c.life.node, BadDisk: p.node.badDisk.Load(),
		}
		if p.alive {
			m.State = "alive"
		}
		if v, aside := c.scores.aside[m.NodeID]; aside {
			m.Aside, m.Witnessed = &v.Finding, slices.Contains(v.Witnesses, c.life.node.id)
		}
		all = append(all, m)
	}
	return all
}

// Voters implements view.Cluster.
func (c *clusterView) Voters() []string { return c.sim.quorum.ids() }

// LastKnown implements view.Cluster.
func (c *clusterView) LastKnown() ([]*pb.Node, error) { return c.life.fsm.Nodes(), nil }

// ClusterID implements view.Cluster.
func (*clusterView) ClusterID() string { return clusterID }

// Apply implements view.Cluster.
func (c *clusterView) Apply(ctx context.Context, cmd *pb.Command) error {
	return c.commit(ctx, cmd)
}

// Barrier implements view.Cluster.
func (c *clusterView) Barrier(ctx context.Context) error { return c.commit(ctx, nil) }

func (c *clusterView) commit(ctx context.Context, cmd *pb.Command) error {
	if c.life.node.voter == nil {
		return errNotLeader
	}
	return c.sim.quorum.commit(ctx, c.life.node.voter, c.life, cmd)
}

// Term implements view.Cluster.
func (c *clusterView) Term() uint64 {
	if c.life.node.voter == nil {
		return 0
	}
	return c.sim.quorum.term(c.life.node.voter)
}

// Quorum implements view.Cluster. The simulation has no quorum recovery.
func (c *clusterView) Quorum() cluster.Quorum { return cluster.Quorum{} }

// NameAt implements view.Cluster. The simulation has no copied or renamed nodes.
func (c *clusterView) NameAt(context.Context, string, string) string { return "" }

// VerifyLeader implements view.Cluster.
func (c *clusterView) VerifyLeader(ctx context.Context) error {
	if c.life.node.voter == nil {
		return errNotLeader
	}
	return c.sim.quorum.verify(ctx, c.life.node.voter, c.life)
}

// TransferLeadership implements view.Cluster.
func (c *clusterView) TransferLeadership(context.Context) error {
	if c.life.node.voter == nil || !c.sim.quorum.handOver(c.life.node.voter) {
		return errNotLeader
	}
	return nil
}

// votersOf tells an agent where to send its reports, like package node.
type votersOf struct{ *clusterView }

// Voters implements agent.VoterFinder.
func (v votersOf) Voters() []agent.Voter {
	var all []agent.Voter
	for _, m := range v.Members() {
		if m.Voter && m.State == "alive" {
			all = append(all, agent.Voter{NodeID: m.NodeID, Addr: m.RPCAddr})
		}
	}
	return all
}

// leaderOf tells package rpc where to forward requests, like package node.
type leaderOf struct {
	*clusterView
	control *controlplane.Server
}

// Leader implements rpc.LeaderFinder.
func (l leaderOf) Leader() (nodeID, addr string, self, ok bool) {
	now := l.Leadership()
	return now.NodeID, now.Addr, now.Self, now.NodeID != "" && now.Addr != ""
}

// CopyHolder implements rpc.LeaderFinder.
func (l leaderOf) CopyHolder() (nodeID, addr string, self, ok bool) { return l.control.CopyHolder() }
