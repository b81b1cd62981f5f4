package wasmprocess

import (
	"cmp"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// conn is the connection of a client.
type conn struct {
	number           uint32
	peer             *net.TCPAddr
	closed           atomic.Bool
	reading, writing direction
}

// direction is what reads or writes wait for.
type direction struct {
	turn     sync.Mutex // held during a call
	woken    chan struct{}
	deadline atomic.Int64 // in nanoseconds after started; 0 for none
	timer    *time.Timer  // nil until a call has waited with a deadline
}

var started = time.Now()

func newConn(number uint32) *conn {
	text := make([]byte, 128)
	at, size := abi.Data(text)
	peer, _ := netip.ParseAddrPort(string(text[:max(0, connPeer(number, at, size))])) // the node has formatted it
	return &conn{
		number: number, peer: net.TCPAddrFromAddrPort(peer),
		reading: direction{woken: make(chan struct{}, 1)}, writing: direction{woken: make(chan struct{}, 1)},
	}
}

func (c *conn) Read(b []byte) (int, error) {
	c.reading.turn.Lock()
	defer c.reading.turn.Unlock()
	for at, size := abi.Data(b); ; {
		left, err := c.timeLeft(&c.reading)
		if err != nil || size == 0 {
			return 0, err
		}
		switch n := connRead(c.number, at, size); {
		case n > 0:
			return int(n), nil
		case n != abi.Pending:
			return 0, io.EOF
		}
		c.reading.wait(left)
	}
}

func (c *conn) Write(b []byte) (written int, _ error) {
	c.writing.turn.Lock()
	defer c.writing.turn.Unlock()
	for written < len(b) {
		left, err := c.timeLeft(&c.writing)
		if err != nil {
			return written, err
		}
		at, size := abi.Data(b[written:])
		switch n := connWrite(c.number, at, size); {
		case n == abi.Pending:
			c.writing.wait(left)
		case n < 0:
			return written, os.NewSyscallError("write", syscall.EPIPE)
		default:
			written += int(n)
		}
	}
	return written, nil
}

// timeLeft returns how long a call may wait, or 0 without a deadline.
func (c *conn) timeLeft(d *direction) (time.Duration, error) {
	if c.closed.Load() {
		return 0, net.ErrClosed
	}
	left := time.Duration(d.deadline.Load())
	if left > 0 {
		left = cmp.Or(left-time.Since(started), -1)
	}
	if left < 0 {
		return 0, os.ErrDeadlineExceeded
	}
	return left, nil
}

func (d *direction) wait(left time.Duration) {
	if left > 0 {
		if d.timer == nil {
			d.timer = time.AfterFunc(left, func() { signal(d.woken) })
		}
		d.timer.Reset(left)
		defer d.timer.Stop()
	}
	<-d.woken
}

func (d *direction) setDeadline(t time.Time) error {
	var at time.Duration
	if !t.IsZero() {
		at = t.Sub(started) | 1
	}
	if d.deadline.Store(int64(at)); at != 0 {
		signal(d.woken)
	}
	return nil
}

func (c *conn) wake() {
	signal(c.reading.woken)
	signal(c.writing.woken)
}

func (c *conn) Close() error {
	if c.closed.Swap(true) {
		return net.ErrClosed
	}
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	delete(conns, c.number)
	connClose(c.number, 1)
	c.wake()
	return nil
}

// CloseWrite is like that of [net.TCPConn].
func (c *conn) CloseWrite() error {
	connClose(c.number, 0)
	return nil
}

func (*conn) LocalAddr() net.Addr                  { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }
func (c *conn) RemoteAddr() net.Addr               { return c.peer }
func (c *conn) SetReadDeadline(t time.Time) error  { return c.reading.setDeadline(t) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.writing.setDeadline(t) }

func (c *conn) SetDeadline(t time.Time) error {
	return cmp.Or(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}
