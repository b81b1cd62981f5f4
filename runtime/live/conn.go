package live

import (
	"io"
	"sync"

	"github.com/wasmatrix/wasmatrix/capability"
)

// window is how many bytes may wait in each direction of a connection.
const window = 64 << 10

// Conn is a connection to a guest. The node uses the methods of package io, which wait. The guest
// uses Receive, Send and Shut, which don't. An idle connection has no buffers.
type Conn struct {
	Peer string // the address of the client

	guest   *Guest // the main process
	server  *Guest // has got it: the same, or a child
	number  uint32
	changed sync.Cond // wakes the node; its lock guards the fields below

	in, out  []byte // for the guest, and from it
	received int64  // by the guest, in all
	written  int64  // by the guest, for the current request
	waits    bool   // the guest wants the event Ready
	awaited  bool   // the node waits for bytes of the guest
	closed   bool   // by the node
	shut     bool   // the guest writes no more
	deaf     bool   // nor does it read

	sending   bool // more of a request's body will follow
	left      bool // nothing will follow that request
	unheard   bool // the guest's writes fail, but it can still read
	withdrawn bool // the node has taken the request back

	mark     capability.Mark // of the gate, at the guest's last write
	withLogs bool            // mark includes the entries of logs
}

// Write waits for room, and then takes all bytes.
func (c *Conn) Write(b []byte) (int, error) {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	for len(c.in) >= window && !c.closed && !c.deaf {
		c.changed.Wait()
	}
	if c.closed || c.deaf {
		return 0, ErrClosed
	}
	c.in = append(c.in, b...)
	c.wakeLocked()
	return len(b), nil
}

// Read implements [io.Reader].
func (c *Conn) Read(b []byte) (int, error) {
	next, err := c.next(len(b))
	return copy(b, next), err
}

// next waits for bytes of the guest, and takes at most so many.
func (c *Conn) next(most int) (b []byte, _ error) {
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
	case len(c.out) == window:
		c.wakeLocked()
	}
	b, c.out = split(c.out, most)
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
	if c.closed, c.out = true, nil; len(c.in) > lastBytes {
		c.in = nil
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
// some progress. It then never will.
func (c *Conn) withdraw(progress int64) bool {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	if c.received != progress {
		return false
	}
	c.in, c.withdrawn = nil, true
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
	if len(c.in) == 0 && !c.closed && (!c.left || c.sending) {
		c.waits = true
		return 0, ErrPending
	}
	if len(c.in) > lastBytes { // for Write and drain
		c.changed.Broadcast()
	}
	n := copy(b, c.in)
	_, c.in = split(c.in, n)
	c.received += int64(n)
	return n, nil
}

// Send takes as many of the guest's bytes as fit, or returns [ErrPending].
func (c *Conn) Send(b []byte) (int, error) {
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	if c.closed || c.shut || c.unheard {
		return 0, ErrClosed
	}
	if len(c.out) == window {
		c.waits = true
		return 0, ErrPending
	}
	b = b[:min(len(b), window-len(c.out))]
	c.out, c.mark = append(c.out, b...), c.guest.Gate.Mark(c.withLogs)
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
		c.mark = c.guest.Gate.Mark(c.withLogs)
	}
	if c.shut = true; both {
		c.deaf, c.waits, c.in = true, false, nil
		delete(c.guest.conns, c.number)
	}
	c.changed.Broadcast()
}

// split cuts a buffer after at most n bytes. An empty rest doesn't keep its memory.
func split(b []byte, n int) (first, rest []byte) {
	if n >= len(b) {
		return b, nil
	}
	return b[:n], b[n:]
}
