package live

import (
	"math"
	"time"
)

// Sleep notes that the guest has no call in progress, and waits for an event, or for its next timer
// after some time.
func (g *Guest) Sleep(d time.Duration) {
	g.sleepsUntil.Store(int64(time.Since(g.created) + min(d, math.MaxInt64/2)))
}

// Wake ends that sleep. The guest calls it before it continues.
func (g *Guest) Wake() { g.sleepsUntil.Store(0) }

// Rest describes a guest that sleeps.
type Rest struct {
	// NextTimer is far in the future if the guest has no timer.
	NextTimer time.Time
	// Owed is how many requests wait for more bytes from the guest. Others wait for their client, or
	// at the gate.
	Owed int
}

// Rests reports whether the guest and its children sleep, and have no events to take.
func (g *Guest) Rests() (rest Rest, rests bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	until := g.sleepsUntil.Load()
	if until == 0 || len(g.events) > 0 {
		return rest, false
	}
	rest.NextTimer = g.created.Add(time.Duration(until))
	for _, child := range g.children {
		own, sleeps := child.Rests()
		if !sleeps {
			return Rest{}, false
		}
		if own.NextTimer.Before(rest.NextTimer) {
			rest.NextTimer = own.NextTimer
		}
	}
	for _, c := range g.conns {
		if c.awaited && len(c.out) == 0 && !c.closed && !c.shut {
			rest.Owed++
		}
	}
	return rest, true
}

// CloseIdle closes the connections that have no request, so that the guest drops their timers.
func (g *Guest) CloseIdle() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range g.idle {
		c.closeLocked()
	}
	g.idle = nil
}
