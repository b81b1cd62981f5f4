package ledger

import (
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A process asks for permission before each run. A new version does so when it is compiled. The
// leader then holds the old one, and clears the new one. If that fails, it clears the old one
// again. While the new version compiles, the old one may still restart. Copies that share their
// disk don't wait for each other on one node: see disk.go.

// awaitsRival reports whether a process must wait for another one with its name.
func (t *Term) awaitsRival(i *pb.Instance, w Waits, now time.Time) (waits bool) {
	if !fact.TakesOver(i.GetSpec()) {
		return false
	}
	replaces := func(next, old *pb.Instance) bool {
		return slices.ContainsFunc(t.ledger.replacedBy(next, false, now), func(other *pb.Instance) bool {
			return other.GetInstanceId() == old.GetInstanceId()
		})
	}
	shares := func(rival *pb.Instance) bool {
		switch {
		case rival.GetNodeId() != i.GetNodeId() || !fact.WritesAlone(i.GetSpec()) || !fact.WritesAlone(rival.GetSpec()):
			return false
		case replaces(i, rival):
			return i.GetSpec().GetSharesDisk()
		case replaces(rival, i):
			return rival.GetSpec().GetSharesDisk()
		}
		return i.GetSpec().GetSharesDisk() || rival.GetSpec().GetSharesDisk()
	}
	for _, rival := range (Now{ledger: t.ledger}).Named(i.GetSpec().GetName()) {
		switch {
		case rival.GetInstanceId() == i.GetInstanceId() || !fact.Live(rival.GetStatus()) || !fact.TakesOver(rival.GetSpec()):
		case shares(rival):
		case replaces(rival, i):
			waits = waits || !t.compiling[heldOf(rival)]
		case t.rests(rival) || w.Ended(rival.GetNodeId(), rival.GetNodeEpoch()):
		case replaces(i, rival), fact.WritesAlone(i.GetSpec()) && !fact.WritesAlone(rival.GetSpec()): // its count shrinks
			w.Hold(rival)
			waits = true
		case fact.WritesAlone(rival.GetSpec()):
			waits = true
		}
	}
	return waits
}

// Held records that the guest of an instance has ended, after an order that was sent at some time.
func (t *Term) Held(i *pb.Instance, sent time.Time) {
	t.ledger.mu.Lock()
	defer t.ledger.mu.Unlock()
	if t.cleared[heldOf(i)].Before(sent) {
		t.held[heldOf(i)] = struct{}{}
	}
}

func heldOf(i *pb.Instance) held { return held{i.GetInstanceId(), i.GetNodeId(), i.GetGeneration()} }
