package sqlite

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/ncruces/go-sqlite3"
)

// Outside of defensive mode, a guest can edit the table sqlite_schema. SQLite reads the schema
// again only if its version has changed, so the database's other connections would miss the edit.
// The guest's next statement may run on one of them. So each edit raises the version.

const writableSchema = "writable_schema"

// mayEditSchema reports whether the guest has asked to write to the table sqlite_schema.
func (c *Conn) mayEditSchema() bool { return strings.Contains(c.state.Settings, writableSchema) }

// setWritableSchema takes the place of the pragma, whose value RESET would make SQLite keep a
// schema that a rollback has undone. While the setting is on, SQLite skips the entries that it
// can't parse. No later transaction may write without them.
func (c *Conn) setWritableSchema(on bool) error {
	c.stale = c.stale || strings.Contains(c.settings, writableSchema)
	_, err := c.db.Config(sqlite3.DBCONFIG_WRITABLE_SCHEMA, on)
	return err
}

// forgetSchema makes SQLite read the schema again. There must be no transaction.
func (c *Conn) forgetSchema() error {
	c.stale = false
	reset := func() error { return c.exec("PRAGMA writable_schema = RESET") }
	return c.with([]option{{sqlite3.DBCONFIG_WRITABLE_SCHEMA, false}}, reset) // it would turn that option off
}

// editSchema runs a statement that edits the schema or sets its version. A version never returns,
// because an idle connection may still have the schema that belonged to it.
func (c *Conn) editSchema(run func() error) error {
	const version = "PRAGMA main.schema_version"
	return c.atomically(func() error {
		before, err := c.number(version)
		if err != nil {
			return err
		}
		failure := run() // with ON CONFLICT FAIL, it keeps its changes
		if c.broken || !c.InTransaction() {
			return failure
		}
		after, err := c.number(version)
		if err == nil && after <= before {
			err = c.exec(fmt.Sprintf("%s = %d", version, before+1))
		}
		c.broken = c.broken || err != nil // the edit must not be committed alone
		return cmp.Or(failure, err)
	})
}
