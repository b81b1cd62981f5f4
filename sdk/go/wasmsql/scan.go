//go:build go1.27

package wasmsql

import (
	"database/sql"
	"database/sql/driver"
)

var _ driver.RowsColumnScanner = (*rows)(nil)

// NextRow implements [driver.RowsColumnScanner].
func (r *rows) NextRow() error {
	if err := r.fill(); err != nil {
		return err
	}
	if r.row == nil {
		r.row = make([]driver.Value, len(r.names))
	}
	for i := range r.row {
		r.row[i] = r.unread.next()
	}
	return nil
}

// ScanColumn implements [driver.RowsColumnScanner]. A number in a column of times stays a number
// for a destination that takes one. Before Go 1.27, a driver doesn't see the destination.
func (r *rows) ScanColumn(ctx driver.ScanContext, column int, to any) error {
	stored := r.row[column]
	switch stored.(type) {
	case int64, float64:
		if _, anything := to.(*any); !anything && r.kinds[column] == kindTime && sql.ConvertAssign(ctx, to, stored) == nil {
			return nil
		}
	}
	return sql.ConvertAssign(ctx, to, r.convert(column, stored))
}
