package network

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
)

// Trial asks a program's own dialer whether it allows a connection, without opening one. The node
// then makes the request, so the program needs no permission for TCP.
type Trial struct {
	// Refusal is the error of a Control function in a pool.
	Refusal error

	to atomic.Pointer[net.TCPAddr] // a dialer may try two addresses at once
}

type trialKey struct{}

// WithTrial returns the context for a trial.
func WithTrial(ctx context.Context, t *Trial) context.Context {
	return context.WithValue(ctx, trialKey{}, t)
}

// TrialOf returns the trial of a context, or nil.
func TrialOf(ctx context.Context) *Trial {
	t, _ := ctx.Value(trialKey{}).(*Trial)
	return t
}

// Pretend returns a connection that has only an address.
func (t *Trial) Pretend(to *net.TCPAddr) net.Conn {
	t.to.Store(to)
	near, _ := net.Pipe()
	return pretended{near, t, to}
}

// To returns where the dialer wanted to connect. It returns nil if it needs a real connection.
func (t *Trial) To() *net.TCPAddr { return t.to.Load() }

// ErrTrial ends a dialer that uses its connection, as those for proxies do.
var ErrTrial = errors.New("this connection is only a trial")

type pretended struct {
	net.Conn

	trial *Trial
	to    *net.TCPAddr
}

func (p pretended) RemoteAddr() net.Addr       { return p.to }
func (p pretended) LocalAddr() net.Addr        { return &net.TCPAddr{} }
func (p pretended) Read(b []byte) (int, error) { return p.Write(b) }

func (p pretended) Write([]byte) (int, error) {
	p.trial.to.Store(nil)
	return 0, ErrTrial
}

// RawConn is what Control functions get. The socket is the node's, so they can't set its options.
type RawConn struct{}

// Control implements [syscall.RawConn].
func (RawConn) Control(func(uintptr)) error { return nil }

// Read implements [syscall.RawConn].
func (RawConn) Read(func(uintptr) bool) error { return errors.ErrUnsupported }

// Write implements [syscall.RawConn].
func (RawConn) Write(func(uintptr) bool) error { return errors.ErrUnsupported }
