package sqlite3

import (
	"database/sql"
	"database/sql/driver"
	"strconv"

	"github.com/wasmatrix/wasmatrix/cli/gobuild/guest/sqlite"
)

func init() { sql.Register("sqlite3", &SQLiteDriver{}) }

// SQLiteDriver opens the instance's database.
type SQLiteDriver struct{}

// Open implements [driver.Driver].
func (*SQLiteDriver) Open(name string) (driver.Conn, error) {
	return sqlite.Open(name, func(code int, cause error) error {
		return Error{Code: ErrNo(code & 0xff), ExtendedCode: ErrNoExtended(code), cause: cause}
	})
}

// Error is a statement that SQLite has rejected.
type Error struct {
	Code         ErrNo
	ExtendedCode ErrNoExtended

	cause error
}

func (e Error) Error() string {
	if e.cause == nil {
		return e.Code.Error()
	}
	return e.cause.Error()
}

// Unwrap returns the error of the node.
func (e Error) Unwrap() error { return e.cause }

// ErrNo is a result code.
type ErrNo int

func (n ErrNo) Error() string { return "SQLite error " + strconv.Itoa(int(n)) }

// ErrNoExtended is an extended result code.
type ErrNoExtended int

func (n ErrNoExtended) Error() string { return ErrNo(n).Error() }
