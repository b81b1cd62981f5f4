package controlplane

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// When a node is dead, its agent can't be asked. A new leader may not have its latest records: it
// may have been down at the time, or become a voter only recently. So it also asks the other voters
// for their copies, and some decisions wait until it knows enough.

// collectCopies asks all other reachable voters for their copies of the nodes that have not
// answered. It closes the channel when they have answered or run out of time.
func (r *recovery) collectCopies() <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.askVoters()
	}()
	return done
}

// collectLateCopies asks the voters that did not answer during recovery. Gossip may need longer
// than an election to see a voter again, and it may be the only one that knows what ran on a lost
// node.
func (r *recovery) collectLateCopies() {
	if r.waitRecovered(r.term.ctx) != nil {
		return
	}
	// Later, the copies could contain instances that were stopped and forgotten meanwhile.
	for time.Since(r.term.began) < ledger.KeepLost {
		changed := r.cluster.Changed()
		if r.askVoters() {
			close(r.allCopied)
			return
		}
		select {
		case <-changed:
		case <-time.After(copiesTimeout):
		case <-r.term.ctx.Done():
			return
		}
	}
}

// askVoters asks the reachable voters that have not sent their copies to this leader yet. It
// reports whether all voters have.
func (r *recovery) askVoters() bool {
	ctx, cancel := context.WithTimeout(r.term.ctx, copiesTimeout)
	defer cancel()
	silent := append(r.silentNodes(), r.copies.leftWithInstances()...)
	var (
		g       errgroup.Group
		missing atomic.Bool
	)
	for _, id := range r.cluster.Voters() {
		if id == r.nodes.selfID || r.hasCopiesOf(id) {
			continue
		}
		m, ok := r.nodes.member(id)
		if !ok || !r.nodes.inReach(m) {
			missing.Store(true)
			continue
		}
		g.Go(func() error {
			if _, err := r.copies.pullCopies(ctx, m, silent); err != nil { // until it answers, other copies are used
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

func (r *recovery) hasCopiesOf(voterID string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.copied[voterID]
	return ok
}

func (r *recovery) noteCopiesOf(voterID string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.copied[voterID] = struct{}{}
}

// silentNodes returns the ids of registered nodes that have not answered this leader. They include
// lost nodes that were replaced.
func (r *recovery) silentNodes() []string {
	var silent []string
	for _, n := range r.fsm.Nodes() {
		left := n.GetState() == pb.NodeState_NODE_STATE_LEFT && n.GetLostBootId() == ""
		if !left && !r.hasAnswered(n.GetNodeId()) {
			silent = append(silent, n.GetNodeId())
		}
	}
	return silent
}

// missing returns the names of nodes whose instances are not known for certain: reachable nodes
// that have not answered this leader, and dead nodes that had instances.
func (r *recovery) missing() []string {
	var names []string
	for _, m := range r.cluster.Members() {
		silent := reachable(m) && !r.hasAnswered(m.NodeID)
		died := m.State == "dead" && r.ledger.Usage(m.NodeID).Instances > 0
		if silent || died {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}

// knowsAll reports whether every reachable node has sent this leader its instances. Records of dead
// nodes are in the ledger. If a dead node returns with other instances, it also has their modules.
func (r *recovery) knowsAll() bool {
	for _, m := range r.cluster.Members() {
		if reachable(m) && !r.hasAnswered(m.NodeID) {
			return false
		}
	}
	return !r.recovering()
}

// anyUnseen reports whether a node may have instances that this leader has never heard of. Nodes
// that were declared lost drop theirs when they return.
func (r *recovery) anyUnseen() bool {
	return slices.ContainsFunc(r.fsm.Nodes(), func(n *pb.Node) bool { return r.isUnseen(n) })
}

func (r *recovery) isUnseen(n *pb.Node) bool {
	return !gone(n) && !r.hasAnswered(n.GetNodeId()) && r.ledger.Position(n.GetNodeId()) == ledger.Position{}
}

// mayDecide waits until this leader knows all instances, and a majority of the voters confirms that
// it leads. It returns false if the leadership ends. A leader that was cut off for some time learns
// of new updates first, and of its successor later. With its outdated records, it would start other
// instances than the successor.
func (r *recovery) mayDecide() bool {
	for r.term.ctx.Err() == nil {
		if r.knowsEnough() && r.term.leadsStill(r.term.ctx) == nil {
			return true
		}
		retry.Pause(r.term.ctx, firstLook)
	}
	return false
}

// knowsEnough reports whether this leader knows all instances, or has waited long enough for that.
func (r *recovery) knowsEnough() bool {
	return time.Since(r.term.began) > unseenWithin || r.knowsAll() && r.hasMostCopies() &&
		!slices.ContainsFunc(r.fsm.Nodes(), func(n *pb.Node) bool { return r.isUnseen(n) && !r.longAbsent(n) })
}

// awaitNodes lets a new leader wait until each node has answered or was declared lost. The last
// leader may have started instances on a node that failed before it could report them.
func (r *recovery) awaitNodes() {
	silent := func(n *pb.Node) bool { return !gone(n) && !r.hasAnswered(n.GetNodeId()) && !r.longAbsent(n) }
	for r.term.ctx.Err() == nil && time.Since(r.term.began) < unseenWithin && slices.ContainsFunc(r.fsm.Nodes(), silent) {
		retry.Pause(r.term.ctx, firstLook)
	}
}

// longAbsent reports whether gossip has not seen a node for as long as a leader waits for one.
// A voter may be absent for days, and must not delay updates after each election.
func (r *recovery) longAbsent(n *pb.Node) bool {
	_, seen := r.nodes.member(n.GetNodeId())
	return !seen && time.Since(r.started) > unseenWithin
}

// hasMostCopies reports whether a majority of the voters, including this one, has sent its copies
// of silent nodes. At least one of them has each record that was acknowledged.
func (r *recovery) hasMostCopies() bool {
	select {
	case <-r.allCopied: // voters that joined later have nothing older
		return true
	default:
	}
	voters, have := r.cluster.Voters(), 0
	for _, id := range voters {
		if id == r.nodes.selfID || r.hasCopiesOf(id) {
			have++
		}
	}
	return have > len(voters)/2
}

// hasAllCopies reports whether all voters have sent their copies of silent nodes.
func (r *recovery) hasAllCopies() bool { return wake.Closed(r.allCopied) }

// isForgotten reports whether a node is away, and nobody knows what ran there.
func (r *recovery) isForgotten(n *pb.Node) bool {
	m, seen := r.nodes.member(n.GetNodeId())
	away := n.GetState() != pb.NodeState_NODE_STATE_LEFT && (!seen || !reachable(m))
	return away && !r.hasAnswered(n.GetNodeId()) && r.ledger.Position(n.GetNodeId()).BootID == ""
}
