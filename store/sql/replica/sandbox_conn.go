package replica

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

// SandboxConn is a guest's connection to a database of a [Sandbox]. It answers as a [Conn] does. It
// is a type of its own so that no path leads from it to the log.
type SandboxConn struct {
	sandbox *Sandbox
	key     key
	patient atomic.Uint64 // as in [Conn]

	mu            sync.Mutex // held during a call; guards the fields below
	db            *branch    // nil before the first call
	sql           pooled     // without a Conn while it has none
	state         capability.SQLState
	txn           sandboxTransaction
	idle          time.Time // since when
	evicted, lost bool      // as in [Conn]
	incoming      *incoming
}

// Connect returns a connection to a database, which is empty if it doesn't exist.
func (s *Sandbox) Connect(provider, name string) *SandboxConn {
	c := &SandboxConn{sandbox: s, key: key{provider, name}}
	c.txn.conn = c
	return c
}

// Close rolls back an open transaction.
func (c *SandboxConn) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.db != nil {
		c.giveBack()
		c.txn.endTurn()
		c.dropIncoming()
		c.sandbox.release(c.db)
		c.db = nil
	}
}

func (c *SandboxConn) giveBack() {
	if c.sql.Conn != nil {
		c.lost = c.lost || c.sql.HasState()
		c.db.pool.give(c.sql)
		c.sql = pooled{}
	}
}

// Run runs a statement as described for [capability.SQLConn], but none of those that follow it. Of
// the limits, it applies the quota and the patience.
func (c *SandboxConn) Run(ctx context.Context, s capability.Statement, l Limits) (r capability.Result, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.db == nil {
		if c.db, err = c.sandbox.open(ctx, c.key); err != nil {
			return r, capability.FromError(err)
		}
	}
	c.txn.ctx, c.txn.limits, c.txn.readOnly = ctx, l, s.ReadOnly
	c.txn.urgent = s.Urgent || l.Owner == capability.Operator
	if s.State != nil {
		c.state = *s.State
		defer func() { *s.State = c.state }()
	}
	if c.sql.Conn != nil {
		c.sql.Use(&c.txn, &c.state)
	}
	err = c.run(ctx, s, &r)
	c.txn.ctx, c.idle = nil, time.Now()
	if c.txn.hasTurn && c.state.Patient {
		c.patient.CompareAndSwap(0, c.db.lastPatient.Add(1))
	}
	if err != nil {
		r = capability.Result{Computed: r.Computed}
		if c.lost {
			c.lost, err = false, withLoss(err)
		}
	}
	r.InTransaction = c.sql.Conn != nil && c.sql.InTransaction()
	return r, err
}

func (c *SandboxConn) run(ctx context.Context, s capability.Statement, r *capability.Result) (err error) {
	switch {
	case c.evicted:
		c.evicted = false
		return afterEviction(s.Text, c.txn.limits.Patience)
	case c.lost:
		return errNoEffect
	case s.Operation == capability.LoadFile:
		if err = c.load(ctx, s); err != nil {
			c.dropIncoming()
		}
		return err
	}
	r.Rest = s.Spool
	for text, args := s.Text, sqlite.ArgumentsOf(&s); text != "" && err == nil; {
		text, err = c.runFirst(ctx, text, s.Functions, args, r)
		err = cmp.Or(c.settle(r), err)
	}
	return err
}

// runFirst runs the first statement of a text, and returns the others.
func (c *SandboxConn) runFirst(
	ctx context.Context, text string, functions capability.Functions, args *sqlite.Arguments, r *capability.Result,
) (tail string, err error) {
	if c.sql.Conn == nil {
		if writes(text) {
			if err := c.txn.takeTurn(); err != nil {
				return "", err
			}
		}
		c.txn.epoch = c.db.file.State().Epoch
		if c.sql, err = c.db.pool.take(ctx, &c.txn, c.txn.epoch, c.state.Settings, functions.Declared); err != nil {
			return "", err
		}
		c.sql.Use(&c.txn, &c.state)
	}
	if err := c.sql.SetFunctions(ctx, functions); err != nil {
		return "", err
	}
	stmt, tail, err := c.sql.Prepare(ctx, text)
	if stmt == nil {
		return "", err
	}
	if stmt.Writes() && (!c.sql.Reading() || c.txn.readOnly) {
		if err := c.txn.takeTurn(); err != nil {
			stmt.Close()
			return "", err
		}
	}
	return tail, stmt.Run(ctx, args, r)
}

// settle applies what a statement has committed, and gives back what it no longer needs.
func (c *SandboxConn) settle(r *capability.Result) (err error) {
	if conn := c.sql.Conn; conn != nil {
		r.Computed += conn.Computed()
		if !conn.Broken() {
			err = c.commit(conn.Committed())
		}
		if conn.Broken() || !conn.InTransaction() && !conn.HasState() {
			c.giveBack()
		}
	}
	if c.sql.Conn == nil || !c.sql.Reading() {
		c.txn.endTurn()
	}
	return err
}

// commit applies changes, which may be nil.
func (c *SandboxConn) commit(changes *pages.Changes) error {
	if changes == nil {
		return nil
	}
	err := c.sandbox.commit(c.db, changes, false)
	if err != nil {
		c.sql.Discard()
	}
	return err
}

// evict is like [Conn.evict].
func (c *SandboxConn) evict(idle time.Duration) {
	if !c.mu.TryLock() {
		return
	}
	defer c.mu.Unlock()
	if !c.txn.hasTurn || time.Since(c.idle) < idle || c.state.Patient && (c.txn.urgent || c.db.urgent.Load() == 0) {
		return
	}
	c.giveBack()
	c.txn.endTurn()
	c.evicted = true
}

