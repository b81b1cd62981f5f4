package live

import (
	"cmp"
	"errors"
	"fmt"
)

const (
	// maxConns limits the connections that a guest has not closed.
	maxConns = 1 << 16
	// MaxClients is the limit for a guest with a [Memory].
	MaxClients = 20_000
	// FewClients is how many connections for ordinary requests such a guest gets beyond its limit.
	FewClients = 256
	// SmallWindow is how many bytes may wait in a connection while the memory is short.
	SmallWindow = 2 << 10
)

// ErrFull means that the guest gets no further connection until it has closed one.
var ErrFull = errors.New("the process takes no more connections")

// Memory is the memory of a guest. Its method must be safe for concurrent use.
type Memory interface {
	// Used returns how many bytes the guest uses, and how many it may use.
	Used() (bytes, limit uint64)
}

// pressure says how much memory the guest and the buffers of its clients have left.
type pressure int

const (
	ample     pressure = iota
	short              // less than an eighth
	exhausted          // less than a 32nd
)

func (g *Guest) pressureLocked() pressure {
	if g.Memory == nil {
		return ample
	}
	used, limit := g.Memory.Used()
	switch used += uint64(g.buffered); {
	case used > limit-limit/32:
		return exhausted
	case used > limit-limit/8:
		return short
	}
	return ample
}

// IsShort reports whether the guest and the buffers of its clients have left little memory.
func (g *Guest) IsShort() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.pressureLocked() >= short
}

// windowLocked returns how many bytes may wait in a connection. They are few from some pressure on.
func (g *Guest) windowLocked(from pressure) int {
	if g.pressureLocked() >= from {
		return SmallWindow
	}
	return window
}

// purpose is what a connection is for. WebSockets are refused first, and health checks last.
type purpose int

const (
	forWebSocket purpose = iota
	forRequests
	forCheck
)

// admitLocked returns an error if a guest that has some connections must not get another one.
// Linear memory never shrinks, so a guest that is short of it may have as many as it has had.
func (g *Guest) admitLocked(p purpose, open int) error {
	spare := 0
	if p == forRequests {
		spare = FewClients
	}
	var full error
	switch now := g.pressureLocked(); {
	case open >= maxConns:
		return fmt.Errorf("%w: it has %d, which is the limit", ErrFull, maxConns)
	case g.Memory == nil || p == forCheck:
	case open >= MaxClients+spare:
		full = fmt.Errorf("%w: it has %d, which is the limit", ErrFull, MaxClients)
	case now == ample, now == short && open < g.peak+spare, min(open, g.connsFor[p]) < FewClients:
	default:
		full = fmt.Errorf("%w: it is short of memory; raise --memory", ErrFull)
	}
	if full != nil && p == forRequests && len(g.idle) > 0 {
		g.closeOldestLocked()
		return nil
	}
	return full
}

// Admit reports whether a guest that has accepted some connections may accept this one. If not, it
// closes the connection. A burst of clients needs no memory while it waits, so the check of each
// new connection isn't enough.
func (c *Conn) Admit(accepted int) bool {
	g := c.guest
	g.mu.Lock()
	defer g.mu.Unlock()
	switch now := g.pressureLocked(); {
	case now == ample:
		g.peak = max(g.peak, accepted+1)
	case c.admittedAt == ample:
		c.admittedAt, c.refusal = now, g.admitLocked(c.purpose, accepted)
	}
	if c.refusal != nil {
		c.shutLocked(true)
	}
	return c.refusal == nil
}

// whyUnseen returns the error for a request of which the guest has read nothing.
func (c *Conn) whyUnseen() error {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	return cmp.Or(c.refusal, ErrUnseen)
}
