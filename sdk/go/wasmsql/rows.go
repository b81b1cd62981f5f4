package wasmsql

import (
	"bytes"
	"database/sql/driver"
	"reflect"
	"slices"
	"strings"
)

// rows is the result of a query. Only the SQLite drivers of a process get it in parts.
type rows struct {
	*columns

	conn *conn
	rest int64 // the number of the result on the node; 0 if no part follows
	err  error // of reading a part

	all, unread values         // of the current part
	row         []driver.Value // as it is stored; only with Go 1.27 and later
}

var (
	_ driver.RowsColumnTypeDatabaseTypeName = (*rows)(nil)
	_ driver.RowsColumnTypeScanType         = (*rows)(nil)
)

// columns describes the columns of a result. It doesn't change.
type columns struct {
	encoded      []byte // their number, names and types
	names, types []string
	kinds        []byte // SQLite has no times and booleans, so the declared types decide
}

// newColumns reads the columns at the beginning of a list.
func newColumns(list values, dialect string) *columns {
	rest := list
	n := int(rest.integer())
	c := &columns{names: make([]string, n), types: make([]string, n), kinds: make([]byte, n)}
	for i := range n {
		c.names[i] = string(rest.bytes())
		c.types[i] = strings.ToUpper(string(rest.bytes()))
		if dialect == sqlite {
			c.kinds[i] = kindOf(c.types[i])
		}
	}
	c.encoded = bytes.Clone(list[:len(list)-len(rest)])
	return c
}

// kindOf returns kindTime or kindBoolean if a declared type in upper case stands for that, and
// otherwise kindNull.
func kindOf(declared string) byte {
	switch name, _, _ := strings.Cut(declared, "("); name {
	case "DATE", "DATETIME", "TIMESTAMP", "TIMESTAMPTZ":
		return kindTime
	case "BOOL", "BOOLEAN":
		return kindBoolean
	}
	return kindNull
}

// Columns implements [driver.Rows]. Callers may change the names.
func (r *rows) Columns() []string { return slices.Clone(r.names) }

// Next implements [driver.Rows].
func (r *rows) Next(to []driver.Value) error {
	if err := r.fill(); err != nil {
		return err
	}
	for i := range to {
		to[i] = r.convert(i, r.unread.next())
	}
	return nil
}

// convert returns a value as the type of its column suggests.
func (r *rows) convert(column int, v driver.Value) driver.Value {
	switch r.kinds[column] {
	case kindTime:
		return asTime(v)
	case kindBoolean:
		if n, ok := v.(int64); ok && (n == 0 || n == 1) {
			return n == 1
		}
	}
	return v
}

// ColumnTypeDatabaseTypeName implements [driver.RowsColumnTypeDatabaseTypeName].
func (r *rows) ColumnTypeDatabaseTypeName(column int) string { return r.types[column] }

// ColumnTypeScanType implements [driver.RowsColumnTypeScanType]. It returns the type that all
// values of the column have, or any if they differ, one is NULL, or some haven't arrived.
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
	if common == nil || r.rest != 0 {
		return reflect.TypeFor[any]()
	}
	return common
}

// Close implements [driver.Rows].
func (r *rows) Close() error {
	rest := r.rest
	r.all, r.unread, r.row, r.rest = nil, nil, nil, 0
	return r.conn.drop(rest)
}
