package wasmsql

import (
	"context"
	"errors"
	"fmt"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// Error is a failed statement. Compare it with wasmatrix.ErrConflict and the others by errors.Is:
//
//   - ErrInvalidRequest: the database has rejected the statement, and Code says why.
//   - ErrConflict: another transaction was in the way. Try the whole transaction again.
//   - ErrUnavailable: nothing was committed. Try it again, too.
//   - ErrTimeout: the changes may have been committed.
type Error struct {
	Status  abi.Status
	Message string
	// Code is SQLite's extended result code in decimal, PostgreSQL's SQLSTATE or MySQL's error
	// number. It is empty unless the error comes from the database.
	Code string

	late     bool // the deadline of the statement's context has passed
	canceled bool
}

func (e *Error) Error() string { return e.Message }

// Unwrap returns the error as a *wasmatrix.Error, and [context.DeadlineExceeded] if that has ended
// the statement.
func (e *Error) Unwrap() []error {
	causes := []error{&abi.Error{Status: e.Status, Message: e.Message}}
	if e.late {
		causes = append(causes, context.DeadlineExceeded)
	}
	if e.canceled {
		causes = append(causes, context.Canceled)
	}
	return causes
}

// errorf returns an error that the driver has found itself.
func errorf(like *abi.Error, format string, args ...any) *Error {
	return &Error{Status: like.Status, Message: fmt.Sprintf(format, args...)}
}

// explained returns an error of the driver's own statement, with what that was for.
func explained(err error, purpose string) error {
	if e, ok := errors.AsType[*Error](err); ok {
		return &Error{Status: e.Status, Message: purpose + ": " + e.Message, Code: e.Code, late: e.late}
	}
	return err
}

// failure returns the error of the call that has just returned a status. The caller holds
// abi.Calling.
func failure(status int32) *Error {
	return &Error{Status: abi.Status(status), Message: string(abi.Result())}
}
