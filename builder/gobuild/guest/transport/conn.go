package transport

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/network"
	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
)

// maxIdle limits the idle connections of all transports. Many programs make a transport for each
// request and never close it, which would use up the process's handles.
const maxIdle = 128

var (
	idling sync.Mutex // guards idle, and the fields waits and ended of all connections
	idle   []*conn    // the oldest first

	errMisused = errors.New("this connection carries only the requests of its transport")
)

// conn is the transport's end of a connection. Its method serve plays the server at the other end.
type conn struct {
	net.Conn

	far           net.Conn
	server        url.URL
	local, remote *net.TCPAddr
	life          context.Context //nolint:containedctx // of the calls for this connection
	cancel        context.CancelFunc
	http2         bool // between the node and the server
	closing       sync.Once

	// These two are nil for a shared connection.
	number []string
	atNode io.ReadCloser // ends with the node's connection

	dialed, misused atomic.Bool
	failure         atomic.Pointer[error]
	waits, ended    bool // for a request; at the node
}

func newConn(server url.URL, remote *net.TCPAddr) *conn {
	c := &conn{server: server, local: &net.TCPAddr{}, remote: remote, waits: true}
	c.Conn, c.far = net.Pipe()
	c.life, c.cancel = context.WithCancel(context.Background())
	return c
}

// serve passes requests to the node until the connection ends.
func (c *conn) serve() {
	defer c.far.Close()
	// The first request should get the node's reason if the server closes at once. But a transport
	// may also keep a new connection for later.
	watch := sync.OnceFunc(func() { go c.watch() })
	defer time.AfterFunc(time.Second, watch).Stop()
	from, to := bufio.NewReader(c.far), bufio.NewWriter(c.far)
	for {
		_, err := from.Peek(1)
		if c.setIdle(false); err != nil {
			return
		}
		if err := c.exchange(from, to); err != nil {
			if err = network.Cause("read", err); errors.As(err, new(*wasmatrix.Error)) {
				err = nodeError{err}
			} else if errors.Is(err, syscall.ECONNREFUSED) { // a shared connection is dialed with its request
				err = &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
			}
			c.failure.Store(&err)
			return
		}
		watch()
		c.setIdle(true)
	}
}

// watch tells the transport when the server has closed an idle connection.
func (c *conn) watch() {
	if c.atNode == nil {
		return
	}
	_, _ = c.atNode.Read(make([]byte, 1)) // it has no bytes
	idling.Lock()
	defer idling.Unlock()
	if c.ended = true; c.waits {
		c.hangUp()
	}
}

func (c *conn) setIdle(waits bool) {
	idling.Lock()
	defer idling.Unlock()
	switch c.waits = waits; {
	case !waits:
		idle = slices.DeleteFunc(idle, func(other *conn) bool { return other == c })
	case c.ended:
		c.hangUp()
	default:
		if idle = append(idle, c); len(idle) > maxIdle {
			idle[0].hangUp()
			idle = slices.Delete(idle, 0, 1)
		}
	}
}

func (c *conn) hangUp() { _ = c.far.Close() } // never fails

// Read implements [net.Conn].
func (c *conn) Read(b []byte) (int, error) { return c.use(c.Conn.Read, b) }

// Write implements [net.Conn].
func (c *conn) Write(b []byte) (int, error) { return c.use(c.Conn.Write, b) }

func (c *conn) use(transfer func([]byte) (int, error), b []byte) (int, error) {
	if !c.dialed.Load() {
		c.misused.Store(true)
		return 0, errMisused
	}
	n, err := transfer(b)
	if failure := c.failure.Load(); err != nil && failure != nil {
		err = *failure
	}
	return n, err
}

// LocalAddr implements [net.Conn]. The pointer identifies a connection that a dialer has wrapped.
func (c *conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements [net.Conn].
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// CloseWrite is there for [net.TCPConn].
func (c *conn) CloseWrite() error { return errMisused }

// Close implements [net.Conn].
func (c *conn) Close() (err error) {
	c.closing.Do(func() {
		c.cancel()
		err = cmp.Or(c.Conn.Close(), cmp.Or[io.Closer](c.atNode, http.NoBody).Close())
	})
	return err
}

// nodeError is a failure other than a broken connection.
type nodeError struct{ error }

func (e nodeError) Unwrap() error { return e.error }
func (e nodeError) Timeout() bool { return errors.Is(e.error, wasmatrix.ErrTimeout) }

// WasmatrixUnsent tells the transport whether it may send the request again.
func (e nodeError) WasmatrixUnsent() bool { return errors.Is(e.error, wasmatrix.ErrConflict) }
