package sqlite

import (
	"cmp"
	"context"
	"errors"
	"math"
	"regexp"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqlitedriver"
)

// A connection keeps this many prepared statements, if their text isn't longer.
const (
	maxCached     = 100
	maxCachedText = 8 << 10
)

// Stmt is a prepared statement. It must be run or closed before the next one is prepared.
type Stmt struct {
	conn    *Conn
	stmt    *sqlite3.Stmt
	text    string
	keyword string
	options []option // that it needs
	names   []string // of the parameters, with their prefix; empty for ?
	tail    string
	cached  bool
	limited bool // it was rewritten, so other guests must not find it in the cache
	edits   bool // it edits the schema or sets its version

	columns  []capability.Column
	prepared int // how often SQLite had prepared it again when columns was read
}

// Prepare prepares the first statement of a text. tail has the others, or is empty. The statement
// is nil if there is none.
func (c *Conn) Prepare(ctx context.Context, text string) (s *Stmt, tail string, err error) {
	s, cached := c.cache[text]
	// Only the authorizer knows whether a statement edits the schema, and it must be asked each time.
	cacheable := !c.mayEditSchema()
	cached = cached && cacheable
	if !cached {
		s = &Stmt{conn: c, prepared: -1}
		var rest string
		if s.keyword, rest = capability.Keyword(text); s.keyword == "" && rest == "" {
			return nil, "", nil
		}
		s.options = optionsOf(s.keyword, rest)
	}
	// A statement that is prepared already notices by itself if other connections have changed the
	// schema. A new one may not, and SQLite can't look before each statement of a transaction.
	look := !c.InTransaction() && (!cached || s.keyword == "BEGIN" || s.keyword == "SAVEPOINT")
	if s.keyword == "PRAGMA" && unlocksSchema.MatchString(text) { // it must work while the schema is malformed
		look = false
	}
	if cached && !look && !c.stale && c.settings == c.state.Settings {
		return s, s.tail, nil
	}
	err = c.guard(ctx, func() error {
		err := c.applySettings()
		// In a check, FTS5 would compare with what it has cached, and report damage.
		checks := s.keyword == "PRAGMA" && checksIntegrity.MatchString(text)
		if err == nil && (c.stale || checks) && !c.InTransaction() {
			err = c.forgetSchema()
		}
		if err == nil && look {
			_, err = c.peek()
		}
		if err != nil || cached {
			return err
		}
		return c.with(s.options, func() error { return s.prepare(text) })
	})
	if err != nil || s.stmt == nil {
		return nil, "", err
	}
	// PRAGMA and EXPLAIN are evaluated when they are prepared.
	if cacheable && !cached && !s.limited && s.keyword != "PRAGMA" && s.keyword != "EXPLAIN" && len(text) <= maxCachedText {
		c.keep(text, s)
	}
	return s, s.tail, nil
}

var (
	checksIntegrity = regexp.MustCompile(`^(?i)[^;]*(integrity|quick)_check`)
	unlocksSchema   = regexp.MustCompile(`^(?i)[^;]*(` + writableSchema + `|` + sqlitedriver.PragmaPrefix + `)`)
)

// sequenceTable matches what follows CREATE in the output of sqlite3's .dump.
var sequenceTable = regexp.MustCompile(`^(?i)\s+TABLE IF NOT EXISTS sqlite_sequence\s*\(name,\s*seq\)\s*(;|$)`)

// optionsOf returns the options that a statement needs.
func optionsOf(keyword, rest string) []option {
	switch {
	case keyword == "VACUUM", keyword == "ALTER": // they parse the schema again, which other programs may have written
		return []option{{sqlite3.DBCONFIG_DQS_DDL, true}, {sqlite3.DBCONFIG_DQS_DML, true}}
	case keyword == "CREATE" && sequenceTable.MatchString(rest):
		return []option{{sqlite3.DBCONFIG_DEFENSIVE, false}, {sqlite3.DBCONFIG_WRITABLE_SCHEMA, true}}
	}
	return nil
}

