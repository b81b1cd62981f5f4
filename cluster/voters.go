package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

// unseenFactor is how many settle times a voter may take to appear after this node has started.
// After a power cut, some hosts need minutes.
const unseenFactor = 60

// movesWithin is how many settle times the instances of a node that is gone have to move. Those
// that take longer lack capacity.
const movesWithin = 5

// answerTimeout is how long a future voter may take to answer.
const answerTimeout = time.Second

// maxRest is how many settle times a node that didn't answer is left alone, at most.
const maxRest = 10

// keepVoters adds and removes voters as planVoters decides, while this node leads.
func (c *Cluster) keepVoters(ctx context.Context) error {
	look := newMetronome(c.ticking, c.cfg.timing().settle/2)
	defer look.stop()
	var (
		term    uint64
		applied uint64    // the last term in which this node has applied the whole log
		elected time.Time // when this node became the leader of that term
	)
	for {
		changed := c.Changed()
		if now := c.Leadership(); now.Self && !c.isLeaving() {
			if now.Term != term {
				term, elected = now.Term, time.Now()
			}
			// The setting with the least voters may be in entries that this node hasn't applied yet.
			if applied != term && c.Barrier(ctx) == nil {
				applied = term
			}
			if applied == term && c.changeVoters(ctx, elected) {
				continue // at once: the next step may restore the cluster's tolerance for failures
			}
		}
		select {
		case <-look.C:
			look.next()
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// changeVoters takes one step, and reports whether there may be another one.
func (c *Cluster) changeVoters(ctx context.Context, elected time.Time) (more bool) {
	c.changing.Lock()
	defer c.changing.Unlock()
	view := c.votersView(elected)
	step := planVoters(view)
	if step.Promote != "" && !c.allAnswer(promotions(view)) || step.Standby != "" && !c.allAnswer([]string{step.Standby}) {
		return true // with other nodes, or fewer voters
	}
	err := c.recordLeast(ctx, view.Least)
	if err == nil && step.Demote != "" {
		err = c.checkQuorumWithout(step.Demote)
	}
	if err == nil {
		err = c.takeStep(step)
	}
	if err != nil && !errors.Is(err, raft.ErrNotLeader) && ctx.Err() == nil {
		c.cfg.Log.WarnContext(ctx, "could not change the voters; retrying",
			"promote", cmp.Or(step.Promote, step.Standby), "demote", step.Demote, "err", err)
	}
	return err == nil && step != (voterChange{})
}

// checkQuorumWithout returns an error unless the voters that answer now are a majority without a
// node. Gossip takes seconds to notice a death, and a wrong step could cost the quorum for good.
func (c *Cluster) checkQuorumWithout(nodeID string) error {
	rest := slices.DeleteFunc(c.configuredVoters(), func(id string) bool { return id == nodeID })
	var (
		silent atomic.Int32
		asked  sync.WaitGroup
	)
	for _, id := range rest {
		asked.Go(func() {
			if id != c.cfg.NodeID && c.answers(id) != nil {
				silent.Add(1)
			}
		})
	}
	if asked.Wait(); len(rest)-int(silent.Load()) <= len(rest)/2 {
		return fmt.Errorf("%d of the %d voters that would remain don't answer", silent.Load(), len(rest))
	}
	return nil
}

func (c *Cluster) isLeaving() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leaving
}

// takeStep returns once the change is committed.
func (c *Cluster) takeStep(step voterChange) error {
	r := c.raft()
	addr := func(id string) raft.ServerAddress {
		return raftlink.RecordedAddr(r.GetConfiguration().Configuration().Servers, id, c.addrOf(id))
	}
	if step != (voterChange{}) {
		defer c.wake() // Raft announces only members that come and go
	}
	switch {
	case step.Promote != "":
		c.cfg.Log.Info("adding a voter", "peer_id", step.Promote)
		return r.AddVoter(raft.ServerID(step.Promote), addr(step.Promote), 0, enqueueTimeout).Error()
	case step.Standby != "":
		c.cfg.Log.Info("adding a standby, which keeps a copy while there is only one voter", "peer_id", step.Standby)
		return r.AddNonvoter(raft.ServerID(step.Standby), addr(step.Standby), 0, enqueueTimeout).Error()
	case step.Demote != "":
		c.cfg.Log.Info("removing a voter or standby", "peer_id", step.Demote)
		return r.RemoveServer(raft.ServerID(step.Demote), 0, enqueueTimeout).Error()
	}
	return nil
}

// silence describes a node that could become a voter, but doesn't answer this one.
type silence struct {
	err      error
	attempts int
	again    time.Time // when to ask it again
}

// allAnswer reports whether the Raft of all these nodes answers. It records those that don't, so
// that votersView leaves them out for a while.
func (c *Cluster) allAnswer(ids []string) bool {
	errs := make([]error, len(ids))
	var asked sync.WaitGroup
	for i, id := range ids {
		asked.Go(func() { errs[i] = c.answers(id) })
	}
	asked.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	all := true
	for i, id := range ids {
		if errs[i] == nil {
			delete(c.silent, id)
			continue
		}
		all = false
		attempts := c.silent[id].attempts + 1
		if attempts == 1 {
			c.cfg.Log.Warn("a node can't become a voter, because this node can't reach it; asking again regularly",
				"peer_id", id, "err", errs[i])
		}
		rest := time.Duration(min(attempts, maxRest)) * c.cfg.timing().settle
		c.silent[id] = silence{err: errs[i], attempts: attempts, again: time.Now().Add(rest)}
	}
	return all
}

// answers returns an error unless the Raft of a node answers now. Voters need nothing else, so a
// firewall that blocks gossip's UDP doesn't matter here.
//
// When a network splits, gossip notices the unreachable nodes one after the other, within seconds.
// To promote one that only seems alive, while another voter is dead, could cost the quorum for
// good.
func (c *Cluster) answers(nodeID string) error {
	addr := c.addrOf(nodeID)
	s := c.seat.Load()
	if _, err := s.gate.Ask(raftlink.Founding(s.quorum), addr, answerTimeout); err != nil {
		return fmt.Errorf("reach raft at %s (TCP): %w", addr, err)
	}
	return nil
}

// votersView returns what this node sees, which has led since its election.
func (c *Cluster) votersView(elected time.Time) votersView {
	voters, standbys := c.configuredVoters(), c.Standbys()
	settle := c.cfg.timing().settle
	quorum := c.Quorum()
	moving := c.cfg.Moving != nil && c.cfg.Moving()
	v := votersView{
		Self: c.cfg.NodeID, Target: c.cfg.Voters, Least: c.leastVoters(), Moving: moving && time.Since(elected) < movesWithin*settle,
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range slices.Concat(voters, standbys) {
		if c.members[id] == nil { // gossip hasn't seen it since this node started
			v.Nodes = append(v.Nodes, nodeView{
				ID: id, Voter: contains(voters, id), Standby: contains(standbys, id), Left: c.isRemoved(id), Removed: c.isRemoved(id),
				Settled: time.Since(c.opened) >= unseenFactor*settle,
			})
		}
	}
	// A node that still belongs to an earlier quorum would reject this one's Raft traffic.
	mayRise := func(id string, m *member) bool {
		return quorumOf(m.meta) == quorum && !time.Now().Before(c.silent[id].again)
	}
	for id, m := range c.members {
		if m.AgentOnly {
			continue
		}
		removed := c.isRemoved(id)
		left := m.State == stateLeft || m.meta.GetLeaving() || removed
		departed := m.State == stateAlive && left || m.State != stateAlive && time.Since(m.since) < movesWithin*settle
		v.Moving = v.Moving || moving && departed
		v.Nodes = append(v.Nodes, nodeView{
			ID: id, Voter: contains(voters, id), Standby: contains(standbys, id), Left: left, Removed: removed,
			Alive:   m.State == stateAlive && !left && !m.meta.GetDiskFails(),
			Settled: m.Self || time.Since(m.since) >= settle && (slices.Contains(voters, id) || mayRise(id, m)),
		})
	}
	return v
}

func (c *Cluster) othersVote() bool {
	ids := c.configuredVoters()
	return len(ids) > 1 && contains(ids, c.cfg.NodeID)
}

func contains(ids []string, id string) bool { return slices.Contains(ids, id) }
