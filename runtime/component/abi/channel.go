package abi

import (
	"context"
	"time"
)

// note is the value of a future in the form that the host understands.
type note struct{ value any }

// Channel is the host's end of a stream or future. Its methods wait for the component, so the
// function of the host that calls them must have a thread of its own: see [Guest.Go].
type Channel struct {
	copyEnd

	guest *Guest
}

// Go runs a function of the host beside the component.
func (g *Guest) Go(ctx context.Context, run func(c *Call)) {
	t := &task{call: &Call{Guest: g, from: end{ctx: ctx}}, thread: &thread{}}
	t.thread.task = t
	g.spawn(t.thread, func() { run(t.call) })
}

// Channel returns the readable end of a stream or future that a component passes to the host.
func (v Value) Channel() *Channel {
	return &Channel{copyEnd{channel: v.takeEnd()}, v.of.guest}
}

// SetChannel gives the component the readable end of a new stream or future, and returns the other
// end.
func (s Slot) SetChannel() *Channel {
	c := &channel{kind: s.t.Kind, elem: s.t.Elem}
	s.SetUint(uint64(s.of.guest.openEnd(s.of.part, c, false)))
	return &Channel{copyEnd{channel: c, writes: true}, s.of.guest}
}

// PassChannel gives the component a readable end that it has passed to the host before.
func (s Slot) PassChannel(c *Channel) {
	s.SetUint(uint64(s.of.guest.openEnd(s.of.part, c.channel, false)))
}

// wait suspends the host until a condition holds, which the other end changes.
func (c *Channel) wait(ready func() bool) {
	if ready() {
		return
	}
	c.host = c.guest.thread
	c.guest.suspend(ready, nil, false)
	c.host = nil
}

// Await is like [Call.Wait], but also returns as soon as the other end is dropped.
func (c *Channel) Await(h *Call, remaining func() time.Duration) {
	c.host = c.guest.thread
	h.Wait(func() time.Duration {
		if c.closed {
			return 0
		}
		return remaining()
	})
	c.host = nil
}

// Read reads bytes from a stream. It returns 0 when the stream has ended.
func (c *Channel) Read(b []byte) int {
	for {
		c.buffer = buffer{of: end{guest: c.guest}, at: b, length: uint32(len(b))}
		c.begin()
		c.wait(c.happened)
		if c.take(); c.buffer.done > 0 || c.state == copyDone {
			return int(c.buffer.done)
		}
	}
}

// Receive waits for the value of a future. If the value came from the host, it returns what was
// passed to Send, and doesn't call read.
func (c *Channel) Receive(read func(Value)) (value any) {
	c.wait(func() bool { return c.pending != nil || c.note != nil || c.closed })
	switch from := c.pending; {
	case c.note != nil:
		value = c.note.value
	case from != nil:
		read(Value{c.elem, viewOf(from.buffer.at), &from.buffer.of})
		c.pending = nil
		from.buffer.advance(c.elem, 1)
		from.finish(copyCompleted)
	}
	return value
}

// Send waits until the value of a future is wanted, and then writes it. value is the same for the
// host, in case the component passes the future back to it.
func (c *Channel) Send(value any, write func(Slot)) {
	c.note = &note{value}
	if to, open := c.Room(); open {
		write(to.At(0))
		c.Wrote(1)
	}
}

// Room waits until the component reads, and returns the places for the values. It returns false if
// nobody will read any more.
func (c *Channel) Room() (Slots, bool) {
	for {
		c.wait(func() bool {
			return c.closed || c.pending != nil && (c.pending.buffer.length == 0 || c.pending.buffer.remain() > 0)
		})
		to := c.pending
		switch {
		case c.closed:
			return Slots{}, false
		case to.buffer.length > 0:
			return Slots{c.elem, viewOf(to.buffer.at), &to.buffer.of}, true
		}
		c.pending = nil // it only asks when there is something to read
		to.finish(copyCompleted)
	}
}

// Wrote tells the component that the first n places contain values.
func (c *Channel) Wrote(n int) {
	to := c.pending
	to.buffer.advance(c.elem, uint32(n))
	if to.finish(copyCompleted); c.kind == Future {
		c.pending = nil
	}
}

// Close closes the stream or future.
func (c *Channel) Close() { c.drop(c.guest) }

// IsOffered reports whether the component waits to write more.
func (c *Channel) IsOffered() bool { return c.pending != nil && c.pending.buffer.remain() > 0 }

// SendLater is like Send, but doesn't wait until the value is wanted.
func (c *Channel) SendLater(ctx context.Context, value any, write func(Slot)) {
	c.guest.Go(ctx, func(*Call) { c.Send(value, write) })
}
