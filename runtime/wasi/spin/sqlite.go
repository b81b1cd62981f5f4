package spin

import (
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// sqlCapability is the provider that Spin's interface for SQLite uses, unless a label names one.
const sqlCapability = "sql"

const (
	sqlite2 = "fermyon:spin/sqlite#"
	sqlite3 = "spin:sqlite/sqlite#"
)

var sqliteFunctions = world.Functions{
	sqlite2 + "[static]connection.open":    openSQLite,
	sqlite2 + "[method]connection.execute": executeSQLite,

	sqlite3 + "[static]connection.open":       openSQLite,
	sqlite3 + "[static]connection.open-async": openSQLite,
	sqlite3 + "[method]connection.execute":    executeSQLite,
	sqlite3 + "[method]connection.execute-async": func(c world.Call) {
		r, err := execute(c, runBeside)
		if to, good := outcome(c, err, setSQLiteError); good {
			setColumnNames(to.Field(0), r.Columns)
			streamRows(c, to, r.Rows, sqliteRow(len(r.Columns)))
		}
	},
	sqlite3 + "[method]connection.last-insert-rowid":       lastInsertID,
	sqlite3 + "[method]connection.last-insert-rowid-async": lastInsertID,
	sqlite3 + "[method]connection.changes":                 changes,
	sqlite3 + "[method]connection.changes-async":           changes,
}

func lastInsertID(c world.Call) { c.Result().SetUint(uint64(databaseOf(c).lastInsertID)) }

func changes(c world.Call) { c.Result().SetUint(uint64(databaseOf(c).changes)) }

// outcome writes an error, or returns the place for the value and true.
func outcome(c world.Call, err error, setError func(abi.Slot, *capability.Error)) (abi.Slot, bool) {
	if err != nil {
		setError(c.Result().SetCase(abi.Failed), capability.FromError(err))
		return abi.Slot{}, false
	}
	return c.Result().SetCase(abi.OK), true
}

func openSQLite(c world.Call) {
	label := c.Arg(0).Text(world.MaxText)
	if c.App != nil {
		label = sqlCapability + "/" + c.App.Database(label)
	} else if !strings.Contains(label, "/") {
		label = sqlCapability + "/" + label
	}
	capabilityID, name := splitAddress(label)
	d, err := openDatabase(c, capabilityID, name, capability.SQLite)
	if to, good := outcome(c, err, func(to abi.Slot, e *capability.Error) {
		switch e.Status {
		case capability.InvalidRequest:
			setNamed(to, "no-such-database")
		case capability.UnknownGrant, capability.PermissionDenied:
			setNamed(to, "access-denied")
		default:
			setSQLiteError(to, e)
		}
	}); good {
		to.SetObject(d)
	}
}

func executeSQLite(c world.Call) {
	r, err := execute(c, runNow)
	if to, good := outcome(c, err, setSQLiteError); good {
		setColumnNames(to.Field(0), r.Columns)
		setRows(to.Field(1), &r, sqliteRow(len(r.Columns)))
	}
}

// sqliteFull is SQLite's code for a database that can't grow.
const sqliteFull = "13"

// setSQLiteError writes the error of a statement. Only the case io has a message, so it is used for
// nearly all, as in Spin.
func setSQLiteError(to abi.Slot, e *capability.Error) {
	if e.Code == sqliteFull {
		setNamed(to, "database-full")
		return
	}
	setNamed(to, "io").SetText(e.Message)
}

func setColumnNames(to abi.Slot, columns []capability.Column) {
	out := to.SetLen(len(columns))
	for i, column := range columns {
		out.At(i).SetText(column.Name)
	}
}

// The cases of a value of SQLite.
const (
	sqliteInteger = iota
	sqliteReal
	sqliteText
	sqliteBlob
	sqliteNull
)

func sqliteRow(width int) rowWriter {
	return func(to abi.Slot, rows capability.Values) capability.Values {
		out := to.Field(0).SetLen(width)
		for i := range width {
			var v capability.Value
			switch v, rows, _ = rows.Next(); v.Kind {
			case capability.Null:
				out.At(i).SetCase(sqliteNull)
			case capability.Integer, capability.Boolean:
				out.At(i).SetCase(sqliteInteger).SetUint(uint64(v.Int))
			case capability.Real:
				out.At(i).SetCase(sqliteReal).SetFloat(v.Float)
			case capability.Text, capability.Time:
				out.At(i).SetCase(sqliteText).SetText(string(v.Bytes))
			case capability.Blob:
				out.At(i).SetCase(sqliteBlob).SetBytes(v.Bytes)
			}
		}
		return rows
	}
}
