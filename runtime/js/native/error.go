package native

import "fmt"

// Error is an error with a class of JavaScript. Scripts get all other errors as an Error. Those of
// capabilities have the property code, such as "NOT_FOUND".
type Error struct {
	// Name is TypeError, RangeError, SyntaxError or Error. Any other name is that of a
	// DOMException.
	Name    string
	Message string
	Code    string // such as ENOENT; may be empty
}

func (e *Error) Error() string { return e.Name + ": " + e.Message }

// Errorf returns an error with a name.
func Errorf(name, format string, args ...any) *Error {
	return &Error{Name: name, Message: fmt.Sprintf(format, args...)}
}

// TypeError returns a TypeError.
func TypeError(format string, args ...any) *Error { return Errorf("TypeError", format, args...) }

// RangeError returns a RangeError.
func RangeError(format string, args ...any) *Error { return Errorf("RangeError", format, args...) }

// Coded returns an Error with a code of Node.js.
func Coded(code, format string, args ...any) *Error {
	return &Error{Name: "Error", Message: fmt.Sprintf(format, args...), Code: code}
}
