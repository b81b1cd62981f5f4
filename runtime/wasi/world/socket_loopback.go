package world

import (
	"io"
	"net/netip"

	"github.com/wasmatrix/wasmatrix/runtime/live"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// connectTo connects to a listener of the same guest, as Python does for its event loop. Nothing
// leaves the guest, so that needs neither a grant nor the gate.
func (s *Socket) connectTo(l *Socket, to netip.AddrPort) error {
	p := s.process
	if !p.mayCreateSocket() {
		return errTooManySockets
	}
	if !s.local.IsValid() {
		if err := s.bind(netip.AddrPortFrom(to.Addr(), 0)); err != nil {
			return err
		}
	}
	near, far := &loopEnd{process: p, local: s.local}, &loopEnd{process: p, local: to}
	if s.local.Addr().IsUnspecified() {
		near.local = netip.AddrPortFrom(to.Addr(), s.local.Port())
	}
	near.peer, far.peer, s.transport = far, near, near
	l.pending = append(l.pending, far)
	p.countSockets(1)
	return nil
}

// loopEnd is the transport for one end of a connection within a guest.
type loopEnd struct {
	process    *Process
	peer       *loopEnd
	local      netip.AddrPort
	in         []byte // its capacity counts against the guest's memory
	read       int    // bytes of in
	deaf, shut bool
}

func (e *loopEnd) Readable() bool { return len(e.in) > 0 || e.deaf || e.peer.shut }

func (e *loopEnd) Read(b []byte) (int, error) {
	if len(e.in) == 0 && e.Readable() {
		return 0, io.EOF
	}
	n := copy(b, e.in[e.read:])
	e.read += n
	if e.read == len(e.in) {
		e.replace(nil)
	}
	return n, nil
}

// replace sets the bytes that the guest has not read.
func (e *loopEnd) replace(in []byte) {
	change := cap(in) - cap(e.in)
	e.in, e.read = in, 0
	e.process.guest.HoldBuffer(change)
}

func (e *loopEnd) Room() (int, error) {
	most := sockets.BufferSize
	if e.process.IsShort() {
		most = live.SmallWindow
	}
	return e.roomBelow(most)
}

func (e *loopEnd) roomBelow(most int) (int, error) {
	if e.shut || e.peer.deaf {
		return 0, errBroken
	}
	return max(0, most-len(e.peer.in)+e.peer.read), nil
}

// Write takes what Room has promised, even if the memory has become short since.
func (e *loopEnd) Write(b []byte) (int, error) {
	n, err := e.roomBelow(sockets.BufferSize)
	n = min(n, len(b))
	if to := e.peer; n > 0 {
		unread := to.in[:copy(to.in, to.in[to.read:])]
		to.replace(append(unread, b[:n]...))
	}
	return n, err
}

func (e *loopEnd) Addrs() (local, remote netip.AddrPort) { return e.local, e.peer.local }

func (*loopEnd) Connected() (bool, error) { return true, nil }

func (*loopEnd) Sent() (bool, error) { return true, nil }

func (e *loopEnd) CloseRead() {
	e.deaf = true
	e.replace(nil)
}

func (e *loopEnd) CloseWrite() { e.shut = true }

func (e *loopEnd) Close() {
	e.CloseWrite()
	e.CloseRead()
}
