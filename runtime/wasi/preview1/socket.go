package preview1

import (
	"errors"
	"io"
	"math"

	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

var socketErrors = map[sockets.Kind]errno{
	sockets.Denied: errAccess, sockets.TooMany: errTooManyOpen, sockets.TimedOut: errTimedOut, sockets.Refused: errRefused,
	sockets.Unresolvable: errUnreachable, sockets.Unreachable: errUnreachable, sockets.Reset: errReset,
	sockets.Aborted: errAborted, sockets.Broken: errBrokenPipe,
}

// Notifier returns the function with which sockets wake the guest.
func (g *Guest) Notifier() func() {
	if g.wake == nil {
		g.wake = make(chan struct{}, 1)
	}
	return func() { wake.Up(g.wake) }
}

// AddSocket returns a new descriptor for a socket. Preview 1 has no function that opens one.
func (g *Guest) AddSocket(s *sockets.Socket) uint32 {
	return g.add(&descriptor{socket: s, reads: true, writes: true})
}

// Socket returns the socket of a descriptor, or nil.
func (g *Guest) Socket(number uint32) *sockets.Socket {
	if d, err := g.peek(number); err == nil {
		return d.socket
	}
	return nil
}

// socket returns the descriptor in the first argument. The official tests expect that a directory's
// descriptor is unknown here, and that standard streams are not sockets.
func (c *call) socket() (*descriptor, error) {
	d, err := c.get(c.number(0))
	switch {
	case err != nil || d.file != nil:
		return nil, errBadDescriptor
	case d.socket == nil:
		return nil, errNotSocket
	}
	return d, nil
}

// accept fails, because no socket listens.
func accept(c *call) error {
	if _, err := c.socket(); err != nil {
		return err
	}
	return errInvalid
}

// receive implements sock_recv, without the flags to peek and to wait for all bytes.
func receive(c *call) error {
	d, err := c.socket()
	if err != nil {
		return err
	}
	if c.number(3) != 0 {
		return errNotSupported
	}
	flags, err := c.bytes(c.number(5), 2)
	if err != nil {
		return err
	}
	clear(flags)
	total, err := c.readSocket(d)
	if err != nil && total == 0 {
		return err
	}
	return c.put(4, total)
}

func send(c *call) error {
	d, err := c.socket()
	if err != nil {
		return err
	}
	return c.writeSocket(d)
}

func shutdown(c *call) error {
	const reading, writing = 1, 2
	d, err := c.socket()
	how := c.number(1)
	switch {
	case err != nil:
		return err
	case how == 0 || how > reading|writing:
		return errInvalid
	}
	if how&reading != 0 {
		d.socket.CloseRead()
	}
	if how&writing != 0 {
		d.socket.CloseWrite()
	}
	return nil
}

// readSocket waits for the first byte, and reads what has arrived.
func (c *call) readSocket(d *descriptor) (total uint32, err error) {
	if err := c.await(d, d.socket.Readable); err != nil {
		return 0, err
	}
	err = c.buffers(func(b []byte) (bool, error) {
		n, err := d.socket.Read(b)
		total += uint32(n)
		return n == len(b) && total < piece, err
	})
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return total, err
}

// writeSocket writes all bytes, or as many as fit if the descriptor doesn't block.
func (c *call) writeSocket(d *descriptor) error {
	total := uint32(0)
	err := c.buffers(func(b []byte) (bool, error) {
		for len(b) > 0 {
			if err := c.await(d, d.socket.Writable); err != nil {
				return false, err
			}
			n, err := d.socket.Write(b)
			if err != nil {
				return false, err
			}
			b, total = b[n:], total+uint32(n)
		}
		return true, nil
	})
	if err != nil && total == 0 {
		return err
	}
	return c.put(len(c.args)-1, total)
}

// await waits until a socket is ready, unless its descriptor doesn't block.
func (c *call) await(d *descriptor, ready func() bool) error {
	c.Yield(c.ctx)
	for !ready() {
		if d.flags&flagNonblocking != 0 {
			return errAgain
		}
		c.Sleep(c.ctx, math.MaxInt64, c.wake)
	}
	return nil
}
