package damage

import (
	"errors"
	"fmt"
)

// Error describes a file that is changed, cut, missing or stale.
type Error struct {
	Path  string
	Cause error
}

// Errorf returns an [*Error] whose cause is formatted as by [fmt.Errorf].
func Errorf(path, format string, args ...any) error {
	return &Error{Path: path, Cause: fmt.Errorf(format, args...)}
}

// Is reports whether err wraps an [*Error].
func Is(err error) bool {
	_, is := errors.AsType[*Error](err)
	return is
}

func (e *Error) Error() string { return fmt.Sprintf("%s is damaged (%v)", e.Path, e.Cause) }

func (e *Error) Unwrap() error { return e.Cause }
