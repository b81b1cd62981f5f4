package objects

import (
	"errors"
	"fmt"
	"io"

	"github.com/wasmatrix/wasmatrix/fact"
)

const (
	// MaxValue limits the value of a message in bytes. Binary data of 32 MiB fits, as at Cloudflare.
	MaxValue = 44 << 20
	// MaxName is the length in bytes up to which an object learns its name.
	MaxName = 1024
)

// Message is the content of a call or a reply. Its receiver must end the stream and the socket.
type Message struct {
	Value  string
	Stream io.ReadCloser // may be nil
	Socket Socket        // may be nil; only replies have one
}

// Discard ends the stream and the socket of a message that nobody takes.
func (m Message) Discard() {
	if m.Stream != nil {
		_ = m.Stream.Close() // nobody wants its content
	}
	if m.Socket != nil {
		Abandon(m.Socket)
	}
}

// Call is a call of an object or an entrypoint.
type Call struct {
	fact.Call
	fact.Cause
	Message

	// Database is that of the object, or "" for an entrypoint.
	Database string
	Name     *string // of the object; nil if the caller doesn't know it
	// Delivered is called once no later call can overtake this one, perhaps several times.
	Delivered func()
}

// Failure says what a caller may do about an [Error].
type Failure string

// The failures. Scripts know their texts.
const (
	Reset      Failure = "reset"      // the object has failed or aborted
	Retryable  Failure = "retryable"  // it has moved, or has new code; the call may have run
	Overloaded Failure = "overloaded" // the call has not run
	elsewhere  Failure = "elsewhere"  // it has not run, and is tried again
)

// Error says why a call has no reply.
type Error struct {
	Failure Failure
	Message string
}

func (e *Error) Error() string { return e.Message }

// Errorf returns an error with a failure.
func Errorf(f Failure, format string, args ...any) *Error {
	return &Error{f, fmt.Sprintf(format, args...)}
}

var (
	errMoved    = Errorf(Retryable, "the Durable Object was reset, because its node no longer leads the databases")
	errNewCode  = Errorf(Retryable, "the Durable Object was reset, because its instance was replaced or stopped")
	errOutdated = Errorf(Retryable, "the Durable Object was reset, because its database was replaced or changed from outside")
)

// failureOf returns "" for other errors than an [*Error].
func failureOf(err error) Failure {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Failure
	}
	return ""
}
