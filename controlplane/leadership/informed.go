package leadership

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// When a node is dead, its agent can't be asked. A new leader may not have its latest records: it
// may have been down at the time, or become a voter only recently. So it also asks the other voters
// for their copies, and some decisions wait until it knows enough.

// collectCopies asks all other reachable voters for their copies of the nodes that have not
// answered. It closes the channel when they have answered or run out of time.
func (r *Recovery) collectCopies() <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.askVoters()
	}()
	return done
}

// CollectLateCopies asks the voters that did not answer during recovery. Gossip may need longer
// than an election to see a voter again, and it may be the only one that knows what ran on a lost
// node.
func (r *Recovery) CollectLateCopies() {
	if r.WaitRecovered(r.term.Ctx) != nil {
		return
	}
	// Later, the copies could contain instances that were stopped and forgotten meanwhile.
	for time.Since(r.term.Began) < ledger.KeepLost {
		changed := r.cluster.Changed()
		if r.askVoters() {
			close(r.allCopied)
			return
		}
		select {
		case <-changed:
		case <-time.After(view.CopiesTimeout):
		case <-r.term.Ctx.Done():
			return
		}
	}
}

// askVoters asks the reachable voters that have not sent their copies to this leader yet. It
// reports whether all voters have.
func (r *Recovery) askVoters() bool {
	ctx, cancel := context.WithTimeout(r.term.Ctx, view.CopiesTimeout)
	defer cancel()
	silent := append(r.SilentNodes(), r.copies.LeftWithInstances()...)
	var (
		g       errgroup.Group
		missing atomic.Bool
	)
	for _, id := range r.cluster.Voters() {
		if id == r.nodes.SelfID || r.hasCopiesOf(id) {
			continue
		}
		m, ok := r.nodes.Member(id)
		if !ok || !r.nodes.InReach(m) {
			missing.Store(true)
			continue
		}
		g.Go(func() error {
			if _, err := r.copies.Pull(ctx, m, silent); err != nil { // until it answers, other copies are used
				r.log.Debug("a voter did not send its copies of silent nodes; retrying", "peer", m.Name, "err", err)
				missing.Store(true)
				return nil
			}
			r.noteCopiesOf(id)
			return nil
		})
	}
	_ = g.Wait() // they return no errors
	return !missing.Load()
}

func (r *Recovery) hasCopiesOf(voterID string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.copied[voterID]
	return ok
}

func (r *Recovery) noteCopiesOf(voterID string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.copied[voterID] = struct{}{}
}

// SilentNodes returns the ids of registered nodes that have not answered this leader. They include
// lost nodes that were replaced.
func (r *Recovery) SilentNodes() []string {
	var silent []string
	for _, n := range r.fsm.Nodes() {
		left := n.GetState() == pb.NodeState_NODE_STATE_LEFT && n.GetLostBootId() == ""
		if !left && !r.HasAnswered(n.GetNodeId()) {
			silent = append(silent, n.GetNodeId())
		}
	}
	return silent
}

// Missing returns the names of nodes whose instances are not known for certain: reachable nodes
// that have not answered this leader, and dead nodes that had instances.
func (r *Recovery) Missing() []string {
	var names []string
	for _, m := range r.cluster.Members() {
		silent := view.Reachable(m) && !r.HasAnswered(m.NodeID)
		died := m.State == "dead" && r.ledger.Usage(m.NodeID).Instances > 0
		if silent || died {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}

// KnowsAll reports whether every reachable node has sent this leader its instances. Records of dead
// nodes are in the ledger. If a dead node returns with other instances, it also has their modules.
func (r *Recovery) KnowsAll() bool {
	for _, m := range r.cluster.Members() {
		if view.Reachable(m) && !r.HasAnswered(m.NodeID) {
			return false
		}
	}
	return !r.Recovering()
}

// AnyUnseen reports whether a node may have instances that this leader has never heard of. Nodes
// that were declared lost drop theirs when they return.
func (r *Recovery) AnyUnseen() bool {
	return slices.ContainsFunc(r.fsm.Nodes(), func(n *pb.Node) bool { return r.isUnseen(n) })
}

func (r *Recovery) isUnseen(n *pb.Node) bool {
	return !view.Gone(n) && !r.HasAnswered(n.GetNodeId()) && r.ledger.Position(n.GetNodeId()) == ledger.Position{}
}

// MayDecide waits until this leader knows all instances, and a majority of the voters confirms that
// it leads. It returns false if the leadership ends. A leader that was cut off for some time learns
// of new updates first, and of its successor later. With its outdated records, it would start other
// instances than the successor.
func (r *Recovery) MayDecide() bool {
	for r.term.Ctx.Err() == nil {
		if r.KnowsEnough() && r.term.LeadsStill(r.term.Ctx) == nil {
			return true
		}
		retry.Pause(r.term.Ctx, view.FirstLook)
	}
	return false
}

// KnowsEnough reports whether this leader knows all instances, or has waited long enough for that.
func (r *Recovery) KnowsEnough() bool {
	return time.Since(r.term.Began) > view.UnseenWithin || r.KnowsAll() && r.HasMostCopies() &&
		!slices.ContainsFunc(r.fsm.Nodes(), func(n *pb.Node) bool { return r.isUnseen(n) && !r.longAbsent(n) })
}

// AwaitNodes lets a new leader wait until each node has answered or was declared lost. The last
// leader may have started instances on a node that failed before it could report them.
func (r *Recovery) AwaitNodes() {
	silent := func(n *pb.Node) bool { return !view.Gone(n) && !r.HasAnswered(n.GetNodeId()) && !r.longAbsent(n) }
	for r.term.Ctx.Err() == nil && time.Since(r.term.Began) < view.UnseenWithin && slices.ContainsFunc(r.fsm.Nodes(), silent) {
		retry.Pause(r.term.Ctx, view.FirstLook)
	}
}

// longAbsent reports whether gossip has not seen a node for as long as a leader waits for one.
// A voter may be absent for days, and must not delay updates after each election.
func (r *Recovery) longAbsent(n *pb.Node) bool {
	_, seen := r.nodes.Member(n.GetNodeId())
	return !seen && time.Since(r.started) > view.UnseenWithin
}

// HasMostCopies reports whether a majority of the voters, including this one, has sent its copies
// of silent nodes. At least one of them has each record that was acknowledged.
func (r *Recovery) HasMostCopies() bool {
	select {
	case <-r.allCopied: // voters that joined later have nothing older
		return true
	default:
	}
	voters, have := r.cluster.Voters(), 0
	for _, id := range voters {
		if id == r.nodes.SelfID || r.hasCopiesOf(id) {
			have++
		}
	}
	return have > len(voters)/2
}

// HasAllCopies reports whether all voters have sent their copies of silent nodes.
func (r *Recovery) HasAllCopies() bool { return wake.Closed(r.allCopied) }

// IsForgotten reports whether a node is away, and nobody knows what ran there.
func (r *Recovery) IsForgotten(n *pb.Node) bool {
	m, seen := r.nodes.Member(n.GetNodeId())
	away := n.GetState() != pb.NodeState_NODE_STATE_LEFT && (!seen || !view.Reachable(m))
	return away && !r.HasAnswered(n.GetNodeId()) && r.ledger.Position(n.GetNodeId()).BootID == ""
}
