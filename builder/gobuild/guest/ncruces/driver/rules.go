package driver

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	sqlite3 "github.com/wasmatrix/wasmatrix/builder/gobuild/guest/ncruces"
	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/sqlite"
)

var rules = &sqlite.Rules{
	Options: []string{"_pragma", "_timefmt", "_txlock"},
	Choose:  choose, Bind: bind, Inputs: inputs, Lock: lock, TypeName: typeName, ScanType: scanType, ResetsID: true,
}

func choose(all []sqlite.Statement, call sqlite.Call) ([]sqlite.Statement, error) {
	if call != sqlite.Script {
		return nil, errors.New("sqlite3: multiple statements")
	}
	return all, nil
}

// bind leaves the parameters without an argument NULL.
func bind(s *sqlite.Statement, args []driver.NamedValue, _ int, values []driver.NamedValue) error {
	if !s.HasNames() && len(args) != len(values) {
		return fmt.Errorf("sql: expected %d arguments, got %d", len(values), len(args))
	}
	for n, arg := range args {
		if arg.Name == "" && n >= len(values) {
			return sqlite3.NewError(int(sqlite3.RANGE), errors.New(sqlite.Reason(int(sqlite3.RANGE))))
		}
		s.Assign(values, arg, n+1)
	}
	return nil
}

func inputs(s *sqlite.Statement) int {
	if s.HasNames() {
		return -1
	}
	return s.Parameters
}

func defersByDefault() bool { return sqlite.Before("github.com/ncruces/go-sqlite3", 0, 37, 0) }

func lock(o driver.TxOptions, option string) (string, error) {
	switch level := sql.IsolationLevel(o.Isolation); {
	case level == sql.LevelSerializable, level == sql.LevelLinearizable:
	case level != sql.LevelDefault:
		return "", errors.New("sqlite3: unsupported isolation level")
	case option != "", defersByDefault():
		return option, nil
	}
	return "immediate", nil
}

func typeName(declared string) string {
	name, _, _ := strings.Cut(declared, "(")
	return strings.TrimSpace(name)
}

// examples has a value for each declared type that the driver knows.
var examples = map[string]any{
	"INT": int64(0), "INTEGER": int64(0), "REAL": 0.0, "TEXT": "", "BLOB": []byte{}, "BOOLEAN": false,
	"DATE": time.Time{}, "TIME": time.Time{}, "DATETIME": time.Time{}, "TIMESTAMP": time.Time{},
}

// scanType goes by the declared type before the first row, and then by the value.
func scanType(c sqlite.Column) reflect.Type {
	v := examples[c.Declared]
	if c.HasRow && (c.Stored() != nil || c.Declared != "BLOB") {
		switch v.(type) {
		case bool, time.Time:
			if converted := read(c.Stored(), c.Declared, anyUnit); reflect.TypeOf(converted) == reflect.TypeOf(v) {
				return reflect.TypeOf(v)
			}
		}
		v = c.Stored()
	}
	if v == nil {
		return reflect.TypeFor[any]()
	}
	return reflect.TypeOf(v)
}
