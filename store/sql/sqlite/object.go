package sqlite

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"
)

// Durable Objects may do less than other guests, as at Cloudflare. Their node owns the
// transactions, the tables that begin with _cf_, and the numbers in the header of the file.

// AsObject says whether the next statements come from the app of a Durable Object. The connection
// must serve no other guests, since a statement is checked only when it is prepared.
func (c *Conn) AsObject(is bool) { c.asObject = is }

// The pragmas of objects, by the values that they take.
var (
	objectFlags = strings.Fields(`case_sensitive_like defer_foreign_keys foreign_keys ignore_check_constraints
		legacy_alter_table recursive_triggers reverse_unordered_selects`)
	objectQueries = strings.Fields(`foreign_key_check foreign_key_list index_info index_list index_xinfo optimize quick_check
		table_info table_list table_xinfo`)
	objectFacts = []string{"data_version", "page_size"}
	flagValues  = []string{"", "0", "1", "false", "true", "no", "yes", "off", "on"}
)

var (
	objectModules   = []string{"fts5", "fts5vocab", "rtree", "rtree_i32"}
	hiddenFunctions = []string{"sqlite_version", "sqlite_source_id", "wasmatrix_columns", "wasmatrix_file", "wasmatrix_vacuumed"}
)

func isReserved(name string) bool { return strings.HasPrefix(name, "_cf_") }

// allowsObject decides about a part of a statement. The texts are in lower case.
func (c *Conn) allowsObject(action sqlite3.AuthorizerActionCode, name, value, schema string) bool {
	switch action {
	case sqlite3.AUTH_TRANSACTION, sqlite3.AUTH_SAVEPOINT:
		c.deny("an object's statements can't begin or end a transaction: use storage.transaction() or storage.transactionSync()")
		return false
	case sqlite3.AUTH_ATTACH, sqlite3.AUTH_DETACH, sqlite3.AUTH_CREATE_TEMP_TABLE, sqlite3.AUTH_CREATE_TEMP_VIEW,
		sqlite3.AUTH_CREATE_TEMP_TRIGGER:
		return false
	case sqlite3.AUTH_PRAGMA:
		return slices.Contains(objectFlags, name) && slices.Contains(flagValues, value) ||
			slices.Contains(objectQueries, name) && !isReserved(value) || slices.Contains(objectFacts, name) && value == ""
	case sqlite3.AUTH_FUNCTION:
		return !slices.Contains(hiddenFunctions, value)
	case sqlite3.AUTH_CREATE_VTABLE:
		return !isReserved(name) && slices.Contains(objectModules, value)
	case sqlite3.AUTH_ANALYZE:
		return true
	case sqlite3.AUTH_READ, sqlite3.AUTH_UPDATE: // value is a column
		return !isReserved(name)
	}
	return !isReserved(name) && !isReserved(value) && schema != "temp"
}

// withOffset adds to an error where in a text it is, if SQLite knows that.
func withOffset(err error, text string) error {
	if e, ok := errors.AsType[*sqlite3.Error](err); ok && e.SQL() != "" {
		return fmt.Errorf("%w at offset %d", err, len(text)-len(e.SQL()))
	}
	return err
}
