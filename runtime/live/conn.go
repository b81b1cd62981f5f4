package live

import (
	"cmp"
	"io"
	"sync"

	"github.com/wasmatrix/wasmatrix/capability"
)

// window is how many bytes may wait in each direction of a connection.
const window = 64 << 10

// Conn is a connection to a guest. The node uses the methods of package io, which wait. The guest
// uses the others, which don't. An idle connection has no buffers.
type Conn struct {
	Peer string // the address of the client
	Port string // of the listener that is to get it; "" if the guest has offered none

	guest   *Guest // the main process
	server  *Guest // has got it: the same, or a child
	number  uint32
	changed sync.Cond // wakes the node; its lock guards the fields below

	purpose    purpose
	admittedAt pressure
	refusal    error // why the guest has not accepted it, or nil

	in, out  []byte // for the guest, and from it
	received int64  // by the guest, in all
	written  int64  // by the guest, for the current request
	waits    bool   // the guest wants the event Ready
	cramped  bool   // it wants that when the node takes any bytes
	awaited  bool   // the node waits for bytes of the guest
	closed   bool   // by the node
	shut     bool   // the guest writes no more
	deaf     bool   // nor does it read

	sending   bool // more of a request's body will follow
	left      bool // nothing will follow that request
	unheard   bool // the guest's writes fail, but it can still read
	withdrawn bool // the node has taken the request back

	// These two weren't stored at the guest's last write.
	commit  uint64
	changes capability.Unstored
}

// Write waits for room, and then takes all bytes.
func (c *Conn) Write(b []byte) (int, error) {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	for len(c.in) >= SmallWindow && len(c.in) >= c.guest.windowLocked(short) && !c.closed && !c.deaf {
		c.changed.Wait()
	}
	if c.closed || c.deaf {
		return 0, ErrClosed
	}
	c.setLocked(&c.in, append(c.in, b...))
	c.wakeLocked()
	return len(b), nil
}

// Read implements [io.Reader].
func (c *Conn) Read(b []byte) (int, error) {
	next, err := c.next(len(b))
	return copy(b, next), err
}

// next waits for bytes of the guest, and takes at most so many.
func (c *Conn) next(most int) ([]byte, error) {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	for len(c.out) == 0 && !c.closed && !c.shut {
		c.awaited = true
		c.changed.Wait()
		c.awaited = false
	}
	switch {
	case c.closed:
		return nil, ErrClosed
	case len(c.out) == 0:
		return nil, io.EOF
	case c.cramped:
		c.cramped = false
		c.wakeLocked()
	}
	b, rest := split(c.out, most)
	c.setLocked(&c.out, rest)
	return b, nil
}

// drain waits until Close would discard nothing that the guest may still read.
func (c *Conn) drain() {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	for len(c.in) > lastBytes {
		c.changed.Wait()
	}
}

// Close closes the node's end. The guest reads the end of the stream, and its writes fail.
func (c *Conn) Close() {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	c.closeLocked()
}

// lastBytes is the most that a guest can still read of a closed connection, such as a close frame.
// A guest that never reads must not keep whole windows.
const lastBytes = 4 << 10

func (c *Conn) closeLocked() {
	c.closed = true
	c.setLocked(&c.out, nil)
	if len(c.in) > lastBytes {
		c.setLocked(&c.in, nil)
	}
	c.changed.Broadcast()
	c.wakeLocked()
}

func (c *Conn) wakeLocked() {
	if c.waits {
		c.waits = false
		c.guest.postToLocked(c.server, Ready, c.number)
	}
}

// progress returns how many bytes the guest has read.
func (c *Conn) progress() int64 {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	return c.received
}

// withdraw closes the connection and reports true if the guest has read nothing since it had made
// some progress. It then never will. why may be nil.
func (c *Conn) withdraw(progress int64, why error) bool {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	if c.received != progress {
		return false
	}
	c.withdrawn, c.refusal = true, cmp.Or(c.refusal, why)
	c.setLocked(&c.in, nil)
	c.closeLocked()
	return true
}

func (c *Conn) setSending(sending bool) {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	c.sending = sending
	c.changed.Broadcast()
	if c.left {
		c.wakeLocked()
	}
}

// Receive gives the guest bytes. It returns 0 at their end, or [ErrPending].
func (c *Conn) Receive(b []byte) (int, error) {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	if !c.readableLocked() {
		return 0, ErrPending
	}
	if len(c.in) >= min(SmallWindow, lastBytes) { // for Write and drain
		c.changed.Broadcast()
	}
	n := copy(b, c.in)
	_, rest := split(c.in, n)
	c.setLocked(&c.in, rest)
	c.received += int64(n)
	c.guest.turns.Add(1)
	return n, nil
}

// Readable reports whether Receive has a result. If not, the guest gets the event [Ready] later.
func (c *Conn) Readable() bool {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	return c.readableLocked()
}

func (c *Conn) readableLocked() bool {
	readable := len(c.in) > 0 || c.closed || c.left && !c.sending
	c.waits = c.waits || !readable
	return readable
}

// Room returns how many bytes the guest should send, which are fewer while its memory is short. If
// there is no room, the guest gets the event [Ready] later.
func (c *Conn) Room() (int, error) {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	if c.closed || c.shut || c.unheard {
		return 0, ErrClosed
	}
	most := c.guest.windowLocked(short)
	if len(c.out) >= most {
		c.waits, c.cramped = true, true
		return 0, nil
	}
	return most - len(c.out), nil
}

// Send takes as many of the guest's bytes as fit, or returns [ErrPending].
func (c *Conn) Send(b []byte) (int, error) {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	if c.closed || c.shut || c.unheard {
		return 0, ErrClosed
	}
	most := c.guest.windowLocked(exhausted) // until then, an earlier result of Room holds
	if len(c.out) >= most {
		c.waits, c.cramped = true, true
		return 0, ErrPending
	}
	b = b[:min(len(b), most-len(c.out))]
	c.setLocked(&c.out, append(c.out, b...))
	c.commit, c.changes = c.guest.Gate.Unstored()
	c.written += int64(len(b))
	c.changed.Broadcast()
	return len(b), nil
}

// Shut ends the guest's writes, and with both also its reads.
func (c *Conn) Shut(both bool) {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	c.shutLocked(both)
}

func (c *Conn) shutLocked(both bool) {
	if !c.shut { // that may end a response
		c.commit, c.changes = c.guest.Gate.Unstored()
	}
	c.shut = true
	if both && !c.deaf {
		c.guest.connsFor[c.purpose]--
		c.deaf, c.waits = true, false
		c.setLocked(&c.in, nil)
		delete(c.guest.conns, c.number)
	}
	c.changed.Broadcast()
}

// setLocked replaces the content of one of the two buffers.
func (c *Conn) setLocked(buffer *[]byte, content []byte) {
	c.guest.buffered += len(content) - len(*buffer)
	*buffer = content
}

// split cuts a buffer after at most n bytes. An empty rest doesn't keep its memory.
func split(b []byte, n int) (first, rest []byte) {
	if n >= len(b) {
		return b, nil
	}
	return b[:n], b[n:]
}