func (s *Stmt) prepare(text string) (err error) {
	c := s.conn
	c.text, c.pragma, c.edits = text, pragma{}, false
	if s.stmt, s.tail, err = s.compile(text); c.asObject {
		err = withOffset(err, text)
	}
	c.text, s.text = "", text[:len(text)-len(s.tail)]
	s.edits = c.edits && (s.keyword == "PRAGMA" || c.mayEditSchema() && (ChangesRows(s.keyword) || s.keyword == "WITH"))
	if word, rest := capability.Keyword(s.tail); word == "" && rest == "" {
		s.tail = ""
	}
	if c.pragma.name != "" {
		err = s.preparePragma(c.pragma, err)
	}
	if err != nil || s.stmt == nil {
		return cmp.Or(err, s.stmt.Close())
	}
	for n := range s.stmt.BindCount() {
		s.names = append(s.names, s.stmt.BindName(n+1))
	}
	return nil
}

// preparePragma does what is left after SQLite has prepared a pragma, or has failed to.
func (s *Stmt) preparePragma(p pragma, failure error) error {
	c := s.conn
	switch {
	case c.broken:
		return failure
	case p.sets && p.name == "foreign_keys" && c.InTransaction():
		return cmp.Or(failure, c.suspendForeignKeys(!p.isOn()))
	case p.sets && c.dialect.setting(p.name) != nil:
		return cmp.Or(failure, c.setDialect(p.name, p.isOn()), c.noteSetting(p.name))
	case p.sets && p.name == writableSchema:
		return cmp.Or(failure, c.setWritableSchema(p.isOn() && !c.dialect.defensive), c.noteSetting(p.name))
	case p.sets && isSetting(p.name):
		return cmp.Or(failure, c.noteSetting(p.name))
	case failure != nil, s.keyword != "PRAGMA":
		return failure
	}
	query, err := c.answer(p)
	if err != nil || query == "" {
		return err
	}
	if err = s.stmt.Close(); err == nil {
		s.stmt, _, err = c.db.Prepare(query)
	}
	return err
}

// keep adds a statement to the cache. If that is full, a random one leaves it.
func (c *Conn) keep(text string, s *Stmt) {
	for other, old := range c.cache {
		if len(c.cache) < maxCached {
			break
		}
		delete(c.cache, other)
		old.cached = false
		old.Close()
	}
	c.cache[text], s.cached = s, true
}

// Writes reports whether the statement may change a database.
func (s *Stmt) Writes() bool { return s.keyword != "EXPLAIN" && !s.stmt.ReadOnly() }

// adds reports whether the statement may add data, apart from what its triggers do.
func (s *Stmt) adds() bool {
	switch s.keyword {
	case "DELETE", "DROP", "VACUUM", "BEGIN":
		return false
	}
	return s.Writes()
}

// Close releases a statement that isn't run.
func (s *Stmt) Close() {
	if !s.cached && !s.conn.broken {
		_ = s.stmt.Close() // it repeats the error of the last run
	}
}

// Run runs the statement. It replaces the columns and rows of the result, and adds to its changes.
// If the result has a spool as its Rest, that gets the later parts.
func (s *Stmt) Run(ctx context.Context, args *Arguments, r *capability.Result) error {
	c := s.conn
	defer s.Close()
	r.Columns = nil
	r.DropRows()
	err := c.guard(ctx, func() error {
		if err := args.bind(s); err != nil {
			return err
		}
		err := s.run(r)
		if !c.broken && !c.InTransaction() {
			err = cmp.Or(err, c.forgetReferences())
		}
		if c.commit != nil {
			c.state.Commits++
		}
		return err
	})
	if !c.broken {
		c.memory.settle()
		if over := c.memory.charge(); over != nil {
			c.broken, err = true, over
		}
	}
	if c.broken && err == nil {
		err = cmp.Or(ctx.Err(), c.failure, error(errMemory))
	}
	return err
}

func (s *Stmt) run(r *capability.Result) error {
	c, step := s.conn, func() error { return s.step(r) }
	c.adds = s.adds() || c.adds && c.InTransaction()
	switch s.keyword {
	case "VACUUM":
		c.vacuum = &vacuum{}
		defer func() { c.vacuum = nil }()
	case "DROP":
		return c.drop(s.text, step)
	case "COMMIT", "END", "RELEASE":
		return c.commitUnlessOrphans(step)
	}
	if s.edits && s.Writes() {
		return c.editSchema(step)
	}
	return c.with(s.options, step)
}

