package sqlite

import (
	"database/sql/driver"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

type typedRows interface {
	driver.RowsColumnTypeDatabaseTypeName
	driver.RowsColumnTypeScanType
}

// rows converts values.
type rows struct {
	typedRows

	*Settings
}

func (r *rows) Next(to []driver.Value) error {
	err := r.typedRows.Next(to)
	if err == nil {
		r.convert(to, to)
	}
	return err
}

func (r *rows) convert(to, stored []driver.Value) {
	for n, v := range stored {
		if r.Read != nil {
			v = r.Read(v, r.ColumnTypeDatabaseTypeName(n))
		}
		if t, ok := v.(time.Time); ok && r.Zone != nil {
			v = t.In(r.Zone)
		}
		if r.Finish != nil {
			v = r.Finish(v)
		}
		to[n] = v
	}
}

// processRows also describes its columns as the real driver does.
type processRows struct {
	rows

	conn *Conn
	all  []Statement
	text string         // of the query; empty after the first row
	row  []driver.Value // as it is stored; nil before the first one
	// ahead is set if the first row was read for the types of its values. err is from that read.
	ahead bool
	err   error
}

// Columns undoes the replacement of parameters in the names of columns.
func (r *processRows) Columns() []string {
	names := r.typedRows.Columns()
	if len(r.all) == 0 || !r.all[len(r.all)-1].renumbered {
		return names
	}
	var pairs []string
	s := &r.all[len(r.all)-1]
	for n := s.Parameters; n > 0; n-- { // ?10 before ?1
		if s.Name(n) != "" {
			pairs = append(pairs, "?"+strconv.Itoa(n), s.Name(n))
		}
	}
	original, names := strings.NewReplacer(pairs...), slices.Clone(names)
	for n, name := range names {
		names[n] = original.Replace(name)
	}
	return names
}

func (r *processRows) Next(to []driver.Value) error {
	if r.row == nil {
		r.row = make([]driver.Value, len(to))
	}
	if !r.ahead {
		r.err = r.typedRows.Next(r.row)
	}
	if r.ahead = false; r.err != nil {
		return r.conn.driver.translate(r.err)
	}
	if r.convert(to, r.row); r.text != "" {
		r.nameFile(to)
		r.text = ""
	}
	return nil
}

// nameFile puts the path into the answer of PRAGMA database_list. To a voter, each file is "main".
func (r *processRows) nameFile(row []driver.Value) {
	for n, v := range row {
		if v == "main" && r.Columns()[n] == "file" && strings.Contains(strings.ToLower(r.text), "database_list") {
			row[n] = r.conn.path
		}
	}
}

// stored returns a value of the current row, or of the first one. It is nil if there is no row.
func (r *processRows) stored(column int) driver.Value {
	if r.row == nil {
		r.row = make([]driver.Value, len(r.Columns()))
		r.ahead, r.err = true, r.typedRows.Next(r.row)
	}
	return r.row[column]
}

func (r *processRows) ColumnTypeDatabaseTypeName(column int) string {
	declared := r.typedRows.ColumnTypeDatabaseTypeName(column)
	if r.TypeName != nil {
		return r.TypeName(declared)
	}
	if exact, ok := r.typedRows.(interface{ DeclaredType(int) string }); ok { // the SDK of version 0.4 lacks it
		return exact.DeclaredType(column)
	}
	return declared
}

func (r *processRows) ColumnTypeScanType(column int) reflect.Type {
	return r.ScanType(Column{
		Declared: r.typedRows.ColumnTypeDatabaseTypeName(column), HasRow: r.row != nil && !r.ahead,
		Exact: r.ColumnTypeDatabaseTypeName(column), Stored: func() driver.Value { return r.stored(column) },
	})
}

// ColumnTypeNullable has no answer for a strict driver, which would look at the table.
func (r *processRows) ColumnTypeNullable(int) (nullable, ok bool) {
	return !r.HidesNullable, !r.HidesNullable && !r.conn.driver.Strict
}

func (r *processRows) ColumnTypeLength(column int) (length int64, ok bool) {
	if r.HasLengths {
		switch r.stored(column).(type) {
		case string, []byte:
			return math.MaxInt64, true
		}
	}
	return 0, false
}
