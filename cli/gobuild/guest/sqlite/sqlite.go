package sqlite

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/sdk/go/wasmsql"
)

// provider is the id of the capability.
const provider = "sql"

// Translate returns the error that a driver has for an extended result code of SQLite.
type Translate func(code int, cause error) error

// Open returns a connection for a data source name of one of the usual drivers.
func Open(name string, translate Translate) (driver.Conn, error) {
	pragmas, err := pragmasOf(name)
	if err != nil {
		return nil, err
	}
	opened, err := wasmsql.Driver{}.Open(provider)
	if err != nil {
		return nil, fmt.Errorf("open the app's database, which needs `capability: {sql: [sql:read, sql:write]}`: %w", err)
	}
	c := conn{opened.(wholeConn), translate}
	for _, pragma := range pragmas {
		if _, err := c.ExecContext(context.Background(), "PRAGMA "+pragma, nil); err != nil {
			return nil, errors.Join(fmt.Errorf("PRAGMA %s: %w", pragma, err), c.Close())
		}
	}
	return c, nil
}

// switches are the options of mattn's driver that change what statements do, with their pragmas.
// The others tune files and locks, which guests don't have.
var switches = map[string]string{
	"_foreign_keys": "foreign_keys", "_fk": "foreign_keys",
	"_recursive_triggers": "recursive_triggers", "_rt": "recursive_triggers",
	"_case_sensitive_like": "case_sensitive_like", "_cslike": "case_sensitive_like",
	"_ignore_check_constraints": "ignore_check_constraints", "_query_only": "query_only",
}

// pragmasOf returns the settings that a data source name asks for.
func pragmasOf(name string) (pragmas []string, err error) {
	file, query, _ := strings.Cut(name, "?")
	options, err := url.ParseQuery(query)
	if err != nil {
		return nil, fmt.Errorf("the options of the database %s: %w", file, err)
	}
	if strings.TrimPrefix(file, "file:") == ":memory:" || options.Get("mode") == "memory" || options.Get("vfs") == "memdb" {
		return nil, errors.New("guests of wasmatrix have no databases in memory; give any file name to open the app's database")
	}
	for option, pragma := range switches {
		if value := options.Get(option); value != "" {
			pragmas = append(pragmas, pragma+" = '"+strings.ReplaceAll(value, "'", "''")+"'")
		}
	}
	if options.Get("mode") == "ro" {
		pragmas = append(pragmas, "query_only = 1")
	}
	return append(pragmas, options["_pragma"]...), nil
}

// apply translates the errors that come from SQLite itself.
func (translate Translate) apply(err error) error {
	if failed, ok := errors.AsType[*wasmsql.Error](err); ok {
		if code, invalid := strconv.Atoi(failed.Code); invalid == nil {
			return translate(code, err)
		}
	}
	return err
}