// load runs [capability.LoadFile].
func (c *SandboxConn) load(ctx context.Context, s capability.Statement) error {
	args := slices.Collect(s.Args.All())
	switch {
	case s.ReadOnly:
		return errReadOnly
	case len(args) != 2, c.sql.Conn != nil:
		return errLoadOrder
	}
	at, part, ends := args[0].Int, args[1].Bytes, args[1].Kind == capability.Null
	if at == 0 && !ends {
		c.dropIncoming()
		now := c.db.file.State()
		c.incoming = &incoming{pages.NewChanges(nil, c.sandbox.cfg.Dir), now.Epoch, now.Transactions}
	}
	switch {
	case c.incoming == nil || c.incoming.Size() != at:
		return errLoadOrder
	case ends:
		return c.commitIncoming(ctx)
	case at+int64(len(part)) > c.txn.limits.Quota:
		return quotaError(c.key, c.txn.limits.Quota)
	}
	if err := c.sandbox.cfg.Room(int64(len(part))); err != nil {
		return err
	}
	_, err := c.incoming.WriteAt(part, at)
	return err
}

func (c *SandboxConn) commitIncoming(ctx context.Context) error {
	file := c.incoming
	if err := file.complete(ctx, c.db.pool, &c.txn); err != nil {
		return err
	}
	if err := c.txn.claimTurn(adminClaim); err != nil {
		return err
	}
	defer c.txn.endTurn()
	switch now := c.db.file.State(); {
	case now.Epoch != file.epoch:
		return errReplaced
	case now.Transactions != file.transactions:
		return errLoadLate
	case now.Size == 0 && file.Size() == 0:
		c.dropIncoming()
		return nil
	}
	c.incoming = nil
	return c.sandbox.commit(c.db, file.Changes, true)
}

func (c *SandboxConn) dropIncoming() {
	if c.incoming != nil {
		_ = c.incoming.Close() // nothing in it is needed
		c.incoming = nil
	}
}

// sandboxTransaction is the [transaction] of a [SandboxConn].
type sandboxTransaction struct {
	conn *SandboxConn

	// Of the current call.
	ctx              context.Context //nolint:containedctx // SQLite calls back without one
	limits           Limits
	readOnly, urgent bool

	epoch   uint64 // as in [transaction]
	hasTurn bool
	view    *pages.BranchView // nil while it doesn't read
}

func (t *sandboxTransaction) takeTurn() error {
	switch {
	case t.readOnly:
		return errReadOnly
	case t.hasTurn:
		return nil
	}
	return t.claimTurn(claim{patience: t.limits.Patience, busyTimeout: t.conn.state.BusyTimeout, urgent: t.urgent})
}

func (t *sandboxTransaction) claimTurn(c claim) error {
	db := t.conn.db
	if c.urgent {
		db.urgent.Add(1)
		defer db.urgent.Add(-1)
	}
	w := c.watch(db.currentWriter)
	defer w.end()
	select {
	case db.turn <- struct{}{}:
	case <-t.ctx.Done():
		return capability.FromError(t.ctx.Err())
	case <-w.over:
		return w.failure(db.name)
	}
	t.hasTurn = true
	t.conn.patient.Store(0)
	db.writer.Store(t.conn)
	return nil
}

func (t *sandboxTransaction) endTurn() {
	if t.hasTurn {
		t.hasTurn = false
		t.conn.db.writer.Store(nil)
		<-t.conn.db.turn
	}
}

// Read implements [sqlite.Source].
func (t *sandboxTransaction) Read() (pages.Reader, error) {
	t.view = t.conn.db.file.View()
	if t.view.State.Epoch != t.epoch {
		t.Done()
		return nil, errReplaced
	}
	return t.view, nil
}

// Write takes the turn for a transaction that has only read so far.
func (t *sandboxTransaction) Write() error {
	if t.hasTurn {
		return nil
	}
	if !t.readOnly && t.isOutdated() {
		return sqlite.ErrOutdated
	}
	if err := t.takeTurn(); err != nil {
		return err
	}
	if t.isOutdated() {
		t.endTurn()
		return sqlite.ErrOutdated
	}
	return nil
}

func (t *sandboxTransaction) isOutdated() bool { return t.conn.db.file.State() != t.view.State }

// Grow checks the quota.
func (t *sandboxTransaction) Grow(size int64) error {
	now := t.view.Size()
	if over := size - t.limits.Quota; over > 0 && size > now && (over > overQuota || now == 0 || !t.conn.sql.OnlyDeletes()) {
		return quotaError(t.conn.key, t.limits.Quota)
	}
	return nil
}

// Spill checks the size of temporary files.
func (t *sandboxTransaction) Spill(size int64) error {
	if err := spillQuota(size, max(t.limits.Quota, t.conn.db.file.State().Size)); err != nil {
		return err
	}
	return t.Change(size)
}

// Change implements [sqlite.Sparse].
func (t *sandboxTransaction) Change(size int64) error {
	if checkDue(size) {
		return t.conn.sandbox.cfg.Room(checkEvery)
	}
	return nil
}

// Overwrite implements [sqlite.Sparse].
func (*sandboxTransaction) Overwrite(int64) error { return nil }

// Short implements [sqlite.Sparse]. A sandbox always gives room back early.
func (*sandboxTransaction) Short() bool { return true }

// Patience returns the provider's timeout.
func (t *sandboxTransaction) Patience() time.Duration { return t.limits.Patience }

// App returns no name, since a sandbox has a core of its own.
func (*sandboxTransaction) App() string { return "" }

// Done closes the view.
func (t *sandboxTransaction) Done() {
	if t.view != nil {
		t.view.Close()
		t.view = nil
	}
}
