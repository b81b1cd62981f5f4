package sqlite

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/capability"
)

// compile prepares the first statement of a text. The library panics if the position of an error
// is beyond the text, as it can be for one in the schema. A longer text gives that error.
func (c *Conn) compile(text string) (stmt *sqlite3.Stmt, tail string, err error) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		var at, size int
		if n, _ := fmt.Sscanf(fmt.Sprint(p), "runtime error: slice bounds out of range [%d:%d]", &at, &size); n < 2 ||
			size != len(text) || at > capability.MaxRows {
			panic(p)
		}
		if _, _, err = c.db.Prepare(text + strings.Repeat(" ", at)); err == nil {
			panic(p)
		}
	}()
	return c.db.Prepare(text)
}

// each runs a statement of this package, which the authorizer lets pass, and calls row for each of
// its rows. Like all functions in this file, it needs [Conn.guard].
func (c *Conn) each(row func(*sqlite3.Stmt), text string, args ...string) error {
	c.own = true
	defer func() { c.own = false }()
	stmt, _, err := c.compile(text)
	if err != nil {
		return err
	}
	for n, arg := range args {
		err = cmp.Or(err, stmt.BindText(n+1, arg))
	}
	for err == nil && stmt.Step() {
		row(stmt)
	}
	return cmp.Or(err, stmt.Err(), stmt.Close())
}

func (c *Conn) exec(text string) error { return c.each(func(*sqlite3.Stmt) {}, text) }

func (c *Conn) number(text string, args ...string) (n int64, err error) {
	err = c.each(func(row *sqlite3.Stmt) { n = row.ColumnInt64(0) }, text, args...)
	return n, err
}

func (c *Conn) texts(text string, args ...string) (all []string, err error) {
	err = c.each(func(row *sqlite3.Stmt) { all = append(all, row.ColumnText(0)) }, text, args...)
	return all, err
}

// commitsAt is where the header of a database counts its commits.
const commitsAt = 24

// peek makes SQLite notice changes of the schema, and returns the number of the database's commits.
func (c *Conn) peek() (commits uint32, err error) {
	if c.peeker == nil {
		if c.peeker, _, err = c.db.Prepare("SELECT EXISTS (SELECT 1 FROM main.sqlite_schema)"); err != nil {
			return 0, err
		}
	}
	var counter [4]byte
	if c.peeker.Step() && c.main.Size() > 0 {
		_, err = c.main.ReadAt(counter[:], commitsAt)
	}
	return binary.BigEndian.Uint32(counter[:]), cmp.Or(c.peeker.Err(), c.peeker.Reset(), err)
}

// option is a flag of a connection, with its value.
type option struct {
	flag sqlite3.DBConfig
	on   bool
}

// with changes options for one call. Unlike pragmas, that works during a transaction.
func (c *Conn) with(options []option, call func() error) error {
	if len(options) == 0 {
		return call()
	}
	o, rest := options[0], options[1:] //nolint:gosec // it isn't empty
	before, err := c.db.Config(o.flag)
	if err == nil {
		_, err = c.db.Config(o.flag, o.on)
	}
	if err != nil {
		return err
	}
	err = c.with(rest, call)
	_, undone := c.db.Config(o.flag, before)
	return cmp.Or(err, undone)
}
