package live

import (
	"errors"
	"sync"
	"time"
)

// Node.js runs one task at a time, so a request that computes for long keeps all others from being
// read. If the process has another copy, they go there.

// busyAfter is how long a guest may leave a request unread while it takes no events at all.
const busyAfter = 15 * time.Millisecond

// ErrBusy means that the guest has read nothing of a request, and another copy should get it.
var ErrBusy = errors.New("the process is busy")

// Choosy is a [Response] for a request that another copy may be able to take.
type Choosy interface {
	// HasOtherCopies reports whether it is worth asking CanGoElsewhere.
	HasOtherCopies() bool
	// CanGoElsewhere reports whether a copy that isn't busy would get the request after [ErrBusy].
	CanGoElsewhere() bool
}

// IsBusy reports whether a request has waited in vain, and the guest has not looked up since.
func (g *Guest) IsBusy() bool { return g.busyAt.Load() == g.turns.Load()+1 }

// watchUnread finds out whether the guest is busy, until it reads a request or stop is called.
// before is the progress of the connection without the request.
func (c *Conn) watchUnread(before int64, w Choosy, repeatable bool) (stop func()) {
	g := c.guest
	var (
		mu      sync.Mutex // guards the variables below
		turns   = g.turns.Load()
		timer   *time.Timer
		stopped bool
	)
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(busyAfter, func() {
		mu.Lock()
		defer mu.Unlock()
		if stopped || c.progress() != before {
			return
		}
		seen := turns
		turns = g.turns.Load()
		if seen == turns {
			g.busyAt.Store(turns + 1)
			g.Probe() // so that it takes an event when it is done
		}
		if !g.IsBusy() || !repeatable || !w.CanGoElsewhere() || !c.withdraw(before, ErrBusy) {
			timer.Reset(busyAfter)
		}
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		stopped = true
		timer.Stop()
	}
}
