package network

import (
	"context"
	"errors"
)

// Trial asks a pool's own dialer whether it allows a connection, without opening one. The node
// then makes the request, so the program needs no permission for TCP.
type Trial struct {
	// Address is where the dialer would connect. It is empty if it hasn't come that far.
	Address string
	// Refusal is the error of a Control function, or says what a pool lacks.
	Refusal error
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

// ErrTrial ends a dialer that has not refused.
var ErrTrial = errors.New("this connection is only a trial")

// RawConn is what Control functions get. The socket is the node's, so they can't set its options.
type RawConn struct{}

// Control implements [syscall.RawConn].
func (RawConn) Control(func(uintptr)) error { return nil }

// Read implements [syscall.RawConn].
func (RawConn) Read(func(uintptr) bool) error { return errors.ErrUnsupported }

// Write implements [syscall.RawConn].
func (RawConn) Write(func(uintptr) bool) error { return errors.ErrUnsupported }
