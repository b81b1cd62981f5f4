package sqlite3

import (
	"database/sql"
	"database/sql/driver"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/remark"
	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/sqlite"
)

// before reports whether the program requires an earlier version of the driver than 1.minor.patch.
func before(minor, patch int) bool {
	return sqlite.Before("github.com/mattn/go-sqlite3", 1, minor, patch)
}

func rules() *sqlite.Rules {
	r := &sqlite.Rules{
		Options: []string{
			"_auto_vacuum", "_busy_timeout", "_cache_size", "_case_sensitive_like", "_defer_foreign_keys", "_foreign_keys",
			"_ignore_check_constraints", "_journal_mode", "_loc", "_mutex", "_query_only", "_recursive_triggers", "_secure_delete",
			"_stmt_cache_size", "_synchronous", "_txlock", "_writable_schema",
		},
		Choose:   choose,
		Bind:     bind,
		Inputs:   func(s *sqlite.Statement) int { return s.Parameters },
		ScanType: scanType,
	}
	if before(14, 10) {
		r.ScanType, r.HidesNullable = scanTypeOfValue, !before(14, 6)
	}
	return r
}

func choose(all []sqlite.Statement, call sqlite.Call) ([]sqlite.Statement, error) {
	switch {
	case call == sqlite.Prepare:
		remark.Once("Prepare ignores all statements of a text but the first, as mattn's driver does")
		return all[:1], nil
	case call == sqlite.Query && len(all) > 1 && before(14, 52):
		for n := range len(all) - 1 {
			all[n].OnlyPrepare()
		}
	}
	return all, nil
}

// bind gives each statement the next arguments, and all those with names.
func bind(s *sqlite.Statement, args []driver.NamedValue, earlier int, values []driver.NamedValue) error {
	if left := len(args) - earlier; left < len(values) {
		return fmt.Errorf("not enough args to execute query: want %d got %d", len(values), left)
	}
	end := earlier + len(values)
	for n, arg := range args[earlier:end] {
		s.Assign(values, arg, n+1)
	}
	for n := 0; n < len(args) && s.HasNames(); n++ {
		if args[n].Name != "" && (n < earlier || n >= end) {
			s.Assign(values, args[n], 0)
		}
	}
	return nil
}

func scanType(c sqlite.Column) reflect.Type {
	declared := c.Declared
	has := func(part string) bool { return strings.Contains(declared, part) }
	switch {
	case has("INT"):
		return reflect.TypeFor[sql.NullInt64]()
	case has("CHAR"), declared == "TEXT", declared == "CLOB":
		return reflect.TypeFor[sql.NullString]()
	case has("DOUBLE"), has("DECIMAL"), declared == "REAL", declared == "FLOAT", declared == "NUMERIC":
		return reflect.TypeFor[sql.NullFloat64]()
	case sqlite.IsTime(declared):
		return reflect.TypeFor[sql.NullTime]()
	case declared == "BOOLEAN":
		return reflect.TypeFor[sql.NullBool]()
	case declared == "BLOB":
		return reflect.TypeFor[sql.RawBytes]()
	}
	return reflect.TypeFor[*any]()
}

// scanTypeOfValue is the scanType of earlier versions. It is nil before the first row.
func scanTypeOfValue(c sqlite.Column) reflect.Type {
	if !c.HasRow {
		return nil
	}
	if _, isNumber := c.Stored().(int64); isNumber {
		switch c.Exact {
		case "timestamp", "datetime", "date":
			return reflect.TypeFor[time.Time]()
		case "boolean":
			return reflect.TypeFor[bool]()
		}
	}
	return reflect.TypeOf(c.Stored())
}
