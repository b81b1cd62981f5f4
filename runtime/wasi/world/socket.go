package world

import (
	"context"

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
	*sockets.Socket // nil before it connects

	family  int
	state   socketState
	options [len(socketOptions)]uint64
	users   int // the resource and its streams
	// The guest has taken the streams.
	sends, receives bool
}

type socketState int

const (
	unconnected socketState = iota
	connecting
	connected
	unusable // connecting has failed
)

var socketCreators = Functions{
	"wasi:sockets/tcp-create-socket#create-tcp-socket": createSocket,
	"wasi:sockets/types#[static]tcp-socket.create":     createSocket,
}

func (c Call) socket() *Socket { return c.Arg(0).Object().(*Socket) }

// mayUseTCP reports whether the guest has a grant. If not, it sets the result.
func (c Call) mayUseTCP() bool {
	if c.Session == nil || c.Session.CheckTCP(c.Context, tcpCapability) != nil {
		c.socketFailed(errAccessDenied)
		return false
	}
	return true
}

func createSocket(c Call) {
	if !c.mayUseTCP() {
		return
	}
	s := &Socket{users: 1}
	s.family, _ = c.Arg(0).Case()
	for n, o := range socketOptions {
		s.options[n] = o.usual
	}
	c.Result().SetCase(abi.OK).SetObject(s)
}

// StartConnect begins to connect to an ip-socket-address.
func (s *Socket) StartConnect(c Call, address abi.Value) (err error) {
	family, to := readSocketAddress(address)
	switch at := to.Addr(); {
	case s.state != unconnected:
		return errInvalidState
	case family != s.family, to.Port() == 0, at.Is4In6(), at.IsUnspecified(), at.IsMulticast(), at == broadcast:
		return errInvalidArgument
	}
	s.state = connecting
	if s.Socket, err = c.Connect(to.String()); err != nil {
		s.state = unusable
	}
	return err
}

// Connect begins to connect to HOST:PORT, if the guest may.
func (c Call) Connect(address string) (*sockets.Socket, error) {
	if c.Session == nil {
		return nil, errNoGrants
	}
	return c.Sockets.Connect(c.Context, c.Session, tcpCapability, address, c.Notify) //nolint:wrapcheck // the guest gets it
}

// Ready reports whether FinishConnect has a result.
func (s *Socket) Ready() bool { return s.state != connecting || s.Writable() }

// FinishConnect returns the result of StartConnect, or [ErrWouldBlock] if there is none yet.
func (s *Socket) FinishConnect() error {
	if s.state != connecting {
		return errNotInProgress
	}
	switch done, err := s.Connected(); {
	case err != nil:
		s.state = unusable
		return err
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
	if s.users--; s.users == 0 && s.Socket != nil {
		s.Close()
		s.Socket, s.state = nil, unusable // pollables may remain, but must not hold the buffers
	}
}

// Drop closes the socket once its streams are closed.
func (s *Socket) Drop(context.Context) { s.release() }
