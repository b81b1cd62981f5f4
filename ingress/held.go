package ingress

import (
	"context"
	"sync"
	"time"
)

const (
	// heldAgain is how often one of the held requests of a route tries its instances.
	heldAgain = 100 * time.Millisecond
	// takenAfter is how long no request must have been refused before all held ones are released.
	// The requests that were taken may be streams or long polls, which don't end soon.
	takenAfter = 500 * time.Millisecond
)

// heldRequests are the requests that wait for an instance of a route. They take turns to try, so a
// thousand of them cause no more work than one. The zero value is ready for use.
type heldRequests struct {
	mu       sync.Mutex
	released chan struct{} // nil while no request waits
	turns    <-chan time.Time
	taken    *time.Timer // calls release
}

// wait holds a request that no instance of a table has taken. It reports whether the request should
// try again.
func (h *heldRequests) wait(ctx context.Context, tried *table, until time.Time) bool {
	if ctx.Err() != nil || !time.Now().Before(until) {
		return false
	}
	h.mu.Lock()
	if h.released == nil {
		h.released, h.turns, h.taken = make(chan struct{}), time.Tick(heldAgain), time.AfterFunc(takenAfter, h.release)
	}
	h.taken.Reset(takenAfter)
	released, turns := h.released, h.turns
	h.mu.Unlock()
	select {
	case <-turns:
	case <-released:
	case <-tried.outdated:
	case <-time.After(time.Until(until)):
		return false
	case <-ctx.Done():
		return false
	}
	return true
}

// release lets all held requests try again.
func (h *heldRequests) release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.released != nil {
		h.taken.Stop()
		close(h.released)
		h.released = nil
	}
}
