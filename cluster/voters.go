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
	"github.com/wasmatrix/wasmatrix/raftfsm"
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

// voterKeeper changes the voters: as planVoters decides, and when a node leaves or is removed.
type voterKeeper struct {
	cfg       Config
	fsm       *raftfsm.FSM
	changes   *changes
	roster    *roster
	seats     *seatKeeper
	overview  *overview
	isLeaving func() bool // reports whether this node has resigned
	opened    time.Time   // when this node opened its log; set by [Cluster.Start]

	measured   atomic.Pointer[sizes] // nil while this node has no copy
	measuredAt time.Time
	outlook    atomic.Pointer[Outlook] // nil unless this node leads

	changing sync.Mutex         // held while the voters or their least number change; guards silent
	silent   map[string]silence // by node id: nodes that can't become voters
}

// run adds and removes voters as planVoters decides, while this node leads. ticking is when
// gossip started.
func (k *voterKeeper) run(ctx context.Context, ticking time.Time) error {
	look := newMetronome(ticking, k.cfg.timing().settle/2)
	defer look.stop()
	var (
		term    uint64
		applied uint64    // the last term in which this node has applied the whole log
		elected time.Time // when this node became the leader of that term
	)
	for {
		changed := k.changes.next()
		k.measure()
		if now := k.overview.leadership(); now.Self && !k.isLeaving() {
			if now.Term != term {
				term, elected = now.Term, time.Now()
			}
			// The setting with the least voters may be in entries that this node hasn't applied yet.
			if applied != term && k.seats.barrier(ctx) == nil {
				applied = term
			}
			if applied == term && k.changeVoters(ctx, elected) {
				continue // at once: the next step may restore the cluster's tolerance for failures
			}
		} else {
			k.outlook.Store(nil)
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
func (k *voterKeeper) changeVoters(ctx context.Context, elected time.Time) (more bool) {
	k.changing.Lock()
	defer k.changing.Unlock()
	view := k.votersView(elected)
	step := planVoters(view)
	k.outlook.Store(outlookOf(view, k.sizes()))
	k.seats.current().copy.MakeWay(step.MakeWay)
	if step.Promote != "" && !k.allAnswer(promotions(view)) || step.Standby != "" && !k.allAnswer([]string{step.Standby}) {
		return true // with other nodes, or fewer voters
	}
	err := k.recordLeast(ctx, view.Least)
	if err == nil && step.Demote != "" {
		err = k.checkQuorumWithout(step.Demote)
	}
	if err == nil {
		err = k.takeStep(step)
	}
	if err != nil && !errors.Is(err, raft.ErrNotLeader) && ctx.Err() == nil {
		k.cfg.Log.WarnContext(ctx, "could not change the voters; retrying",
			"promote", cmp.Or(step.Promote, step.Standby), "demote", step.Demote, "err", err)
	}
	return err == nil && step != (voterChange{}) && !step.MakeWay
}

// checkQuorumWithout returns an error unless the voters that answer now are a majority without a
// node. Gossip takes seconds to notice a death, and a wrong step could cost the quorum for good.
func (k *voterKeeper) checkQuorumWithout(nodeID string) error {
	rest := slices.DeleteFunc(k.seats.configuredVoters(), func(id string) bool { return id == nodeID })
	var (
		silent atomic.Int32
		asked  sync.WaitGroup
	)
	for _, id := range rest {
		asked.Go(func() {
			if id != k.cfg.NodeID && k.answers(id) != nil {
				silent.Add(1)
			}
		})
	}
	if asked.Wait(); len(rest)-int(silent.Load()) <= len(rest)/2 {
		return fmt.Errorf("%d of the %d voters that would remain don't answer", silent.Load(), len(rest))
	}
	return nil
}

// takeStep returns once the change is committed, or Raft has stopped.
func (k *voterKeeper) takeStep(step voterChange) error {
	ctx, s := context.Background(), k.seats.current()
	r := s.raft
	addr := func(id string) raft.ServerAddress {
		return raftlink.RecordedAddr(r.GetConfiguration().Configuration().Servers, id, k.roster.addrOf(id))
	}
	if step != (voterChange{}) && !step.MakeWay {
		defer k.changes.wake() // Raft announces only members that come and go
	}
	switch {
	case step.Promote != "":
		k.cfg.Log.Info("adding a voter", "peer_id", step.Promote)
		return s.copy.Wait(ctx, r.AddVoter(raft.ServerID(step.Promote), addr(step.Promote), 0, enqueueTimeout))
	case step.Standby != "":
		k.cfg.Log.Info("adding a standby, which keeps a copy while there is only one voter", "peer_id", step.Standby)
		return s.copy.Wait(ctx, r.AddNonvoter(raft.ServerID(step.Standby), addr(step.Standby), 0, enqueueTimeout))
	case step.Demote != "":
		k.cfg.Log.Info("removing a voter or standby", "peer_id", step.Demote)
		return s.copy.Wait(ctx, r.RemoveServer(raft.ServerID(step.Demote), 0, enqueueTimeout))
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
// that votersView leaves them out for a while. The caller holds k.changing.
func (k *voterKeeper) allAnswer(ids []string) bool {
	errs := make([]error, len(ids))
	var asked sync.WaitGroup
	for i, id := range ids {
		asked.Go(func() { errs[i] = k.answers(id) })
	}
	asked.Wait()
	all := true
	for i, id := range ids {
		if errs[i] == nil {
			delete(k.silent, id)
			continue
		}
		all = false
		attempts := k.silent[id].attempts + 1
		if attempts == 1 {
			k.cfg.Log.Warn("a node can't become a voter, because this node can't reach it; asking again regularly",
				"peer_id", id, "err", errs[i])
		}
		rest := time.Duration(min(attempts, maxRest)) * k.cfg.timing().settle
		k.silent[id] = silence{err: errs[i], attempts: attempts, again: time.Now().Add(rest)}
	}
	return all
}

// answers returns an error unless the Raft of a node answers now. Voters need nothing else, so a
// firewall that blocks gossip's UDP doesn't matter here.
//
// When a network splits, gossip notices the unreachable nodes one after the other, within seconds.
// To promote one that only seems alive, while another voter is dead, could cost the quorum for
// good.
func (k *voterKeeper) answers(nodeID string) error {
	addr := k.roster.addrOf(nodeID)
	s := k.seats.current()
	if _, err := s.copy.Gate.Ask(raftlink.Founding(s.quorum), addr, answerTimeout); err != nil {
		return fmt.Errorf("reach raft at %s (TCP): %w", addr, err)
	}
	return nil
}

// votersView returns what this node sees, which has led since its election. The caller holds
// k.changing.
func (k *voterKeeper) votersView(elected time.Time) votersView {
	voters, standbys := k.seats.configuredVoters(), k.seats.standbys()
	settle := k.cfg.timing().settle
	quorum := k.seats.quorum()
	moving := k.cfg.Moving != nil && k.cfg.Moving()
	v := votersView{
		Self: k.cfg.NodeID, Target: k.cfg.Voters, Least: k.leastVoters(), Moving: moving && time.Since(elected) < movesWithin*settle,
	}
	members := k.roster.all()
	for _, id := range slices.Concat(voters, standbys) {
		if members[id] == nil { // gossip hasn't seen it since this node started
			removed := k.overview.isRemoved(id)
			v.Nodes = append(v.Nodes, nodeView{
				ID: id, Voter: contains(voters, id), Standby: contains(standbys, id), Left: removed, Removed: removed,
				Settled: time.Since(k.opened) >= unseenFactor*settle,
			})
		}
	}
	// A node that still belongs to an earlier quorum would reject this one's Raft traffic.
	mayRise := func(id string, m *member) bool {
		return quorumOf(m.meta) == quorum && !time.Now().Before(k.silent[id].again)
	}
	for id, m := range members {
		if m.AgentOnly {
			continue
		}
		removed := k.overview.isRemoved(id)
		left := m.State == stateLeft || m.meta.GetLeaving() || removed
		departed := m.State == stateAlive && left || m.State != stateAlive && time.Since(m.since) < movesWithin*settle
		v.Moving = v.Moving || moving && departed
		v.Nodes = append(v.Nodes, nodeView{
			ID: id, Voter: contains(voters, id), Standby: contains(standbys, id), Left: left, Removed: removed,
			Alive:   m.State == stateAlive && !left && (m.Self || !givesUpVote(m, members, voters)), // a leader hands over first
			Settled: m.Self || time.Since(m.since) >= settle && (slices.Contains(voters, id) || mayRise(id, m)),
		})
	}
	k.addSizes(v, members)
	return v
}

func contains(ids []string, id string) bool { return slices.Contains(ids, id) }
