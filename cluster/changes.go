package cluster

import (
	"sync"
	"time"
)

// burst is the shortest time between two announcements of changed members. Each one makes about ten
// loops list all members. When a hundred nodes join, each of them hears of hundreds of changes.
const burst = 250 * time.Millisecond

// changes wakes the loops that wait for a change of members, leadership or voters. A loop calls
// next before it reads the state, and a part wakes it after it has changed the state.
type changes struct {
	mu      sync.Mutex // guards the fields below
	changed chan struct{}
	woke    time.Time // when changed was last closed
	waking  bool      // changed will be closed soon
}

func newChanges() *changes { return &changes{changed: make(chan struct{})} }

// next returns a channel that is closed at the next change.
func (c *changes) next() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

// wake wakes those who wait on Changed.
func (c *changes) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wakeLocked()
}

func (c *changes) wakeLocked() {
	close(c.changed)
	c.changed, c.woke, c.waking = make(chan struct{}), time.Now(), false
}

// wakeSoon is like wake, but waits until burst has passed since the last time.
func (c *changes) wakeSoon() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waking {
		return
	}
	c.waking = true
	time.AfterFunc(burst-time.Since(c.woke), func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.waking { // otherwise an urgent change came first
			c.wakeLocked()
		}
	})
}
