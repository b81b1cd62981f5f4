package sqlite

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/sqlite"
)

var registered = &Driver{}

func init() { sql.Register("sqlite", registered) }

// Driver opens the instance's databases.
type Driver struct {
	hooks     []ConnectionHookFn
	functions []function
}

// Open implements [driver.Driver].
func (d *Driver) Open(name string) (driver.Conn, error) {
	translate := func(code int, cause error) error { return &Error{code, cause} }
	c, err := sqlite.Driver{Name: "modernc", Rules: rules(), Configure: configure, Translate: translate}.Open(name)
	if err != nil {
		return nil, err
	}
	for _, f := range d.functions {
		if err := c.AddFunction(f.name, int(f.NArgs), f.Deterministic, f.call); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	for _, hook := range d.hooks {
		if err := hook(c, name); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return c, nil
}

// Error is a statement that SQLite has rejected.
type Error struct {
	code  int
	cause error
}

func (e *Error) Error() string {
	const busy = 5
	text := fmt.Sprintf("%s (%d)", sqlite.WithReason(e.code, e.cause), e.code)
	if e.code == busy && sqlite.Locate != nil {
		text += " (SQLITE_BUSY)"
	}
	return text
}

// Code returns the extended result code.
func (e *Error) Code() int { return e.code }

// Unwrap returns the error of the node.
func (e *Error) Unwrap() error { return e.cause }
