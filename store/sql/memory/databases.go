package memory

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
	"golang.org/x/sync/semaphore"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/spool"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

// maxOpen limits the connections of a process. Each has an SQLite of its own.
const maxOpen = 128

// databases are those of one process.
type databases struct {
	dir        string
	limit      int64
	budget     *sqlite.Budget
	size, open atomic.Int64
	app        string
	spools     *spool.Store

	mu  sync.Mutex // guards all, and the users of each
	all map[string]*database
}

// NewSession returns a session for [capability.MemoryProvider]. Its databases may have limit bytes
// together. dir is for temporary files. The node's budget may be nil.
func NewSession(caller capability.Caller, o capability.Observer, dir string, limit int64, node *ram.Budget) *capability.Session {
	grant := &capability.Grant{
		CapabilityId: capability.MemoryProvider, ProviderType: capability.TypeSQL,
		Permissions: []string{capability.SQLRead, capability.SQLWrite, "sql:database:*"},
	}
	ds := &databases{dir: dir, limit: limit, budget: sqlite.NewBudget(sqlite.NewCores(1)), all: map[string]*database{}}
	ds.app, ds.spools = caller.Database(), &spool.Store{Dir: dir, Memory: node}
	ds.budget.ChargeTo(node, ds.app)
	return capability.NewSession(caller, []*capability.Grant{grant}, ds, o)
}

// Find implements [capability.Directory].
func (ds *databases) Find(capability.Call) (any, error) { return ds, nil }

// Dialect implements [capability.SQL].
func (*databases) Dialect() capability.Dialect { return capability.SQLite }

// Connect implements [capability.SQL].
func (ds *databases) Connect(name string, _ bool) capability.SQLConn {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.all[name] == nil {
		ds.all[name] = &database{name: name, file: pages.NewChanges(nil, ds.dir), locks: semaphore.NewWeighted(maxOpen),
			turn: semaphore.NewWeighted(1)}
	}
	ds.all[name].users++
	return &conn{databases: ds, db: ds.all[name]}
}

// database is locked like a file with a rollback journal. One transaction writes at a time, and its
// commit waits for the readers.
type database struct {
	name  string
	users int
	file  *pages.Changes
	locks *semaphore.Weighted // a reader has one, and a commit all
	turn  *semaphore.Weighted
}

// conn implements [capability.SQLConn] and [sqlite.Source].
type conn struct {
	*databases

	db       *database
	sql      *sqlite.Conn    // nil until it is needed
	ctx      context.Context //nolint:containedctx // of the statement; SQLite's files get none
	state    *capability.SQLState
	readOnly bool
	reads    bool
	hasTurn  bool
}

var errLocked = capability.Errorf(capability.Conflict, "database is locked")

func (c *conn) Run(ctx context.Context, s capability.Statement) (r capability.Result, err error) {
	if c.ctx, c.state, c.readOnly = ctx, s.State, s.ReadOnly; c.sql == nil {
		if err := c.connect(); err != nil {
			return r, err
		}
	}
	c.sql.Use(c, s.State)
	r.Rest = c.spools.For(&s, c.app, c.limit)
	if err = c.sql.SetFunctions(ctx, s.Functions); err != nil {
		err = cmp.Or(c.settle(), err) // the connection may be broken
	}
	for text, args := s.Text, sqlite.ArgumentsOf(&s); text != "" && err == nil; {
		text, err = c.runFirst(ctx, text, args, &r)
		r.Computed += c.sql.Computed()
		err = cmp.Or(c.settle(), err)
	}
	r.Settle(r.Rest, err == nil)
	r.InTransaction = c.sql != nil && c.sql.InTransaction()
	return r, err
}

func (c *conn) connect() (err error) {
	if c.open.Add(1) > maxOpen {
		err = capability.Errorf(capability.Exhausted, "%d connections to databases in memory are open, which is the limit", maxOpen)
	} else {
		c.sql, err = sqlite.Open(c.ctx, c, c.dir, c.budget)
	}
	if err != nil {
		c.open.Add(-1)
		return err
	}
	c.sql.InMemory = true
	return nil
}

func (c *conn) runFirst(ctx context.Context, text string, args *sqlite.Arguments, r *capability.Result) (string, error) {
	stmt, tail, err := c.sql.Prepare(ctx, text)
	if stmt == nil {
		return "", err
	}
	if stmt.Writes() && !c.reads && !c.hasTurn {
		if err := c.lock(c.db.turn, 1); err != nil {
			stmt.Close()
			return "", err
		}
		c.hasTurn = true
	}
	return tail, stmt.Run(ctx, args, r)
}

// settle stores what a statement has committed, and ends the turn after a transaction.
func (c *conn) settle() (err error) {
	if c.sql.Broken() { // its statement has failed, and must store nothing
		c.disconnect()
	} else if changes := c.sql.Committed(); changes != nil {
		if err = c.lock(c.db.locks, maxOpen); err == nil {
			c.size.Add(changes.Size() - c.db.file.Size())
			err = c.db.file.Add(changes)
			c.db.locks.Release(maxOpen)
		}
		err = cmp.Or(err, changes.Close())
	}
	if err != nil {
		c.disconnect()
	}
	c.endTurn()
	return err
}

func (c *conn) lock(s *semaphore.Weighted, n int64) error {
	limit := c.Patience()
	if c.state.BusyTimeout != nil {
		limit = max(limit, *c.state.BusyTimeout)
	}
	ctx, cancel := context.WithTimeout(c.ctx, limit)
	defer cancel()
	if s.Acquire(ctx, n) != nil {
		return cmp.Or[error](c.ctx.Err(), errLocked)
	}
	return nil
}

func (c *conn) endTurn() {
	if c.hasTurn && !c.reads {
		c.hasTurn = false
		c.db.turn.Release(1)
	}
}

func (c *conn) disconnect() {
	if c.sql != nil {
		c.sql.Close()
		c.sql = nil
		c.open.Add(-1)
	}
}

func (c *conn) Close() {
	c.disconnect()
	c.endTurn()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.db.users--; c.db.users == 0 {
		delete(c.all, c.db.name)
		c.size.Add(-c.db.file.Size())
		_ = c.db.file.Close() // nothing in it is needed
	}
}

func (c *conn) Read() (pages.Reader, error) {
	err := c.lock(c.db.locks, 1)
	c.reads = err == nil
	return c.db.file, err
}

// Write doesn't wait for the turn: its holder would wait for this reader.
func (c *conn) Write() error {
	if c.readOnly {
		return capability.Errorf(capability.PermissionDenied, "the statement writes, but its transaction is read-only")
	}
	if c.hasTurn = c.hasTurn || c.db.turn.TryAcquire(1); !c.hasTurn {
		return errLocked
	}
	return nil
}

func (c *conn) Grow(size int64) error { return c.Spill(c.size.Load() + size - c.db.file.Size()) }

func (c *conn) Spill(size int64) error {
	if size > c.limit {
		return capability.Errorf(capability.Exhausted, "databases in memory may have %s together; raise that with --memory",
			humanize.IBytes(uint64(c.limit)))
	}
	return nil
}

func (*conn) Patience() time.Duration { return capability.DefaultTimeout }

// App returns no name, since each process has a core of its own for these databases.
func (*conn) App() string { return "" }

func (c *conn) Done() {
	if c.reads {
		c.reads = false
		c.db.locks.Release(1)
	}
}
