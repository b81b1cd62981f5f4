package sqlite

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fts5"
	"github.com/ncruces/go-sqlite3/ext/rtree"
	"github.com/ncruces/go-sqlite3/vfs"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqlitedriver"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// Source provides the database of a connection. Its errors become those of the statement.
type Source interface {
	// Read begins a transaction and returns what it sees. After an error, the connection is broken.
	Read() (pages.Reader, error)
	// Write is called before the transaction changes the database. It may return [ErrOutdated].
	Write() error
	// Grow returns an error unless the database may grow to a size.
	Grow(size int64) error
	// Spill returns an error unless the connection's temporary files may grow to a size.
	Spill(size int64) error
	// Patience is how long a statement may wait before it begins.
	Patience() time.Duration
	// App returns the app whose share of the cores a statement uses.
	App() string
	// Done ends the transaction.
	Done()
}

// Conn is a connection to SQLite. It may serve one guest after another, unless [Conn.HasState]. It
// is not safe for concurrent use.
type Conn struct {
	// InMemory says that the guest has opened :memory:, whose journal mode can't change.
	InMemory bool

	db     *sqlite3.Conn
	name   string // of its file layer
	dir    string // for temporary files
	memory memory
	cpu    computing

	source   Source
	state    *capability.SQLState // of the guest
	total    int64                // SQLite's count of changes before the current statement
	settings string               // that SQLite has; after Use, they may be those of the last guest
	dialect  dialect              // some of these settings

	references references
	functions  capability.Functions

	main      *pages.Changes // nil outside of a transaction
	wasEmpty  bool           // the last transaction began with an empty file
	committed bool           // SQLite has committed main
	commit    *pages.Changes // until Committed takes it
	spilled   int64          // bytes of temporary files
	undoing   []byte         // a buffer for a page; nil unless SQLite has read a large journal back
	vacuum    *vacuum        // nil unless one runs
	adds      bool           // the transaction has a statement that may add data

	compact    *temporary // nil unless the guest is reading the result of VACUUM INTO
	compacting bool

	cache    map[string]*Stmt // by the text from which they were prepared
	peeker   *sqlite3.Stmt
	text     string // begins with the statement that is prepared
	pragma   pragma // of that statement
	edits    bool   // that statement writes to the table sqlite_schema
	own      bool   // the statement isn't the guest's
	asObject bool
	stepping bool
	stale    bool  // SQLite's copy of the schema may lack entries
	failure  error // of the source, a file or the authorizer; SQLite knows only a code
	hasState bool
	broken   bool
}

// opened numbers the file layers. SQLite doesn't tell whose temporary file it opens, so each
// connection has its own.
var opened atomic.Uint64

// Open opens a connection. dir is for temporary files. ctx only limits the wait for memory.
func Open(ctx context.Context, source Source, dir string, budget *Budget) (_ *Conn, err error) {
	c := &Conn{
		name: "wasmatrix" + strconv.FormatUint(opened.Add(1), 10), dir: dir, memory: memory{budget: budget},
		cpu: computing{budget: budget}, source: source, state: &capability.SQLState{}, cache: map[string]*Stmt{},
	}
	if err := c.memory.open(ctx); err != nil {
		return nil, capability.FromError(err)
	}
	vfs.Register(c.name, files{c})
	err = c.guard(context.Background(), func() (err error) {
		c.db, err = sqlite3.OpenContext(sqlite3.WithMaxMemory(context.Background(), maxMemory), "file:main?vfs="+c.name)
		if err != nil {
			return err
		}
		return c.configure()
	})
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *Conn) configure() error {
	if err := c.memory.find(c.db); err != nil {
		return err
	}
	c.memory.enlargeStack()
	if err := c.chargeGrowth(); err != nil {
		return err
	}
	c.db.Limit(sqlite3.LIMIT_LENGTH, capability.MaxRows)
	defend := c.setDialect(sqlitedriver.Defensive, true)
	_, trust := c.db.Config(sqlite3.DBCONFIG_TRUSTED_SCHEMA, true) // SQLite's default; no function reaches outside
	return errors.Join(defend, trust, c.followZone(), fts5.Register(c.db), rtree.Register(c.db), c.db.SetAuthorizer(c.authorize),
		c.matchBlobs(), c.registerCompileOptions(),
		c.db.CreateFunction("load_extension", -1, sqlite3.DIRECTONLY, func(ctx sqlite3.Context, _ ...sqlite3.Value) {
			ctx.ResultError(errors.New("extensions can't be loaded; FTS5, JSON, R*Tree and the math functions are built in"))
		}),
		c.db.CreateFunction("wasmatrix_file", 1, sqlite3.DIRECTONLY, c.readFile),
		c.db.CreateFunction("wasmatrix_vacuumed", 1, sqlite3.DIRECTONLY, c.readCompact),
		c.db.CreateFunction("wasmatrix_columns", 1, sqlite3.DIRECTONLY, c.describeColumns),
		// SQLite's own function would tell about the statements of earlier guests.
		c.db.CreateFunction("total_changes", 0, sqlite3.INNOCUOUS, func(ctx sqlite3.Context, _ ...sqlite3.Value) {
			ctx.ResultInt64(c.state.TotalChanges + c.db.TotalChanges() - c.total)
		}))
}

