package linkwatch

import (
	"maps"
	"slices"
	"time"
)

// Gossip reaches a node through others, so the node stays alive if only one of its links breaks.
// The kernel of a busy or frozen node still accepts connections, so only failed dials count.

// brokenAfter is how long dials must fail until a link is broken. Gossip needs about as long to
// find that a node is dead.
const brokenAfter = 3 * time.Second

// keepFailed is how long failed dials to a dead node count. A node that sends, but hears nothing,
// keeps dying and returning.
const keepFailed = 10 * time.Second

// failedDials describes the dials to a node since the last one that succeeded.
type failedDials struct {
	since, last time.Time
	broken      bool
}

// dialed records the result of a dial, and reports whether it shows that the link has just broken.
func (w *Watch) dialed(nodeID string, began time.Time, connected bool) (broke bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before, failed := w.failed[nodeID]
	switch {
	case connected:
		delete(w.failed, nodeID)
	case !failed: // one dial may have timed out during a pause of this process
		w.failed[nodeID] = failedDials{since: began, last: time.Now()}
	default:
		w.failed[nodeID] = failedDials{since: before.since, last: time.Now(), broken: time.Since(before.since) >= brokenAfter}
	}
	return w.failed[nodeID].broken && !before.broken
}

// ProbeFailed reports whether dials to a node have failed for some time, or the last large packet
// was lost. losesLarge reports the finding that large packets don't reach the node.
func (w *Watch) ProbeFailed(nodeID string, patience time.Duration) (failed, losesLarge bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	dials := w.failed[nodeID]
	return dials.broken && dials.last.Sub(dials.since) >= patience || w.losses[nodeID] > 0, w.losses[nodeID] >= lostInARow
}

// Broken returns the ids of some nodes to which this node can't connect.
func (w *Watch) Broken() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(w.failed)), func(id string) bool { return !w.failed[id].broken })
	return ids[:min(len(ids), mostTold)]
}
