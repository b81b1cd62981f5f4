package jsnet

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"

	"github.com/coder/websocket"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Functions are those that the TypeScript of this directory declares.
var Functions = native.Functions{
	"netConnect": connect, "netOpen": withConn(open), "netRead": withConn(read), "netWrite": withConn(write),
	"netShutdown": withConn(shutdown), "netClose": closeConn, "netStartTLS": withConn(startTLS),
	"netLookup": lookup, "netRecords": records, "netFamily": family, "netReach": reach, "netLimitsCiphers": limitsCiphers,
	"netUpgrade": withConn(upgrade), "netSend": withConn(sendMessage), "netReceive": withConn(receiveMessage),
	"netGoodbye": withConn(sayGoodbye), "netRoots": hostRoots, "netAddress": describeAddress,
}

const (
	// maxOpen limits the connections of a run, as for other guests.
	maxOpen = 256
	// readBytes is the most that one read returns.
	readBytes = 32 << 10
	// writeBytes is the most that passes the gate of a process at once.
	writeBytes = 64 << 10
	// connBytes is what a connection counts against the guest's memory, with the buffers of TLS.
	connBytes = 3 * readBytes
)

// conn is a connection to a server.
type conn struct {
	link *capability.Link
	// Operations hold these while they wait. They end with the link.
	reading, writing sync.Mutex
	buffer           []byte // guarded by reading

	mu     sync.Mutex      // guards the fields below
	stream net.Conn        // nil until it is open
	socket *websocket.Conn // nil unless it was upgraded
}

// conns are the connections of a run.
type conns struct{ native.Handles[*conn] }

// Close ends all connections.
func (all *conns) Close() {
	for _, c := range all.All {
		c.close()
	}
}

// OpenConns returns how many connections a run has.
func OpenConns(r *native.Run) int { return len(native.State[conns](r).All) }

// connect checks the permission for HOST:PORT, and returns the number of a connection.
func connect(c *native.Call) (any, error) {
	address, all := c.Text(0), native.State[conns](c.Run)
	if err := c.InHandler("open a connection"); err != nil {
		return nil, err
	}
	if len(all.All) >= maxOpen {
		return nil, native.Coded("EMFILE", "%d connections are open, which is the limit: close some", maxOpen)
	}
	session, err := c.GrantedLater()
	var link *capability.Link
	if err == nil {
		link, err = session.Link(c.Ctx, capability.TypeTCP, address)
	}
	if err != nil {
		return nil, refused(address, err)
	}
	if err := c.Hold(connBytes); err != nil {
		link.Close()
		return nil, err
	}
	return all.Add(&conn{link: link}), nil
}

// withConn adapts a function whose first argument is a connection, and whose result is a promise.
func withConn(f func(*native.Call, *conn) native.Later) native.Function {
	return func(c *native.Call) (any, error) {
		found, err := native.State[conns](c.Run).Get(c.Int(0))
		if err != nil {
			return nil, err
		}
		operation := f(c, found)
		return native.Later(func(ctx context.Context) (any, error) {
			defer context.AfterFunc(ctx, found.link.Close)()
			result, err := operation(ctx)
			if why := found.link.Err(); err != nil && why != nil { // such as a revoked permission
				err = why
			}
			return result, coded(err)
		}), nil
	}
}

var errState = native.Coded("EINVAL", "the connection is not ready for this call")

func (c *conn) current() (net.Conn, *websocket.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stream, c.socket
}

func (c *conn) set(stream net.Conn, socket *websocket.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stream, c.socket = stream, socket
}

// using returns an operation that holds a lock, and needs the stream.
func (c *conn) using(lock *sync.Mutex, do func(context.Context, net.Conn) (any, error)) native.Later {
	return func(ctx context.Context) (any, error) {
		lock.Lock()
		defer lock.Unlock()
		stream, socket := c.current()
		if stream == nil || socket != nil {
			return nil, errState
		}
		return do(ctx, stream)
	}
}

// open connects, and returns the local and the remote address.
func open(_ *native.Call, c *conn) native.Later {
	return func(context.Context) (any, error) {
		c.writing.Lock()
		defer c.writing.Unlock()
		if stream, _ := c.current(); stream != nil {
			return nil, errState
		}
		stream, err := c.link.Dial()
		if err != nil {
			return nil, err
		}
		c.set(gatedStream{stream, c.link}, nil)
		return []string{stream.LocalAddr().String(), stream.RemoteAddr().String()}, nil
	}
}

// gatedStream interrupts long and queued writes while their process is suspended.
type gatedStream struct {
	*net.TCPConn

	link *capability.Link
}

// Read implements [io.Reader].
func (s gatedStream) Read(b []byte) (int, error) {
	defer s.link.Replied()
	return s.TCPConn.Read(b) //nolint:wrapcheck // io.Reader
}

// Write implements [io.Writer].
func (s gatedStream) Write(b []byte) (written int, _ error) {
	for piece := range slices.Chunk(b, writeBytes) {
		if err := s.link.Pass(len(piece)); err != nil {
			return written, err
		}
		n, err := s.TCPConn.Write(piece)
		written += n
		if err != nil {
			return written, err //nolint:wrapcheck // io.Writer
		}
	}
	return written, nil
}

// read returns bytes, or null at the end. They are empty if [startTLS] has interrupted the read.
func read(_ *native.Call, c *conn) native.Later {
	before, _ := c.current()
	return c.using(&c.reading, func(_ context.Context, stream net.Conn) (any, error) {
		if stream != before {
			return []byte{}, nil
		}
		if c.buffer == nil {
			c.buffer = make([]byte, readBytes)
		}
		n, err := stream.Read(c.buffer)
		switch {
		case n > 0, errors.Is(err, os.ErrDeadlineExceeded):
			return slices.Clone(c.buffer[:n]), nil
		case errors.Is(err, io.EOF):
			return native.Null{}, nil
		}
		return nil, err
	})
}

func write(call *native.Call, c *conn) native.Later {
	data := slices.Concat(call.Chunks(1)...)
	return c.using(&c.writing, func(_ context.Context, stream net.Conn) (any, error) { return stream.Write(data) })
}

func shutdown(_ *native.Call, c *conn) native.Later {
	return c.using(&c.writing, func(_ context.Context, stream net.Conn) (any, error) {
		_ = stream.(interface{ CloseWrite() error }).CloseWrite() // if the connection is broken, reading reports that
		return nil, nil
	})
}

// closeConn ignores unknown numbers, as a script may close a connection of an earlier run.
func closeConn(c *native.Call) (any, error) {
	all := native.State[conns](c.Run).All
	found := all[c.Int(0)]
	if found == nil {
		return nil, nil
	}
	delete(all, c.Int(0))
	found.close()
	return nil, c.Hold(-connBytes)
}

func (c *conn) close() {
	c.link.Close()
	if _, socket := c.current(); socket != nil {
		_ = socket.CloseNow() // it only releases buffers, as the link has ended
	}
}