// Use gives the connection to a guest, whose statements update the state. A transaction must stay
// with its guest.
func (c *Conn) Use(source Source, state *capability.SQLState) {
	c.source, c.state = source, state
	c.db.SetLastInsertRowID(state.LastInsertID)
}

// Settings returns the settings that the connection has, as in [capability.SQLState]. Changing them
// makes SQLite prepare its statements again.
func (c *Conn) Settings() string { return c.settings }

// Computed returns how long SQLite has computed since the last call.
func (c *Conn) Computed() (d time.Duration) {
	d, c.cpu.total = c.cpu.total, 0
	return d
}

// InTransaction reports whether a transaction was begun and hasn't ended.
func (c *Conn) InTransaction() bool { return !c.broken && !c.db.GetAutocommit() }

// Reading reports whether a transaction has begun to read the database.
func (c *Conn) Reading() bool { return c.main != nil }

// OnlyDeletes reports whether the transaction writes with nothing but DELETE, DROP or VACUUM.
func (c *Conn) OnlyDeletes() bool { return !c.adds }

// Vacuums reports whether the running statement is VACUUM.
func (c *Conn) Vacuums() bool { return c.vacuum != nil }

// HasState reports whether the connection has something of its guest that a [capability.SQLState]
// can't hold, such as temporary tables.
func (c *Conn) HasState() bool { return c.hasState || c.compact != nil }

// Broken reports whether the connection can only be closed.
func (c *Conn) Broken() bool { return c.broken }

// Discard breaks the connection, because it has cached changes that were not applied.
func (c *Conn) Discard() { c.broken = true }

// Reusable reports whether the connection is worth keeping for another guest.
func (c *Conn) Reusable() bool {
	return !c.broken && !c.HasState() && !c.InTransaction() && c.memory.charged == 0
}

// Committed returns the changes that the last statement has committed, or nil. The caller must
// close them. If it doesn't apply them to the database, it must close the connection too, which has
// cached them.
func (c *Conn) Committed() *pages.Changes {
	commit := c.commit
	c.commit = nil
	return commit
}

// Close rolls back an open transaction and frees the connection.
func (c *Conn) Close() {
	c.memory.release()
	if c.memory.env != nil {
		c.closeSQLite()
	}
	c.dropCompact()
	c.committed = false
	c.endTransaction()
	if commit := c.Committed(); commit != nil {
		_ = commit.Close() // nothing in it is needed
	}
	vfs.Unregister(c.name)
}

// closeSQLite frees SQLite's memory and closes its files. SQLite doesn't run for that: it may have
// been stopped in the middle of a statement, and a rollback would only take time.
func (c *Conn) closeSQLite() {
	_ = c.memory.env.Close() // only temporary files are closed
	c.db, c.memory.env, c.broken = nil, nil, true
}

// guard calls SQLite until ctx ends, and converts its errors. The library panics when it is out of
// memory.
func (c *Conn) guard(ctx context.Context, call func() error) (err error) {
	c.failure = nil
	defer func() {
		if p := recover(); p != nil {
			c.broken, err = true, c.panicError(ctx, p)
		}
	}()
	if c.db != nil {
		if err := c.cpu.begin(ctx, c.source.App(), c.source.Patience()); err != nil {
			return err
		}
		defer c.cpu.end()
		c.db.SetInterrupt(interrupt{ctx, c})
		defer c.memory.stopWith(ctx, &c.broken)()
	}
	if err := call(); err != nil {
		return c.convert(ctx, err)
	}
	return nil
}

// interrupt is the context that SQLite checks every thousand steps.
type interrupt struct {
	context.Context //nolint:containedctx // the library takes no other hook

	conn *Conn
}

// Err returns an error if the statement should end. It may let others compute first.
func (i interrupt) Err() error {
	err := i.conn.memory.charge()
	if err == nil {
		err = i.conn.memory.await(i.Context, &i.conn.cpu)
	}
	if err != nil {
		i.conn.broken = true
		return i.conn.fail(err, sqlite3.INTERRUPT)
	}
	i.conn.cpu.pass()
	return i.Context.Err()
}

// fail remembers why a statement fails, and returns the code for SQLite.
func (c *Conn) fail(why, code error) error {
	if c.failure == nil {
		c.failure = why
	}
	return code
}
