package sqlite

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqlitedriver"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

// dialect holds the settings that are no pragmas of SQLite. Package sqlitedriver describes them.
type dialect struct {
	// lenient is off by default, because it turns the misspelled name of a column in double quotes
	// into text.
	lenient   bool
	limits    bool
	likeBlobs bool
	defensive bool
}

// setting returns the field for the name of a pragma, or nil.
func (d *dialect) setting(name string) *bool {
	switch name {
	case sqlitedriver.Lenient:
		return &d.lenient
	case sqlitedriver.Limits:
		return &d.limits
	case sqlitedriver.LikeBlobs:
		return &d.likeBlobs
	case sqlitedriver.Defensive:
		return &d.defensive
	}
	return nil
}

// query returns the statement that reads a setting.
func (d *dialect) query(name string) string {
	return fmt.Sprintf("SELECT %t AS %s", *d.setting(name), name)
}

func (d *dialect) takesLimits() bool { return d.lenient || d.limits }

func (c *Conn) setDialect(name string, on bool) error {
	*c.dialect.setting(name) = on
	_, schema := c.db.Config(sqlite3.DBCONFIG_DQS_DDL, c.dialect.lenient)
	_, rows := c.db.Config(sqlite3.DBCONFIG_DQS_DML, c.dialect.lenient)
	_, defend := c.db.Config(sqlite3.DBCONFIG_DEFENSIVE, c.dialect.defensive)
	return cmp.Or(schema, rows, defend)
}

// likeAt is the index of likeFunc in SQLite's table of functions.
const likeAt = 135

// matchBlobs lets LIKE and GLOB follow the dialect. Our SQLite is compiled to answer false for a
// blob, unless that has been read as text. Replacing the functions instead would keep SQLite from
// using indexes for them.
//
// Expressions of the schema, as in an index or a CHECK, never match blobs. Their results are
// stored, so they must be the same for all guests.
func (c *Conn) matchBlobs() error {
	env := c.memory.env
	table := *env.X__indirect_function_table()
	like, ok := table[likeAt].(func(call, count, values int32))
	if !ok {
		return errors.New("this version of SQLite keeps its function for LIKE in an unknown place")
	}
	table[likeAt] = func(call, count, values int32) {
		if c.dialect.likeBlobs && !c.memory.isCalledBySchema(call) {
			const pointerSize = 4
			env.Xsqlite3_value_text(c.memory.pointerAt(values))
			env.Xsqlite3_value_text(c.memory.pointerAt(values + pointerSize))
		}
		like(call, count, values)
	}
	return nil
}

// compile is like [Conn.compile], but accepts a DELETE or UPDATE with a LIMIT if the dialect does.
func (s *Stmt) compile(text string) (stmt *sqlite3.Stmt, tail string, err error) {
	c := s.conn
	explained := strings.TrimPrefix(text, "EXPLAIN QUERY PLAN ") // this is how drivers prepare a statement
	prefix := text[:len(text)-len(explained)]
	var l sqltext.Limited
	word, _ := capability.Keyword(explained)
	if c.dialect.takesLimits() && (word == "DELETE" || word == "UPDATE" || word == "WITH") {
		l, s.limited = sqltext.ParseLimited(explained)
	}
	if !s.limited {
		return c.compile(text)
	}
	key, err := c.texts(`SELECT printf('"%w"', c.name) FROM pragma_table_list(?1) t, pragma_table_info(t.name, t.schema) c
		WHERE t.wr AND c.pk AND t.schema = (SELECT schema FROM pragma_table_list(?1)
			WHERE ?2 = '' OR schema = lower(?2) ORDER BY schema = 'temp' DESC)`, l.Table, l.Schema)
	if err != nil {
		return nil, "", err
	}
	stmt, _, err = c.compile(prefix + l.Rewrite(cmp.Or(strings.Join(key, ", "), "_rowid_")))
	return stmt, explained[l.Size:], err
}
