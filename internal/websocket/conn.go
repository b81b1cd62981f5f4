package websocket

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// pingEvery is how often the client gets a ping. That also keeps proxies from closing an idle
	// connection.
	pingEvery = 20 * time.Second
	// patience is how long a client may send nothing, not even a pong, or take no bytes.
	patience = time.Minute
	// closeWithin is how long a connection may last after its first close frame.
	closeWithin = 3 * time.Second
	// readAhead is the size of the buffer for headers. It must hold a control frame.
	readAhead = 1 << 10
)

// Conn is the connection to a client. Read returns the client's frames, and Write takes those of
// the guest. It is safe for concurrent use.
type Conn struct {
	raw   net.Conn
	ctx   context.Context //nolint:containedctx // ends with the connection
	end   context.CancelFunc
	token []byte // the payload of our pings, whose pongs the guest must not get

	opaque bool // see NewOpaque

	reading sync.Mutex // guards the fields below
	from    *bufio.Reader
	in      frames
	ahead   []byte // what Read returns next
	readErr error  // follows after ahead

	writing lock // guards the fields below
	out     frames
	held    []byte // the incomplete start of the guest's next frame

	sent        atomic.Int64 // bytes
	silentSince atomic.Int64 // when the pending read of raw began, after began; 0 without one
	began       time.Time
	dismissed   atomic.Bool

	mu          sync.Mutex // guards the fields below
	timer       *time.Timer
	closeBy     time.Time // set with code
	own         []byte    // a frame of ours that waits for the end of the guest's
	code        Code      // of the first close frame, or 0
	violation   error
	sendsNoMore bool // a close frame is in own, or has been sent
	received    bool // a close frame
	abandoned   bool // by Close
}

// NewConn takes over a connection after the handshake. early is what has already been read from it.
// extended says that the handshake has agreed on an extension.
func NewConn(raw net.Conn, early []byte, extended bool) *Conn {
	c := &Conn{
		raw: raw, token: []byte(rand.Text()), began: time.Now(), writing: make(lock, 1),
		in: frames{fromClient: true, extended: extended}, out: frames{extended: extended},
	}
	c.ctx, c.end = context.WithCancel(context.Background())
	c.from = bufio.NewReaderSize(io.MultiReader(bytes.NewReader(bytes.Clone(early)), (*listening)(c)), readAhead)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timer = time.AfterFunc(pingEvery, c.tick)
	return c
}

// Context ends when the connection has ended.
func (c *Conn) Context() context.Context { return c.ctx }

// Code returns the code of the first close frame in either direction, or [Abnormal].
func (c *Conn) Code() Code {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.code, Abnormal)
}

// Violation returns the rule or limit because of which the connection was closed, or nil.
func (c *Conn) Violation() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.violation
}

// Sent returns how many bytes the client has been sent.
func (c *Conn) Sent() int64 { return c.sent.Load() }

// listening reads from the client, and notes how long that takes.
type listening Conn

func (l *listening) Read(p []byte) (int, error) {
	l.silentSince.Store(max(1, int64(time.Since(l.began))))
	defer l.silentSince.Store(0)
	return l.raw.Read(p) //nolint:wrapcheck // io.Reader
}

// Read reads the client's frames. It returns [io.EOF] after a close frame, or if the client is
// gone. In place of a frame that breaks a rule, it returns a close frame that names the rule.
func (c *Conn) Read(p []byte) (n int, err error) {
	c.reading.Lock()
	defer c.reading.Unlock()
	for {
		n, err = c.read(p)
		if !c.dismissed.Load() || n == 0 {
			return n, err
		}
	}
}

// read is Read for a client that isn't dismissed. The caller holds the lock for reading.
func (c *Conn) read(p []byte) (n int, err error) {
	if c.opaque {
		return c.readOpaque(p)
	}
	for n < len(p) {
		switch mayWait := n == 0; {
		case len(c.ahead) > 0:
			m := copy(p[n:], c.ahead)
			c.ahead, n = c.ahead[m:], n+m
		case c.readErr != nil && mayWait:
			return 0, c.readErr
		case c.readErr != nil, !mayWait && c.from.Buffered() == 0:
			return n, nil //nolint:nilerr // the next call returns the error
		case c.in.left > 0:
			m, err := c.from.Read(p[n : n+int(min(uint64(len(p)-n), c.in.left))])
			n += c.in.skip(m)
			c.checkRead(err)
		case c.nextFrame():
		case !mayWait:
			return n, nil
		default:
			_, err := c.from.Peek(c.from.Buffered() + 1)
			c.checkRead(err)
		}
	}
	return n, nil
}

