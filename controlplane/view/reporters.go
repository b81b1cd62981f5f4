package view

import (
	"sync"
	"time"
)

// ReportsEvery is slightly longer than a healthy agent is ever silent: it sends a heartbeat every 5
// s. The streams of a host that lost power stay open.
const ReportsEvery = 6 * time.Second

// Reporters tracks the report streams of each node. It knows which stream is the newest, so that
// leftovers of an older one can't overwrite newer data, and how many are open.
type Reporters struct {
	mu     sync.Mutex // guards all below
	newest map[string]int
	open   map[string]int
	heard  map[string]time.Time // when the newest message arrived
	// when the voter whose copy this node took over had last heard from the node
	told map[string]time.Time
}

// Begin counts a new stream of a node. The caller must call End when the stream ends.
func (r *Reporters) Begin(nodeID string) (life int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.newest == nil {
		r.newest, r.open, r.heard = map[string]int{}, map[string]int{}, map[string]time.Time{}
	}
	r.newest[nodeID]++
	r.open[nodeID]++
	r.heard[nodeID] = time.Now()
	return r.newest[nodeID]
}

// End records that a stream of a node has ended.
func (r *Reporters) End(nodeID string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open[nodeID]--; r.open[nodeID] == 0 {
		delete(r.open, nodeID)
	}
}

// hear records a message, and reports whether it came on the newest stream.
func (r *Reporters) hear(nodeID string, life int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.newest[nodeID] != life {
		return false
	}
	r.heard[nodeID] = time.Now()
	return true
}

// Copied records that this node took over a voter's copy of a node. That voter last heard from the
// node silentFor ago.
func (r *Reporters) Copied(nodeID string, silentFor time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.told == nil {
		r.told = map[string]time.Time{}
	}
	r.told[nodeID] = time.Now().Add(-silentFor)
}

// Silence returns how long ago a node was last heard, by this node or by the voter whose copy this
// node took over. ever is false if it never was.
func (r *Reporters) Silence(nodeID string) (_ time.Duration, ever bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	heard, ever := r.heard[nodeID]
	if told, also := r.told[nodeID]; also && told.After(heard) {
		heard, ever = told, true
	}
	return time.Since(heard), ever
}

// Count returns how many nodes have an open stream.
func (r *Reporters) Count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.open)
}

// Reporting reports whether a node has an open stream that has not been silent for too long.
func (r *Reporters) Reporting(nodeID string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.open[nodeID] > 0 && time.Since(r.heard[nodeID]) < ReportsEvery
}
