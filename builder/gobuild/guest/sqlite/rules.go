package sqlite

import (
	"database/sql/driver"
	"reflect"
	"strings"
)

// Rules describes how a real driver treats statements. A pool follows only Options.
type Rules struct {
	// Options has the supported options of a data source name, besides those of SQLite's URIs.
	Options []string
	// Choose returns the statements of a text that a call runs. If it is nil, all of them run.
	Choose func(all []Statement, call Call) ([]Statement, error)
	// Bind sets a value for each parameter of a statement. earlier counts the parameters of the
	// statements before it in the text.
	Bind func(s *Statement, args []driver.NamedValue, earlier int, values []driver.NamedValue) error
	// BindsNumbers is set if $2 is the second argument, as it is in a pool.
	BindsNumbers bool
	// Inputs returns how many arguments a prepared statement needs, or -1. It may be nil.
	Inputs func(*Statement) int
	// ResetsID is set if LastInsertId is 0 after a call that inserts nothing.
	ResetsID bool
	// PreparesLate is set if mistakes in a prepared statement show only when it runs.
	PreparesLate bool
	// Lock returns the word after BEGIN, given the option _txlock. If it is nil, the option applies.
	Lock func(o driver.TxOptions, option string) (string, error)
	// TypeName returns the name for the declared type of a column. If it is nil, it is that type.
	TypeName func(declared string) string
	// ScanType returns the type of a column, for [driver.RowsColumnTypeScanType].
	ScanType func(Column) reflect.Type
	// HasLengths is set if columns with texts and blobs report an unlimited length.
	HasLengths bool
	// HidesNullable is set if columns don't report whether they may be NULL.
	HidesNullable bool
}

// Column describes a column of a result.
type Column struct {
	Declared string              // its type, in upper case
	Exact    string              // its type as the table spells it
	HasRow   bool                // the program has read a row
	Stored   func() driver.Value // returns its value in that row, or else in the first one
}

// Call is the way in which a program passes a text.
type Call int

// The calls.
const (
	Script Call = iota // Exec without arguments
	Exec
	Query
	Prepare
)

// Assign gives an argument to the parameters with its name, or else to the one at a position.
func (s *Statement) Assign(values []driver.NamedValue, arg driver.NamedValue, position int) {
	if arg.Name == "" {
		values[position-1].Value = arg.Value
		return
	}
	for _, prefix := range [...]string{":", "@", "$"} {
		if position, ok := s.positions[prefix+arg.Name]; ok {
			values[position-1].Value = arg.Value
		}
	}
}

// OnlyPrepare makes the statement take its arguments and report its mistakes, without running.
func (s *Statement) OnlyPrepare() {
	if s.verb != "EXPLAIN" && s.verb != "PRAGMA" { // most pragmas take effect when they are prepared
		s.text, s.verb = explain+s.text, "EXPLAIN"
	}
}

// Reason returns SQLite's text for a result code, which programs look for in errors.
func Reason(code int) string {
	if code &= 0xff; code < len(reasons) && reasons[code] != "" {
		return reasons[code]
	}
	return "unknown error"
}

var reasons = [...]string{
	0: "not an error", 1: "SQL logic error", 3: "access permission denied", 4: "query aborted", 5: "database is locked",
	6: "database table is locked", 7: "out of memory", 8: "attempt to write a readonly database", 9: "interrupted",
	10: "disk I/O error", 11: "database disk image is malformed", 13: "database or disk is full",
	14: "unable to open database file", 17: "database schema has changed", 18: "string or blob too big", 19: "constraint failed",
	20: "datatype mismatch", 21: "bad parameter or other API misuse", 23: "authorization denied", 25: "column index out of range",
	26: "file is not a database",
}

// WithReason returns the message of an error, which in a process begins with the text of its code.
func WithReason(code int, cause error) string {
	if message := cause.Error(); Locate == nil || strings.HasPrefix(message, Reason(code)) {
		return message
	}
	return Reason(code) + ": " + cause.Error()
}
