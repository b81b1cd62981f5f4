package abi

import (
	"fmt"
	"sync"
	"unsafe"
)

// Status is the kind of a failure. docs/reference/guest-abi.md lists the numbers.
type Status int32

// Error is a failed call.
type Error struct {
	Status  Status
	Message string
}

// Errors for comparison with errors.Is.
var (
	ErrInvalidRequest   = &Error{-1, "invalid arguments"}
	ErrUnknownGrant     = &Error{-2, "this instance has no grant of this capability"}
	ErrPermissionDenied = &Error{-3, "the grant doesn't allow this"}
	ErrUnavailable      = &Error{-4, "the provider is not available"}
	ErrTimeout          = &Error{-5, "no answer in time"} // a write may have been carried out
	ErrNotFound         = &Error{-6, "the key doesn't exist"}
	ErrConflict         = &Error{-7, "the key is at another revision"}
	ErrExhausted        = &Error{-8, "a limit was exceeded"}
	ErrInternal         = &Error{-9, "a fault of the provider or its node"}
)

func (e *Error) Error() string { return e.Message }

// Is reports whether target is an [*Error] with the same status.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error) // errors.Is unwraps
	return ok && t.Status == e.Status
}

// Timeout reports whether the call timed out. It is part of [net.Error].
func (e *Error) Timeout() bool { return e.Status == ErrTimeout.Status }

// Calling must be locked from a call until its result was read. Otherwise, another goroutine could
// make a call that replaces the result.
var Calling sync.Mutex

// Arrival returns a channel that is closed when another message may have arrived. It is nil unless
// the guest is a process or has a WebSocket. Calling guards it, and must be held during its calls.
var Arrival func() <-chan struct{}

// These values of a process's calls are no errors.
const (
	Pending = -100
	Asking  = -101
)

// These two are nil unless the guest is a process, so that other guests don't import their calls.
var (
	// Await returns the value of the pending call, which is the last one. It unlocks Calling
	// meanwhile. cancel interrupts the call, and answer runs the functions of a statement. Both may
	// be nil.
	Await func(cancel <-chan struct{}, answer func([]byte) []byte) int32
	// SQLFunctions declares the functions of a connection.
	SQLFunctions func(connection uint32, declared string) int32
)

// Finished returns the value of a call, after [Await] if it is pending.
func Finished(value int32, cancel <-chan struct{}, answer func([]byte) []byte) int32 {
	if value == Pending {
		return Await(cancel, answer)
	}
	return value
}

// Called waits for the value of a call, and converts it to an error if it is negative.
func Called(value int32) (int32, error) {
	if value = Finished(value, nil, nil); value >= 0 {
		return value, nil
	}
	message := string(Result())
	if message == "" {
		message = fmt.Sprintf("status %d", value)
	}
	return 0, &Error{Status: Status(value), Message: message}
}

// Result returns the result of the last call.
func Result() []byte { return ResultUpTo(ResultLen()) }

// ResultUpTo returns the first bytes of the result of the last call.
func ResultUpTo(size int32) []byte {
	b := make([]byte, size)
	n := ResultRead(unsafe.Pointer(unsafe.SliceData(b)), 0, uint32(len(b))) //nolint:gosec // imports take addresses
	return b[:max(0, n)]
}

// Data returns a slice as a pointer and a length.
func Data(b []byte) (unsafe.Pointer, uint32) {
	return unsafe.Pointer(unsafe.SliceData(b)), uint32(len(b)) //nolint:gosec // imports take addresses
}