func (c *Conn) checkRead(err error) {
	if err != nil {
		c.readErr = io.EOF // libraries treat all ends without a close frame alike
		c.cut()
	}
}

// nextFrame takes the start of the client's next frame, and reports whether that has arrived.
func (c *Conn) nextFrame() bool {
	b, _ := c.from.Peek(c.from.Buffered()) // can't fail
	h, size, invalid := c.in.begin(b)
	if invalid != nil {
		c.fail(invalid, *invalid)
		payload := invalid.Payload()
		c.ahead = append(Header{Opcode: OpClose, Final: true, Masked: true, Length: uint64(len(payload))}.Append(nil), payload...)
		c.readErr = io.EOF
		return true
	}
	if size == 0 {
		return false
	}
	c.ahead = b[:size]          // it stays valid until the next read
	_, _ = c.from.Discard(size) // can't fail
	switch {
	case h.Opcode == OpPong && bytes.Equal(controlPayload(h, c.ahead), c.token):
		c.ahead = nil
	case h.Opcode == OpClose:
		c.readErr = io.EOF
		c.mu.Lock()
		defer c.mu.Unlock()
		c.received = true
		c.closingLocked(ParseClosing(controlPayload(h, c.ahead)).Code)
	}
	return true
}

// Write sends the guest's frames, which may be split anywhere. It discards what follows a close
// frame, so that a guest goes on until it reads the client's answer.
func (c *Conn) Write(p []byte) (int, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	if c.opaque {
		return c.writeOpaque(p)
	}
	rest := p
	if len(c.held) > 0 {
		rest, c.held = slices.Concat(c.held, p), nil
	}
	for len(rest) > 0 {
		if c.out.left == 0 && !c.sendOwn() {
			break
		}
		n, incomplete, invalid := c.scan(rest)
		if err := c.send(rest[:n]); err != nil {
			return 0, err
		}
		if invalid != nil {
			c.fail(invalid, Closing{InternalError, "the service has sent an invalid frame"})
			break
		}
		if rest = rest[n:]; incomplete {
			c.held, rest = bytes.Clone(rest), nil
		}
	}
	if c.out.left == 0 {
		c.sendOwn()
	}
	if c.ctx.Err() != nil {
		return 0, net.ErrClosed
	}
	return len(p), nil
}

// scan returns how many of the guest's bytes can be sent at once. If the start of a frame follows
// that is incomplete or invalid, it says so.
func (c *Conn) scan(b []byte) (n int, incomplete bool, invalid *Closing) {
	if c.out.left > 0 { // a frame of ours may be waiting for the end of this one
		return c.out.skip(len(b)), false, nil
	}
	for n < len(b) {
		h, size, invalid := c.out.begin(b[n:])
		if size == 0 {
			return n, true, invalid
		}
		if h.Opcode == OpClose {
			c.mu.Lock()
			defer c.mu.Unlock()
			if c.sendsNoMore {
				return n, false, nil
			}
			c.own, c.sendsNoMore = nil, true
			c.closingLocked(ParseClosing(controlPayload(h, b[n:n+size])).Code)
			return n + size, false, nil
		}
		n += size + c.out.skip(len(b)-n-size)
	}
	return n, false, nil
}

// send writes to the client. The caller holds the lock for writing.
func (c *Conn) send(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	_ = c.raw.SetWriteDeadline(time.Now().Add(patience)) // if the connection is closed, Write says so
	n, err := c.raw.Write(b)
	c.sent.Add(int64(n))
	if err != nil {
		if errors.Is(err, os.ErrDeadlineExceeded) {
			c.mu.Lock()
			c.violation = cmp.Or(c.violation, errStalled)
			c.mu.Unlock()
		}
		c.cut()
	}
	return err //nolint:wrapcheck // io.Writer
}

// sendOwn sends our frame, if there is one, and reports whether further frames may follow. The
// caller holds the lock for writing, between two frames.
func (c *Conn) sendOwn() (more bool) {
	c.mu.Lock()
	own, last := c.own, c.sendsNoMore
	c.own = nil
	c.mu.Unlock()
	return c.send(own) == nil && !last
}

// flush sends our frame, unless the guest is in the middle of one. It waits for a slow client.
func (c *Conn) flush() {
	c.writing.Lock()
	defer c.writing.Unlock()
	if c.opaque {
		c.endOpaque()
	} else if c.out.left == 0 {
		c.sendOwn()
	}
}

// lock is a mutex that may be held for long. Unlike a [sync.Mutex], it lets the clock of package
// testing/synctest advance meanwhile.
type lock chan struct{}

func (l lock) Lock()   { l <- struct{}{} }
func (l lock) Unlock() { <-l }
