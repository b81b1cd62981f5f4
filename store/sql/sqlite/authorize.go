package sqlite

import (
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

// authorize decides about each part of a statement while SQLite prepares it.
func (c *Conn) authorize(action sqlite3.AuthorizerActionCode, name, value, schema, _ string) sqlite3.AuthorizerReturnCode {
	switch {
	case c.own:
	case c.asObject && !c.allowsObject(action, strings.ToLower(name), strings.ToLower(value), schema):
		return sqlite3.AUTH_DENY
	case action == sqlite3.AUTH_ATTACH && (!c.stepping || name != ""): // VACUUM attaches a temporary file while it runs
		return c.deny("ATTACH and VACUUM INTO are not available, because guests have no files on the voters; " +
			"open a second connection for another database, and copy one with wasmatrix sql --dump; " +
			"a process can execute VACUUM INTO as a statement of its own")
	case action == sqlite3.AUTH_PRAGMA:
		return c.authorizePragma(strings.ToLower(schema), strings.ToLower(name), strings.ToLower(value))
	case action == sqlite3.AUTH_DROP_TABLE, action == sqlite3.AUTH_DROP_TEMP_TABLE:
		c.references.dropping = table{schema, name}
	case action == sqlite3.AUTH_INSERT && schema == "temp", action == sqlite3.AUTH_CREATE_TEMP_TRIGGER,
		action == sqlite3.AUTH_CREATE_TRIGGER && namesTemp(c.text):
		c.hasState = true
	case action == sqlite3.AUTH_INSERT, action == sqlite3.AUTH_UPDATE, action == sqlite3.AUTH_DELETE:
		c.edits = c.edits || name == "sqlite_master"
	}
	return sqlite3.AUTH_OK
}

// namesTemp reports whether a statement begins like CREATE TRIGGER temp.NAME. SQLite tells the
// authorizer only the schema of the trigger's table.
func namesTemp(text string) bool {
	words := sqltext.Words(text, len([]string{"CREATE", "TRIGGER", "IF", "NOT", "EXISTS", "temp", "."}))
	dot := slices.Index(words, ".")
	return dot > 0 && words[dot-1] == "temp"
}

func (c *Conn) deny(format string, args ...any) sqlite3.AuthorizerReturnCode {
	c.failure = capability.Errorf(capability.InvalidRequest, format, args...)
	return sqlite3.AUTH_DENY
}
