package world

import (
	"context"
	"errors"
	"io"
	"net/netip"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// tcpCapability is the capability that sockets use, as WASI has no name for it.
const tcpCapability = "tcp"

// The prefixes of a socket's methods in WASI 0.2 and 0.3.
const (
	tcpMethod2 = "wasi:sockets/tcp#[method]tcp-socket."
	tcpMethod3 = "wasi:sockets/types#[method]tcp-socket."
)

// Socket is a socket of any version of WASI.
type Socket struct {
	transport // nil before it connects

	process  *Process       // nil for other guests
	local    netip.AddrPort // invalid unless the socket has a port of the process
	pending  []*loopEnd     // connections of the guest to this listener
	waited   bool           // the listener has had no connection when the guest asked for one
	assigned bool           // the guest has not chosen its port
	toItself bool           // it connects to a loopback address

	family  int
	state   socketState
	options [len(socketOptions)]uint64
	users   int // the resource and its streams
	// The guest has taken the streams.
	sends, receives bool
}

// transport is a connection to a server, from a client, or within the guest. No method waits.
type transport interface {
	io.ReadWriter
	Connected() (bool, error)
	Addrs() (local, remote netip.AddrPort)
	Readable() bool
	// Room returns how many bytes Write would accept.
	Room() (int, error)
	// Sent reports whether the other end will get all bytes, whatever the guest does next.
	Sent() (bool, error)
	CloseRead()
	CloseWrite()
	Close()
}

type socketState int

const (
	unconnected socketState = iota
	connecting
	connected
	unusable // connecting has failed
	binding
	bound
	opening // it has begun to listen
	listening
)

var socketCreators = Functions{
	"wasi:sockets/tcp-create-socket#create-tcp-socket": createSocket,
	"wasi:sockets/types#[static]tcp-socket.create":     createSocket,
}

func (c Call) socket() *Socket { return c.Arg(0).Object().(*Socket) }

// mayUseTCP reports whether the guest has a grant.
func (c Call) mayUseTCP() bool {
	return c.Session != nil && c.Session.CheckTCP(c.Context, tcpCapability) == nil
}

// createSocket needs no grant, because the guest may only want to listen.
func createSocket(c Call) {
	switch {
	case c.IsRestricted(): // it could listen, or connect to the guest's own ports
		c.socketFailed(errAccessDenied)
		return
	case c.Process != nil && !c.Process.mayCreateSocket():
		c.socketFailed(errTooManySockets)
		return
	}
	s := newSocket(c.Process)
	s.family, _ = c.Arg(0).Case()
	for n, o := range socketOptions {
		s.options[n] = o.usual
	}
	c.Result().SetCase(abi.OK).SetObject(s)
}

// newSocket returns a socket of a process, or of another guest if p is nil.
func newSocket(p *Process) *Socket {
	if p != nil {
		p.countSockets(1)
	}
	return &Socket{process: p, users: 1}
}

// StartConnect begins to connect to an ip-socket-address.
func (s *Socket) StartConnect(c Call, address abi.Value) error {
	family, to := readSocketAddress(address)
	switch at := to.Addr(); {
	case s.state != unconnected && s.state != bound:
		return errInvalidState
	case family != s.family, to.Port() == 0, at.Is4In6(), at.IsUnspecified(), at.IsMulticast(), at == broadcast:
		return errInvalidArgument
	}
	s.state, s.toItself = connecting, s.process != nil && to.Addr().IsLoopback()
	if s.toItself {
		if l := s.process.listenerAt(to); l != nil {
			return s.failed(s.connectTo(l, to))
		}
	}
	if c.Session == nil {
		return s.failed(errAccessDenied)
	}
	made, err := c.Connect(to.String())
	if err == nil {
		s.transport = made
	}
	return s.failed(err)
}

// failed returns the guest's error for the result of connecting, which may be nil. Without a grant
// for the host's loopback address, that address is the guest's own, where nothing listens.
func (s *Socket) failed(err error) error {
	if err == nil {
		return nil
	}
	s.state = unusable
	if s.toItself && (errors.Is(err, errAccessDenied) || sockets.KindOf(err) == sockets.Denied) {
		return errRefused
	}
	return err
}

// Connect begins to connect to HOST:PORT, if the guest may.
func (c Call) Connect(address string) (*sockets.Socket, error) {
	if c.Session == nil {
		return nil, ErrNoGrants
	}
	return c.Sockets.Connect(c.Context, c.Session, tcpCapability, address, c.Notify) //nolint:wrapcheck // the guest gets it
}

// Ready reports whether FinishConnect or Accept has a result.
func (s *Socket) Ready() bool {
	if s.state == listening {
		return s.mayAccept()
	}
	if s.state != connecting {
		return true
	}
	done, err := s.Connected()
	return done || err != nil
}

// FinishConnect returns the result of StartConnect, or [ErrWouldBlock] if there is none yet.
func (s *Socket) FinishConnect() error {
	if s.state != connecting {
		return errNotInProgress
	}
	switch done, err := s.Connected(); {
	case err != nil:
		return s.failed(err)
	case !done:
		return ErrWouldBlock
	}
	s.state = connected
	return nil
}

// Input returns the stream that receives. Its Err is set if the socket isn't connected, or if the
// guest already has the stream.
func (s *Socket) Input() *Input {
	if s.state != connected || s.receives {
		return &Input{Err: errInvalidState}
	}
	s.receives = true
	return &Input{socket: s.use()}
}

// Output is like Input, but returns the stream that sends.
func (s *Socket) Output() *Output {
	if s.state != connected || s.sends {
		return &Output{Err: errInvalidState}
	}
	s.sends = true
	return &Output{socket: s.use()}
}

// Shutdown closes one or both directions of the connection.
func (s *Socket) Shutdown(receiving, sending bool) error {
	if s.state != connected {
		return errInvalidState
	}
	if receiving {
		s.CloseRead()
	}
	if sending {
		s.CloseWrite()
	}
	return nil
}

// use keeps the connection open until release is called.
func (s *Socket) use() *Socket {
	s.users++
	return s
}

func (s *Socket) release() {
	s.users--
	if s.users > 0 {
		return
	}
	if s.transport != nil {
		s.Close()
	}
	if s.process != nil {
		s.unbind()
		s.process.countSockets(-1)
	}
	s.transport, s.state = nil, unusable // pollables may remain, but must not hold the buffers
}

// Drop closes the socket once its streams are closed.
func (s *Socket) Drop(context.Context) { s.release() }
