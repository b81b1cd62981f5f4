package sqlite3

import "github.com/wasmatrix/wasmatrix/builder/gobuild/guest/sqlite"

// Error is a statement that SQLite has rejected.
type Error struct {
	code  ExtendedErrorCode
	cause error
}

// NewError is for package driver.
func NewError(code int, cause error) error { return &Error{ExtendedErrorCode(code), cause} }

func (e *Error) Error() string { return "sqlite3: " + sqlite.WithReason(int(e.code), e.cause) }

// Code returns the result code.
func (e *Error) Code() ErrorCode { return e.code.Code() }

// ExtendedCode returns the extended result code.
func (e *Error) ExtendedCode() ExtendedErrorCode { return e.code }

// Temporary reports whether the statement may succeed if it is repeated.
func (e *Error) Temporary() bool { return e.Code() == BUSY || e.Code() == INTERRUPT }

// Unwrap returns both codes, for errors.Is and errors.As, and the error of the node.
func (e *Error) Unwrap() []error { return []error{e.Code(), e.code, e.cause} }

// ErrorCode is a result code.
type ErrorCode uint8

func (c ErrorCode) Error() string { return ExtendedErrorCode(c).Error() }

// ExtendedErrorCode is an extended result code.
type ExtendedErrorCode uint16

func (c ExtendedErrorCode) Error() string { return "sqlite3: " + sqlite.Reason(int(c)) }

// Code returns the result code that c extends.
func (c ExtendedErrorCode) Code() ErrorCode { return ErrorCode(c) }
