package sqlite

import (
	"database/sql"
	"database/sql/driver"
	"fmt"

	"github.com/wasmatrix/wasmatrix/cli/gobuild/guest/sqlite"
)

func init() { sql.Register("sqlite", &Driver{}) }

// Driver opens the instance's database.
type Driver struct{}

// Open implements [driver.Driver].
func (*Driver) Open(name string) (driver.Conn, error) {
	return sqlite.Open(name, func(code int, cause error) error { return &Error{code, cause} })
}

// Error is a statement that SQLite has rejected.
type Error struct {
	code  int
	cause error
}

func (e *Error) Error() string { return fmt.Sprintf("%s (%d)", e.cause, e.code) }

// Code returns the extended result code.
func (e *Error) Code() int { return e.code }

// Unwrap returns the error of the node.
func (e *Error) Unwrap() error { return e.cause }
