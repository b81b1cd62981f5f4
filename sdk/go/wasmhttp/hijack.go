package wasmhttp

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
	"github.com/wasmatrix/wasmatrix/sdk/go/internal/stream"
)

var (
	errNoWebSocket = fmt.Errorf("wasmhttp: only the connection of a WebSocket's handshake can be hijacked: %w", http.ErrNotSupported)
	errBegun       = errors.New("wasmhttp: the response has begun, so the connection can't be hijacked")
	errNotAccepted = errors.New("wasmhttp: the connection has no frames before a response with status 101")
	errBadResponse = errors.New("wasmhttp: a hijacked connection must begin with an HTTP response")
)

// Hijack implements [http.Hijacker], for WebSockets. The handler sends status 101 with WriteHeader
// before, or writes the whole response to the connection.
func (w *response) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	switch {
	case w.hijacked != nil:
		return nil, nil, http.ErrHijacked
	case w.request.Header["Sec-Websocket-Key"] == nil:
		return nil, nil, errNoWebSocket
	case w.status != 0:
		return nil, nil, errBegun
	}
	client, _ := netip.ParseAddrPort(w.request.RemoteAddr) // the node has formatted it
	c := &hijacked{body: w.body, remote: net.TCPAddrFromAddrPort(client), closed: make(chan struct{})}
	if w.hijacked = c; w.switching {
		if err := c.respond(http.StatusSwitchingProtocols, w.list(false)); err != nil {
			return nil, nil, errors.Join(err, c.Close())
		}
	}
	return c, bufio.NewReadWriter(bufio.NewReader(c), bufio.NewWriter(c)), nil
}

// hijacked is the connection to the client. The node sends the response to the handshake, so what
// the handler writes first is parsed.
type hijacked struct {
	body   *body
	remote net.Addr
	closed chan struct{}

	mu              sync.Mutex   // guards the fields below
	head            []byte       // the response, until it is complete
	refused         bool         // the response has another status than 101, and its body follows
	conn            *stream.Conn // nil until the response has accepted the WebSocket
	readBy, writeBy time.Time    // the deadlines until then
}

// Read implements [net.Conn].
func (c *hijacked) Read(p []byte) (int, error) {
	c.mu.Lock()
	conn := c.conn
	c.mu.Unlock()
	if conn == nil {
		return 0, errNotAccepted
	}
	return conn.Read(p)
}

// Write implements [net.Conn].
func (c *hijacked) Write(p []byte) (int, error) {
	c.mu.Lock()
	rest, err := c.takeHead(p)
	conn := c.conn
	c.mu.Unlock()
	n := 0
	switch {
	case err != nil:
		return 0, err
	case len(rest) == 0:
	case conn == nil:
		n, err = c.body.Write(rest)
	default:
		n, err = conn.Write(rest)
	}
	return len(p) - len(rest) + n, err
}

// takeHead collects the head of the response, and sends it when it is complete. It returns the
// bytes of p that follow the head.
func (c *hijacked) takeHead(p []byte) (rest []byte, err error) {
	if c.conn != nil || c.refused {
		return p, nil
	}
	c.head = append(c.head, p...)
	head, rest, complete := bytes.Cut(c.head, []byte("\r\n\r\n"))
	if !complete {
		return nil, nil
	}
	c.head = nil
	lines := strings.Split(string(head), "\r\n")
	_, text, _ := strings.Cut(lines[0], " ")
	text, _, _ = strings.Cut(text, " ")
	status, err := strconv.Atoi(text)
	if err != nil {
		return nil, errBadResponse
	}
	var fields []byte
	for _, line := range lines[1:] {
		name, value, _ := strings.Cut(line, ":")
		fields = abi.AppendItem(abi.AppendItem(fields, name), strings.TrimSpace(value))
	}
	return rest, c.respond(status, fields)
}

// respond begins the response. With status 101, it opens the connection.
func (c *hijacked) respond(status int, fields []byte) error {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	at, size := abi.Data(fields)
	descriptor, err := abi.Called(abi.ResponseBegin(int32(status), at, size))
	if status != http.StatusSwitchingProtocols {
		c.refused = err == nil
		return err
	}
	if err != nil {
		return err
	}
	bell, err := stream.Open(int32(abi.ResultNumber()), "messages")
	if err != nil {
		return err
	}
	abi.Arrival = (&arrivals{bell: bell}).next
	if c.conn, err = stream.Open(descriptor, "websocket"); err != nil {
		return err
	}
	c.conn.Local, c.conn.Remote = c.LocalAddr(), c.remote
	return errors.Join(c.conn.SetReadDeadline(c.readBy), c.conn.SetWriteDeadline(c.writeBy))
}

// Close implements [net.Conn].
func (c *hijacked) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-c.closed:
		return net.ErrClosed
	default:
		close(c.closed)
	}
	if c.conn == nil {
		return nil
	}
	return c.conn.Close()
}

// wait returns when the connection is closed. Handlers may leave that to other goroutines.
func (c *hijacked) wait() {
	alive := time.NewTicker(time.Hour) // without a timer, Go would report a deadlock if nobody closes it
	defer alive.Stop()
	for {
		select {
		case <-c.closed:
			runtime.Gosched() // for the goroutines that have waited for that
			return
		case <-alive.C:
		}
	}
}

// LocalAddr implements [net.Conn]. Guests don't know the address of their node.
func (c *hijacked) LocalAddr() net.Addr { return &net.TCPAddr{} }

// RemoteAddr implements [net.Conn].
func (c *hijacked) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements [net.Conn].
func (c *hijacked) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements [net.Conn].
func (c *hijacked) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.readBy = t; c.conn == nil {
		return nil
	}
	return c.conn.SetReadDeadline(t)
}

// SetWriteDeadline implements [net.Conn].
func (c *hijacked) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.writeBy = t; c.conn == nil {
		return nil
	}
	return c.conn.SetWriteDeadline(t)
}

// arrivals wakes the goroutines that wait for messages. abi.Calling guards it.
type arrivals struct {
	bell      *stream.Conn // has a byte to read when a message may have arrived
	listening bool
	rung      chan struct{} // nil while nobody waits
}

// next implements [abi.Arrival].
func (a *arrivals) next() <-chan struct{} {
	if !a.listening {
		a.listening = true
		go a.listen() // it ends with the guest
	}
	if a.rung == nil {
		a.rung = make(chan struct{})
	}
	return a.rung
}

func (a *arrivals) listen() {
	one := make([]byte, 1)
	for err := error(nil); err == nil; {
		_, err = a.bell.Read(one)
		abi.Calling.Lock()
		if err != nil { // the guest has closed the descriptor, so the host must do the waiting
			abi.Arrival = nil
		}
		if a.rung != nil {
			close(a.rung)
			a.rung = nil
		}
		abi.Calling.Unlock()
	}
}