func (s *Stmt) step(r *capability.Result) error {
	c := s.conn
	c.total, c.stepping = c.db.TotalChanges(), true
	c.memory.setChanges(c.state.Changes)
	err := s.readRows(r)
	c.stepping, c.memory.result = false, 0
	if err != nil && !errors.Is(err, sqlite3.BUSY) && s.stmt.Busy() && s.Writes() { // a reset would keep its changes
		c.broken = true
	}
	if c.broken {
		return err
	}
	_ = s.stmt.Reset() // it repeats the error
	s.count(r, err == nil)
	return cmp.Or(err, s.stmt.ClearBindings())
}

func (s *Stmt) readRows(r *capability.Result) error {
	more := s.stmt.Step()
	r.Columns = s.describe() // the first step prepares it again if the schema has changed
	var part capability.Values
	most, full, tooLarge := capability.MaxRows, math.MaxInt, capability.ErrTooManyRows
	if r.Rest != nil {
		most, full, tooLarge = capability.MaxPart, capability.FirstPart, errLargeRow
	}
	for ; more; more = s.stmt.Step() {
		for n := range r.Columns {
			if part = part.Append(s.value(n)); len(part) > most {
				return tooLarge
			}
		}
		if s.conn.memory.result = int64(len(r.Rows) + len(part)); len(part) >= full {
			if err := r.AddPart(part); err != nil {
				return err
			}
			if part = part[:0]; full == capability.FirstPart { // the result has kept its memory
				part, full = nil, capability.LaterPart
			}
			s.conn.cpu.pass()
		}
	}
	if err := s.stmt.Err(); err != nil {
		return err
	}
	err := r.AddPart(part)
	s.conn.broken = s.conn.broken || err != nil && s.Writes() // it has ended, but must have no effect
	return err
}

var errLargeRow = capability.Errorf(capability.Exhausted,
	"a row of the result is larger than %d MiB; select fewer columns, or parts of values with substr", capability.MaxRows>>20)

func (s *Stmt) describe() []capability.Column {
	if prepared := s.stmt.Status(sqlite3.STMTSTATUS_REPREPARE, false); prepared != s.prepared {
		s.prepared, s.columns = prepared, nil
		for n := range s.stmt.ColumnCount() {
			s.columns = append(s.columns, capability.Column{Name: s.stmt.ColumnName(n), Type: s.stmt.ColumnDeclType(n)})
		}
	}
	return s.columns
}

func (s *Stmt) value(n int) capability.Value {
	switch s.stmt.ColumnType(n) {
	case sqlite3.INTEGER:
		return capability.Value{Kind: capability.Integer, Int: s.stmt.ColumnInt64(n)}
	case sqlite3.FLOAT:
		return capability.Value{Kind: capability.Real, Float: s.stmt.ColumnFloat(n)}
	case sqlite3.TEXT:
		return capability.Value{Kind: capability.Text, Bytes: s.stmt.ColumnRawText(n)}
	case sqlite3.BLOB:
		return capability.Value{Kind: capability.Blob, Bytes: s.stmt.ColumnRawBlob(n)}
	}
	return capability.Value{}
}

// count updates the counters after a run.
func (s *Stmt) count(r *capability.Result, succeeded bool) {
	c := s.conn
	c.state.Changes = c.db.Changes()
	c.state.TotalChanges += c.db.TotalChanges() - c.total
	if succeeded && (ChangesRows(s.keyword) || s.keyword == "WITH" && s.Writes()) {
		r.Changes += c.state.Changes
	}
	c.state.LastInsertID = c.db.LastInsertRowID()
	r.LastInsertID = c.state.LastInsertID
}

// ChangesRows reports whether statements that begin with a keyword always write.
func ChangesRows(keyword string) bool {
	return keyword == "INSERT" || keyword == "UPDATE" || keyword == "DELETE" || keyword == "REPLACE"
}
