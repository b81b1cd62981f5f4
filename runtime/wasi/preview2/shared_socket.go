package preview2

import (
	"context"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// TCPCapability is the capability that sockets use, as WASI has no name for it.
const TCPCapability = "tcp"

const tcpMethod = "wasi:sockets/tcp#[method]tcp-socket."

// tcpSocket is a socket of any version of WASI.
type tcpSocket struct {
	*sockets.Socket // nil before it connects

	family  int
	state   socketState
	options [len(socketOptions)]uint64
	users   int // the resource and its streams
	// In WASI 0.3, the guest has taken the streams.
	sends, receives bool
}

type socketState int

const (
	unconnected socketState = iota
	connecting
	connected
	unusable // connecting has failed
)

func (c call) socket() *tcpSocket { return c.Arg(0).Object().(*tcpSocket) }

// mayUseTCP reports whether the guest has a grant. If not, it sets the result.
func (c call) mayUseTCP() bool {
	if c.Session == nil || c.Session.CheckTCP(c.ctx, TCPCapability) != nil {
		c.socketFailed(errAccessDenied)
		return false
	}
	return true
}

func createSocket(c call) {
	if !c.mayUseTCP() {
		return
	}
	s := &tcpSocket{users: 1}
	s.family, _ = c.Arg(0).Case()
	for n, o := range socketOptions {
		s.options[n] = o.usual
	}
	c.Result().SetCase(ok).SetObject(s)
}

func (s *tcpSocket) startConnect(c call, address abi.Value) (err error) {
	family, to := readSocketAddress(address)
	switch at := to.Addr(); {
	case s.state != unconnected:
		return errInvalidState
	case family != s.family, to.Port() == 0, at.Is4In6(), at.IsUnspecified(), at.IsMulticast(), at == broadcast:
		return errInvalidArgument
	}
	s.state = connecting
	if s.Socket, err = c.Sockets.Connect(c.ctx, c.Session, TCPCapability, to.String(), c.notify); err != nil {
		s.state = unusable
	}
	return err
}

// ready reports whether finishConnect has a result.
func (s *tcpSocket) ready() bool { return s.state != connecting || s.Writable() }

func (s *tcpSocket) finishConnect() error {
	if s.state != connecting {
		return errNotInProgress
	}
	switch done, err := s.Connected(); {
	case err != nil:
		s.state = unusable
		return err
	case !done:
		return errWouldBlock
	}
	s.state = connected
	return nil
}

// use keeps the connection open until release is called.
func (s *tcpSocket) use() *tcpSocket {
	s.users++
	return s
}

func (s *tcpSocket) release() {
	if s.users--; s.users == 0 && s.Socket != nil {
		s.Close()
		s.Socket, s.state = nil, unusable // pollables may remain, but must not hold the buffers
	}
}

// Drop closes the socket once its streams are closed.
func (s *tcpSocket) Drop(context.Context) { s.release() }
