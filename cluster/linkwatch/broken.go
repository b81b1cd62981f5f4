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

// failedDials describes the dials to a node since the last one that succeeded.
type failedDials struct {
	since  time.Time
	broken bool
}

// dialed records the result of a dial, and reports whether it shows that the link has just broken.
func (w *Watch) dialed(nodeID string, began time.Time, connected bool) (broke bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch before, failed := w.failed[nodeID]; {
	case connected:
		delete(w.failed, nodeID)
	case !failed: // one dial may have timed out during a pause of this process
		w.failed[nodeID] = failedDials{since: began}
	case !before.broken && time.Since(before.since) >= brokenAfter:
		w.failed[nodeID] = failedDials{broken: true}
		return true
	}
	return false
}

// Broken returns the ids of some live nodes to which this node can't connect.
func (w *Watch) Broken() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(w.failed)), func(id string) bool { return !w.failed[id].broken })
	return ids[:min(len(ids), mostTold)]
}
