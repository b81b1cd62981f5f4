package sqlite

import (
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/capability"
)

// The pragmas that guests may use with a value. All may be read.
var (
	// These ask about the database, or change it like a statement.
	plainPragmas = []string{
		"application_id", "foreign_key_check", "foreign_key_list", "incremental_vacuum", "index_info", "index_list", "index_xinfo",
		"integrity_check", "optimize", "quick_check", "table_info", "table_list", "table_xinfo", "user_version",
	}
	// These change the connection.
	settingPragmas = []string{
		"analysis_limit", "auto_vacuum", "automatic_index", "cache_size", "case_sensitive_like", "defer_foreign_keys", "encoding",
		"foreign_keys", "ignore_check_constraints", "legacy_alter_table", "query_only", "recursive_triggers",
		"reverse_unordered_selects", "secure_delete", "temp_store", "trusted_schema",
	}
)

// authorize decides about each part of a statement while SQLite prepares it.
func (c *Conn) authorize(action sqlite3.AuthorizerActionCode, name, value, schema, _ string) sqlite3.AuthorizerReturnCode {
	switch {
	case action == sqlite3.AUTH_ATTACH && (!c.stepping || name != ""): // VACUUM attaches a temporary file while it runs
		return c.deny("ATTACH and VACUUM INTO are not available, because guests have no files on the voters; " +
			"open a second connection for another database, and copy one with wasmatrix sql --dump")
	case action == sqlite3.AUTH_PRAGMA && value != "":
		return c.authorizePragma(strings.ToLower(name), strings.ToLower(value))
	case action == sqlite3.AUTH_INSERT && schema == "temp", action == sqlite3.AUTH_CREATE_TEMP_TRIGGER:
		c.hasState = true
	}
	return sqlite3.AUTH_OK
}

func (c *Conn) authorizePragma(name, value string) sqlite3.AuthorizerReturnCode {
	switch {
	case slices.Contains(plainPragmas, name):
	case name == "foreign_keys" && slices.Contains([]string{"1", "on", "true", "yes"}, value): // the default
	case slices.Contains(settingPragmas, name):
		c.hasState = true
	case name == "busy_timeout": // writers wait for as long as the provider's timeout
		return sqlite3.AUTH_IGNORE
	default:
		return c.deny("PRAGMA %.40s can't be set, because the cluster decides how databases are stored and locked; remove it", name)
	}
	return sqlite3.AUTH_OK
}

func (c *Conn) deny(format string, args ...any) sqlite3.AuthorizerReturnCode {
	c.failure = capability.Errorf(capability.InvalidRequest, format, args...)
	return sqlite3.AUTH_DENY
}
