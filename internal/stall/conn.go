package stall

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// writeStep divides long writes, so that they show progress on all systems.
	writeStep = 64 << 10
	// chatter is more bytes than pings and short answers have between two looks.
	chatter = 4 << 10
)

// Conn is a connection that counts its bytes. It breaks with a timeout if a read or a write waits
// while nothing moves in either direction.
type Conn struct {
	net.Conn

	// Patience is how long that may last; 0 for no limit. Don't change it during a read or a write.
	Patience time.Duration

	passed atomic.Uint64
}

// Read implements [net.Conn].
func (c *Conn) Read(b []byte) (int, error) { return c.pass(c.Conn.Read, b) }

// Write implements [net.Conn].
func (c *Conn) Write(b []byte) (written int, _ error) {
	for part := range slices.Chunk(b, writeStep) {
		n, err := c.pass(c.Conn.Write, part)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

func (c *Conn) pass(move func([]byte) (int, error), b []byte) (n int, err error) {
	if c.Patience == 0 {
		n, err = move(b)
	} else {
		w := Watch{patience: c.Patience, count: func() uint64 { return trafficOf(c).total() }, end: c.expire}
		_ = w.Wait(func() error { n, err = move(b); return err }) // callers expect the connection's own error
	}
	c.passed.Add(uint64(n))
	return n, err
}

func (c *Conn) expire(error) {
	_ = c.SetDeadline(time.Unix(1, 0)) // fails only if it is closed
}

// FollowConn is [Follow] for the bytes of a connection that the transfer has to itself. Except on
// Linux, it must be or wrap a [Conn].
func FollowConn(ctx context.Context, conn net.Conn) {
	Follow(ctx, func() uint64 { return trafficOf(conn).total() })
}

// Drained returns a count for [Follow], which grows while a connection delivers bytes and more of
// them wait. That needs Linux.
func Drained(conn net.Conn) func() uint64 {
	var delivered, count uint64
	return func() uint64 {
		now := trafficOf(conn)
		if now.backlog && now.delivered > delivered {
			count++
		}
		delivered = now.delivered
		return count
	}
}

// Share says that the transfer of ctx shares a connection, on which its next message may wait
// behind other data. While the connection is busy, the patience is up to twelve times as long. That
// needs Linux. The connection may be replaced, or be nil.
func Share(ctx context.Context, conn *atomic.Pointer[net.Conn]) {
	change(ctx, func(w *Watch) {
		var last traffic
		w.busy = func() bool {
			before := last
			if c := conn.Load(); c != nil {
				last = trafficOf(*c)
			}
			return last.received > before.received+chatter || last.backlog && last.delivered > before.delivered
		}
	})
}

// traffic holds the bytes that a connection has carried.
type traffic struct {
	passed              uint64 // by reads and writes
	received, delivered uint64 // according to the kernel
	backlog             bool   // more bytes wait to be delivered
}

func (t traffic) total() uint64 { return t.passed + t.received + t.delivered }

func trafficOf(conn net.Conn) (t traffic) {
	switch c := conn.(type) {
	case *Conn:
		t = trafficOf(c.Conn)
		t.passed = c.passed.Load()
	case interface{ NetConn() net.Conn }:
		t = trafficOf(c.NetConn())
	case *net.TCPConn:
		t = askKernel(c)
	}
	return t
}
