package preview1

import (
	"encoding/binary"
	"math"
	"slices"
	"time"
)

const (
	// maxSubscriptions limits one poll_oneoff.
	maxSubscriptions = 4096

	subscriptionSize, eventSize       = 48, 32 // bytes
	eventClock, eventRead, eventWrite = 0, 1, 2
	absoluteTime                      = 1 // a flag of clock subscriptions
)

// subscription is an event that poll_oneoff waits for.
type subscription struct {
	userdata []byte
	kind     byte
	fd       uint32 // of reads and writes
	clock    uint32
	deadline uint64 // nanoseconds on that clock
}

// parseSubscription returns false if the subscription is invalid.
func parseSubscription(b []byte) (s subscription, ok bool) {
	s = subscription{userdata: b[:8], kind: b[8]}
	if s.kind != eventClock {
		s.fd = binary.LittleEndian.Uint32(b[16:])
		return s, s.kind <= eventWrite
	}
	s.clock, s.deadline = binary.LittleEndian.Uint32(b[16:]), binary.LittleEndian.Uint64(b[24:])
	switch flags := binary.LittleEndian.Uint16(b[40:]); flags {
	case absoluteTime:
		return s, s.clock <= clockMonotonic
	case 0: // setting the realtime clock must not change how long this takes
		s.clock = clockMonotonic
		s.deadline = uint64(time.Since(processStart)) + min(s.deadline, math.MaxInt64)
		return s, true
	}
	return s, false
}

// remaining returns the time until the event occurs, or 0 if it has.
func (g *Guest) remaining(s subscription) time.Duration {
	if s.kind != eventClock {
		if to := g.Socket(s.fd); to != nil && (s.kind == eventRead && !to.Readable() || s.kind == eventWrite && !to.Writable()) {
			return math.MaxInt64
		}
		if d, err := g.peek(s.fd); err == nil && s.kind == eventRead && d.loading.pending() {
			g.awaitsFile = true
			return math.MaxInt64
		}
		return 0
	}
	now, err := clock(s.clock)
	if err != nil || s.deadline <= now {
		return 0
	}
	return time.Duration(min(s.deadline-now, math.MaxInt64))
}

// AwaitsFile reports whether the current poll waits for the content of a file.
func (g *Guest) AwaitsFile() bool { return g.awaitsFile }

// event encodes the event for the guest.
func (g *Guest) event(s subscription) []byte {
	e := make([]byte, eventSize)
	copy(e, s.userdata)
	if s.kind != eventClock {
		if _, err := g.peek(s.fd); err != nil {
			e[8] = byte(codeOf(err))
		}
	}
	e[10] = s.kind
	return e
}

// poll waits until at least one of several events has occurred, and returns all that have.
func poll(c *call) error {
	n := c.number(2)
	if n == 0 || n > maxSubscriptions {
		return errInvalid
	}
	in, err := c.bytes(c.number(0), n*subscriptionSize)
	if err != nil {
		return err
	}
	out, err := c.bytes(c.number(1), n*eventSize)
	if err != nil {
		return err
	}
	in = slices.Clone(in) // the guest may want the events in the same place
	subscriptions := make([]subscription, 0, n)
	for b := range slices.Chunk(in, subscriptionSize) {
		s, ok := parseSubscription(b)
		if !ok {
			return errInvalid
		}
		subscriptions = append(subscriptions, s)
	}
	var events []byte
	for len(events) == 0 {
		wait := time.Duration(math.MaxInt64)
		c.awaitsFile = false
		for _, s := range subscriptions {
			remaining := c.remaining(s)
			if remaining == 0 {
				events = append(events, c.event(s)...)
			}
			wait = min(wait, remaining)
		}
		c.Sleep(c.ctx, wait, c.wake) // gives way if an event has occurred
	}
	copy(out, events)
	return c.put(3, uint32(len(events)/eventSize))
}
