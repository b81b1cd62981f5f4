package wasmsql

import (
	"database/sql/driver"
	"io"
	"reflect"
	"strings"
)

// rows is the result of a query. All of it is in the guest's memory.
type rows struct {
	names, types []string
	guess        bool // SQLite has no times and booleans, so the declared types of the columns decide
	all, unread  values
}

var (
	_ driver.RowsColumnTypeDatabaseTypeName = (*rows)(nil)
	_ driver.RowsColumnTypeScanType         = (*rows)(nil)
)

func newRows(result values, dialect string) *rows {
	result = result[resultBytes:]
	n := int(result.integer())
	texts := make([]string, 2*n)
	r := &rows{names: texts[:n:n], types: texts[n:], guess: dialect == sqlite}
	for i := range n {
		r.names[i] = string(result.bytes())
		r.types[i] = strings.ToUpper(string(result.bytes()))
	}
	r.all, r.unread = result, result
	return r
}

// Columns implements [driver.Rows].
func (r *rows) Columns() []string { return r.names }

// Next implements [driver.Rows].
func (r *rows) Next(to []driver.Value) error {
	if len(r.unread) == 0 {
		return io.EOF
	}
	for i := range to {
		to[i] = r.convert(i, r.unread.next())
	}
	return nil
}

// convert returns a value as the type of its column suggests.
func (r *rows) convert(column int, v driver.Value) driver.Value {
	if !r.guess {
		return v
	}
	switch declared, _, _ := strings.Cut(r.types[column], "("); declared {
	case "DATE", "DATETIME", "TIMESTAMP", "TIMESTAMPTZ":
		if text, ok := v.(string); ok {
			return asTime(text)
		}
	case "BOOL", "BOOLEAN":
		if n, ok := v.(int64); ok && (n == 0 || n == 1) {
			return n == 1
		}
	}
	return v
}

// ColumnTypeDatabaseTypeName implements [driver.RowsColumnTypeDatabaseTypeName].
func (r *rows) ColumnTypeDatabaseTypeName(column int) string { return r.types[column] }

// ColumnTypeScanType implements [driver.RowsColumnTypeScanType]. It returns the type that all
// values of the column have, or any if they differ or one is NULL.
func (r *rows) ColumnTypeScanType(column int) reflect.Type {
	var common reflect.Type
	for rest, i := r.all, 0; len(rest) > 0; i++ {
		if v := rest.next(); i%len(r.names) == column {
			t := reflect.TypeOf(r.convert(column, v))
			if t == nil || common != nil && t != common {
				return reflect.TypeFor[any]()
			}
			common = t
		}
	}
	if common == nil {
		return reflect.TypeFor[any]()
	}
	return common
}

// Close implements [driver.Rows].
func (r *rows) Close() error {
	r.all, r.unread = nil, nil
	return nil
}
