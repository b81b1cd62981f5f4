package capability

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// Status is the outcome of a call as the guest gets it. The numbers are part of the guest ABI
// (docs/reference/guest-abi.md) and never change.
type Status int32

// The statuses.
const (
	OK               Status = 0
	InvalidRequest   Status = -1  // invalid arguments
	UnknownGrant     Status = -2  // the instance has no grant of this capability, or the provider doesn't exist
	PermissionDenied Status = -3  // the grant doesn't allow this
	Unavailable      Status = -4  // the provider is stopped or its backend is unreachable
	Timeout          Status = -5  // no answer in time; a write may have been carried out
	NotFound         Status = -6  // the key doesn't exist
	Conflict         Status = -7  // the key is at another revision
	Exhausted        Status = -8  // a limit was exceeded
	Internal         Status = -9  // a fault of the provider or its node
	Interrupted      Status = -10 // the instance is being stopped
)

// names has the text of each status. Where an API error code has the same meaning, it is that code.
var names = map[Status]string{
	OK: "OK", InvalidRequest: "INVALID_REQUEST", UnknownGrant: "CAPABILITY_NOT_FOUND", PermissionDenied: "PERMISSION_DENIED",
	Unavailable: "PROVIDER_UNAVAILABLE", Timeout: "TIMEOUT", NotFound: "NOT_FOUND", Conflict: "CONFLICT",
	Exhausted: "RESOURCE_EXHAUSTED", Internal: "INTERNAL_ERROR", Interrupted: "INTERRUPTED",
}

// String returns the text of the status, such as NOT_FOUND.
func (s Status) String() string {
	if name, ok := names[s]; ok {
		return name
	}
	return fmt.Sprintf("STATUS_%d", int32(s))
}

// StatusOf returns the status with this text, or false if there is none.
func StatusOf(name string) (Status, bool) {
	for s, n := range names {
		if n == name {
			return s, true
		}
	}
	return Internal, false
}

// Error is a failed call.
type Error struct {
	Status  Status
	Message string // for the guest's author and the cluster's operators
	Reason  Reason // of a failed HTTP request, if known
	// Code is the database's code for a rejected statement: SQLite's extended result code,
	// PostgreSQL's SQLSTATE or MySQL's error number.
	Code  string
	cause error
}

func (e *Error) Error() string { return e.Message }

func (e *Error) Unwrap() error { return e.cause }

// Errorf returns an error with this status. It wraps the operand of %w.
func Errorf(s Status, format string, args ...any) *Error {
	err := fmt.Errorf(format, args...)
	return &Error{Status: s, Message: err.Error(), cause: errors.Unwrap(err)}
}

// Because sets the reason and returns the error.
func (e *Error) Because(r Reason) *Error {
	e.Reason = r
	return e
}

// FromError converts err to an [*Error]. It returns the one that err wraps, if any. The end of a
// context becomes Timeout or Interrupted, and everything else Internal. nil stays nil.
func FromError(err error) *Error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return &Error{Status: Timeout, Message: "no answer in time: " + err.Error(), cause: err}
	case errors.Is(err, context.Canceled):
		return &Error{Status: Interrupted, Message: "canceled: " + err.Error(), cause: err}
	}
	return &Error{Status: Internal, Message: err.Error(), cause: err}
}

// clip shortens text of a guest for use in an error message.
func clip(s string) string { return clipTo(s, 64) }

func clipTo(s string, most int) string {
	if len(s) > most {
		return strings.ToValidUTF8(s[:most], "") + "…"
	}
	return s
}
