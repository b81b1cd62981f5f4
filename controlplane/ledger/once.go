package ledger

import (
	"maps"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Instances that must not run twice (on_partition stop) need permission to run after their node has
// lost contact with the leader, or after a move was about to begin.

// onItsWay is longer than a permission needs to reach a node. Later, the node ignores it.
const onItsWay = 5 * time.Second

// pruneEvery is how often a term forgets ended copies. It is longer than any order takes.
const pruneEvery = time.Hour

// Waits are the generations of the instances that wait on a node for permission to run, by id.
type Waits struct {
	NodeID      string
	Generations map[string]uint64
	// Ended reports whether a node can't run anything that it accepted in this epoch.
	Ended func(nodeID string, epoch uint64) bool
	// Hold begins to end the guest of a process that another one waits for. It must not block.
	Hold func(*pb.Instance)
	// Gather begins to move an instance to the others that share its disk. It must not block, and may
	// be nil.
	Gather func(*pb.Instance)
	// Unreliable reports whether a node is alive, but may never carry out an order. nil for never.
	Unreliable func(nodeID string) bool
	// Outdating returns the release step after which a process with a volume must not run, or nil.
	Outdating func(*pb.Instance) *pb.Step
}

// held is a copy of an instance that has asked this leader for permission to run.
type held struct {
	id, nodeID string
	generation uint64
}

// Judge decides about instances that wait for permission to run. Cleared ones may run; superseded
// ones run elsewhere or were stopped. The others are being moved or stopped, and keep waiting.
func (t *Term) Judge(w Waits, now time.Time) (cleared, superseded []string) {
	g := t.ledger
	g.mu.Lock()
	defer g.mu.Unlock()
	if t.over() {
		return nil, nil
	}
	t.prune(now)
	for id, generation := range w.Generations {
		asks := held{id, w.NodeID, generation}
		delete(t.compiling, asks)
		if now.Sub(t.cleared[asks]) > onItsWay {
			t.held[asks] = struct{}{}
		}
		e := g.entry(id)
		known := e.counts()
		switch {
		case known == nil:
		case StoppedElsewhere(known, w.NodeID):
			superseded = append(superseded, id)
		case e.stopping() || known.GetGeneration() < generation:
		case known.GetGeneration() > generation:
			if isReal(known) && !starting(known) { // otherwise the start elsewhere may still fail
				superseded = append(superseded, id)
			}
		case known.GetNodeId() != w.NodeID || e.call() != nil && e.call().reserved.GetNodeId() != w.NodeID:
		case t.awaitsVolume(known, w, now), t.awaitsHome(known, w, now), t.awaitsRival(known, w, now):
		case !slices.ContainsFunc(e.others(), func(i *pb.Instance) bool { return t.mayRun(i, w) }):
			cleared = append(cleared, id)
			delete(t.held, asks)
			t.cleared[asks] = now
		case fact.HasSchedule(known.GetSpec()): // it counts as running while it waits, so the other copy will be stopped
		case e.call() == nil && starting(known) && slices.ContainsFunc(e.others(), runs):
			// Neither could go on: the other copy is only stopped once this one runs.
			superseded = append(superseded, id)
		default:
			t.holdStuck(e.others(), w)
		}
	}
	return cleared, superseded
}

// holdStuck interrupts the copies that may still run, on nodes that may never confirm their stop.
func (t *Term) holdStuck(copies []*pb.Instance, w Waits) {
	for _, i := range copies {
		if t.mayRun(i, w) && w.Unreliable != nil && w.Unreliable(i.GetNodeId()) {
			w.Hold(i)
		}
	}
}

// prune forgets the copies that have ended, since a term can last for months. If such a copy
// returns, it counts as running until it asks for permission.
func (t *Term) prune(now time.Time) {
	if now.Sub(t.pruned) < pruneEvery {
		return
	}
	t.pruned = now
	ended := func(h held) bool {
		e := t.ledger.entry(h.id)
		return !slices.ContainsFunc(append([]*pb.Instance{e.record, e.reserved()}, e.others()...), func(i *pb.Instance) bool {
			return heldOf(i) == h && fact.Live(i.GetStatus())
		})
	}
	maps.DeleteFunc(t.held, func(h held, _ struct{}) bool { return ended(h) })
	maps.DeleteFunc(t.compiling, func(h held, _ bool) bool { return ended(h) })
	maps.DeleteFunc(t.cleared, func(h held, at time.Time) bool { return now.Sub(at) >= pruneEvery && ended(h) })
}

// others returns the live copies that don't count.
func (e *entry) others() []*pb.Instance {
	if e.hidden == nil {
		return e.duplicates
	}
	return append(slices.Clone(e.duplicates), e.hidden)
}

func runs(i *pb.Instance) bool { return i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RUNNING }

// mayRun reports whether another node may run a copy of an instance. It doesn't if it has asked for
// permission itself.
func (t *Term) mayRun(i *pb.Instance, w Waits) bool {
	return i.GetNodeId() != w.NodeID && !t.rests(i) && !w.Ended(i.GetNodeId(), i.GetNodeEpoch())
}

// StoppedElsewhere reports whether an instance was stopped on another node, by a leader that did
// not know of the copy on this one.
func StoppedElsewhere(known *pb.Instance, nodeID string) bool {
	return known.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_STOPPED && known.GetNodeId() != nodeID
}
