package sqlite

import (
	"cmp"
	"errors"
	"strconv"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/capability"
)

// references protects the rows that refer to a table while a program rebuilds that table: it copies
// the rows to a new one, and drops the old one. Such programs expect SQLite's usual default, in
// which foreign keys are off. With them, DROP TABLE would first delete all rows, and cascade.
//
// So DROP TABLE changes no other table here. Its transaction fails if it would leave rows without
// their parent. And a transaction can turn foreign keys off until it ends.
type references struct {
	dropping  table           // what the authorizer has seen last
	orphans   map[table]int64 // for each table that the transaction has dropped: how many there were before
	suspended bool            // the transaction has turned foreign keys off
}

type table struct{ schema, name string }

// unchecked stands for the orphans of a table whose foreign keys are invalid, so that SQLite can't
// count them.
const unchecked = -1

// suspendForeignKeys runs PRAGMA foreign_keys in a transaction, where SQLite ignores it.
func (c *Conn) suspendForeignKeys(off bool) error {
	enforced, err := c.db.Config(sqlite3.DBCONFIG_ENABLE_FKEY)
	if err == nil && (enforced || c.references.suspended) {
		c.references.suspended = off
		_, err = c.db.Config(sqlite3.DBCONFIG_ENABLE_FKEY, !off)
	}
	return err
}

// forgetReferences is called after a transaction has ended.
func (c *Conn) forgetReferences() (err error) {
	if c.references.suspended {
		_, err = c.db.Config(sqlite3.DBCONFIG_ENABLE_FKEY, true)
	}
	c.references = references{}
	return err
}

// drop runs a statement that begins with DROP.
func (c *Conn) drop(text string, run func() error) error {
	t, err := c.droppedParent(text)
	switch {
	case err != nil:
		return err
	case t == table{}:
		return run()
	}
	return c.atomically(func() error { return c.dropParent(t, run) })
}

// atomically runs the steps of one statement. Outside of a transaction, they get their own.
func (c *Conn) atomically(steps func() error) error {
	if c.InTransaction() {
		return steps()
	}
	if err := c.exec("BEGIN"); err != nil {
		return err
	}
	err := steps()
	if err == nil {
		err = c.commitUnlessOrphans(func() error { return c.exec("COMMIT") })
	}
	if c.InTransaction() {
		err = cmp.Or(err, c.exec("ROLLBACK"))
	}
	return err
}

// droppedParent returns the table that a statement drops, if foreign keys are on and tables
// refer to it. The schema may have changed since the statement was prepared.
func (c *Conn) droppedParent(text string) (table, error) {
	if enforced, err := c.db.Config(sqlite3.DBCONFIG_ENABLE_FKEY); err != nil || !enforced {
		return table{}, err
	}
	if _, err := c.peek(); err != nil {
		return table{}, err
	}
	c.references.dropping = table{}
	stmt, _, err := c.compile(text)
	t := c.references.dropping
	if err = cmp.Or(err, stmt.Close()); err != nil || t == (table{}) {
		return table{}, err
	}
	children, err := c.childrenOf(t)
	if len(children) == 0 {
		return table{}, err
	}
	return t, err
}

func (c *Conn) dropParent(t table, run func() error) error {
	if _, known := c.references.orphans[t]; !known {
		count, _, err := c.orphansOf(t)
		if errors.Is(err, sqlite3.ERROR) {
			count = unchecked
		} else if err != nil {
			return err
		}
		if c.references.orphans == nil {
			c.references.orphans = map[table]int64{}
		}
		c.references.orphans[t] = count
	}
	return c.with([]option{{sqlite3.DBCONFIG_ENABLE_FKEY, false}}, run)
}

// childrenOf returns the tables that refer to one, which needn't exist.
func (c *Conn) childrenOf(t table) ([]string, error) {
	return c.texts(`SELECT DISTINCT s.name FROM `+t.schema+`.sqlite_schema AS s, pragma_foreign_key_list(s.name, ?) AS k
		WHERE s.type = 'table' AND k."table" = ? COLLATE NOCASE`, t.schema, t.name)
}

// orphansOf counts the rows that refer to missing rows of a table, and names their tables.
func (c *Conn) orphansOf(t table) (count int64, in []string, err error) {
	children, err := c.childrenOf(t)
	for _, child := range children {
		n, err := c.number("SELECT count(*) FROM pragma_foreign_key_check(?, ?) WHERE parent = ? COLLATE NOCASE",
			child, t.schema, t.name)
		if err != nil {
			return 0, nil, err
		}
		if count += n; n > 0 {
			in = append(in, child)
		}
	}
	return count, in, err
}

// commitUnlessOrphans runs a statement that may commit. If a dropped table has left orphans, a
// commit becomes a rollback. Only SQLite knows whether RELEASE commits.
func (c *Conn) commitUnlessOrphans(run func() error) error {
	var refusal error
	for t, before := range c.references.orphans {
		switch count, in, err := c.orphansOf(t); {
		case before == unchecked:
		case errors.Is(err, sqlite3.ERROR):
			refusal = orphanError("%s, after table %s was dropped; give its new version the same keys", message(err), t.name)
		case err != nil:
			return err
		case count > before:
			refusal = orphanError("DROP TABLE %s would leave %d rows of %s without their parent; drop or empty %[3]s first, "+
				"or rebuild %[1]s with all its rows in one transaction, or run PRAGMA foreign_keys = OFF before",
				t.name, count-before, strings.Join(in, ", "))
		}
	}
	if refusal == nil {
		return run()
	}
	c.db.CommitHook(func() bool { return false })
	err := run()
	if c.db.CommitHook(nil); !errors.Is(err, sqlite3.CONSTRAINT_COMMITHOOK) {
		return err
	}
	if c.InTransaction() { // after RELEASE, SQLite stays in an empty transaction
		return cmp.Or(c.exec("ROLLBACK"), refusal)
	}
	return refusal
}

func orphanError(format string, args ...any) error {
	e := capability.Errorf(capability.InvalidRequest,
		"FOREIGN KEY constraint failed, and the transaction was rolled back: "+format, args...)
	e.Code = strconv.Itoa(int(sqlite3.CONSTRAINT_FOREIGNKEY))
	return e
}
