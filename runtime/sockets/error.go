package sockets

import (
	"errors"
	"io"
	"net"
	"syscall"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Kind is a kind of failure. Its text is the case of error-code in wasi:sockets.
type Kind string

// The kinds of failures.
const (
	Unknown      Kind = "unknown"
	Denied       Kind = "access-denied"
	Invalid      Kind = "invalid-argument"
	TooMany      Kind = "out-of-memory"
	TimedOut     Kind = "timeout"
	Unresolvable Kind = "name-unresolvable"
	Unreachable  Kind = "remote-unreachable"
	Refused      Kind = "connection-refused"
	Reset        Kind = "connection-reset"
	Aborted      Kind = "connection-aborted"
	Broken       Kind = "connection-broken"
)

// Error is the failure of a connection or lookup. All errors of this package have this type, except
// for [io.EOF].
type Error struct {
	Kind Kind
	Err  error
}

func (e *Error) Error() string { return e.Err.Error() }

func (e *Error) Unwrap() error { return e.Err }

// ErrShutDown is returned for writes after [Socket.CloseWrite].
var ErrShutDown = &Error{Broken, errors.New("the guest has closed the connection for writing")}

var (
	byCause = map[error]Kind{
		syscall.ECONNREFUSED: Refused, syscall.ECONNRESET: Reset, syscall.EPIPE: Broken, syscall.ETIMEDOUT: TimedOut,
		net.ErrClosed: Aborted,
	}
	byStatus = map[capability.Status]Kind{
		capability.UnknownGrant: Denied, capability.PermissionDenied: Denied, capability.InvalidRequest: Invalid,
		capability.Exhausted: TooMany, capability.Timeout: TimedOut, capability.NotFound: Unresolvable,
		capability.Unavailable: Unreachable,
	}
)

// classify adds the kind to an error. nil and [io.EOF] stay as they are.
func classify(err error) error {
	if err == nil || errors.Is(err, io.EOF) {
		return err
	}
	for cause, kind := range byCause {
		if errors.Is(err, cause) {
			return &Error{kind, err}
		}
	}
	if kind, ok := byStatus[capability.FromError(err).Status]; ok {
		return &Error{kind, err}
	}
	return &Error{Unknown, err}
}

// KindOf returns the kind of a failure of any connection or lookup.
func KindOf(err error) Kind {
	if e, ok := errors.AsType[*Error](classify(err)); ok {
		return e.Kind
	}
	return Unknown
}
