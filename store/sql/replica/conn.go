package replica

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/spool"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

// Limits holds the settings of a provider.
type Limits struct {
	Quota int64 // bytes of a database
	// Patience is how long a transaction may be idle while another waits for its turn. That one
	// waits twice as long. [capability.SQLState.Patient] changes both.
	Patience time.Duration
	// Owner is the app or instance that runs the statement. It may create MaxDatabases, or any
	// number if that is 0.
	Owner        string
	MaxDatabases int
	Fence        Fence
	// Volume is set for the writer of a volume, whose transactions may use the reserve of the disks.
	Volume bool
	// Spools keeps the large results of an [Object]; nil for none.
	Spools *spool.Store
	// Early lets a process with a Fence commit early; nil for never. Redo sends such commits again.
	Early *EarlyCommits
	Redo  Redo
}

// Conn is a guest's connection to a database, on the leader or a holder. It takes one of SQLite's
// connections for each statement, and keeps that only in a transaction or if it has state.
type Conn struct {
	group *Group
	key   key

	// patient identifies the transaction of a process that has kept the turn beyond a call, or is 0.
	patient atomic.Uint64
	heard   atomic.Pointer[time.Time] // nil if the guest is on this node

	mu        sync.Mutex // held during a call; guards the fields below
	db        *database  // nil before the first call
	sql       pooled     // without a Conn while it has none
	state     capability.SQLState
	txn       transaction
	functions capability.Functions
	computed  time.Duration // in this call
	idle      time.Time     // since when
	// The guest doesn't know yet that its transaction was rolled back, or that it has lost its state.
	evicted, lost bool
	repeated      bool      // this call has had an earlier attempt
	counted       bool      // among the open transactions
	incoming      *incoming // nil unless a file is being loaded
}

// Connect returns a connection to a database, which is created by the first transaction that
// writes. After an error that wraps [ErrAgain], it can only be closed.
func (g *Group) Connect(provider, name string) *Conn {
	c := &Conn{group: g, key: key{provider, name}}
	c.txn.conn = c
	return c
}

// Close rolls back an open transaction.
func (c *Conn) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.db != nil {
		c.drop()
		c.dropIncoming()
		c.group.release(c.db)
		c.db = nil
	}
}

// drop gives back SQLite's connection, with its transaction and its state, and ends the turn.
func (c *Conn) drop() {
	c.giveBack()
	c.txn.endTurn()
	c.endTransaction()
}

func (c *Conn) giveBack() {
	if c.sql.Conn != nil {
		c.lost = c.lost || c.sql.HasState()
		c.computed += c.sql.Computed()
		c.db.pool.give(c.sql)
		c.sql = pooled{}
	}
}

// Run runs a statement as described for [capability.SQLConn]. hasState reports whether the
// connection has more than the statement's state holds, such as temporary tables.
func (c *Conn) Run(
	ctx context.Context, call Call, s capability.Statement, l Limits,
) (r capability.Result, hasState bool, err error) {
	ctx, end, err := c.group.attempts.begin(ctx, call)
	if err != nil {
		return r, false, err
	}
	defer end()
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.open(); err != nil {
		return r, false, err
	}
	c.repeated = call.Attempt > 0
	c.txn.ctx, c.txn.limits, c.txn.readOnly, c.functions = ctx, l, s.ReadOnly, s.Functions
	c.txn.urgent = s.Urgent || l.Owner == capability.Operator
	if c.computed = 0; s.State != nil {
		undone := c.sql.Conn != nil && c.state.LastInsertID != s.State.LastInsertID // as after a job was sent
		if c.state = *s.State; undone {
			c.sql.Use(&c.txn, &c.state)
		}
	}
	r, err = c.runSequence(ctx, call, s)
	c.txn.ctx, c.idle = nil, time.Now()
	if c.txn.hasTurn && c.state.Patient {
		c.patient.CompareAndSwap(0, c.db.lastPatient.Add(1))
	}
	if isAgain(err) {
		c.drop()
		return capability.Result{Computed: c.computed}, false, err
	}
	if err != nil {
		r, err = capability.Result{Earlier: r.Earlier}, c.tellLoss(err)
	}
	if s.State != nil {
		*s.State = c.state
	}
	hasState = c.lost || c.incoming != nil || s.State == nil && c.state.Settings != ""
	if c.sql.Conn != nil {
		c.computed += c.sql.Computed()
		r.InTransaction, hasState = c.sql.InTransaction(), hasState || c.sql.HasState()
	}
	r.Computed = c.computed
	return r, hasState, err
}

// open opens the database for the first call.
func (c *Conn) open() (err error) {
	if c.db == nil {
		c.db, err = c.group.open(c.key)
	}
	return err
}

// tellLoss adds to the error of a statement that the connection has lost its state, if it has.
func (c *Conn) tellLoss(err error) error {
	if !c.lost {
		return err
	}
	c.lost = false
	return withLoss(err)
}

func withLoss(err error) error {
	return capability.Errorf(capability.FromError(err).Status, "%w; the connection has lost its temporary tables", err)
}

var errNoEffect = capability.Errorf(capability.Unavailable, "the statement had no effect")

func (c *Conn) run(ctx context.Context, call Call, s capability.Statement) (r capability.Result, err error) {
	if c.evicted {
		c.evicted = false
		return r, afterEviction(s.Text, c.txn.limits.Patience)
	}
	if c.lost {
		return r, errNoEffect
	}
	if err := c.confirm(ctx, s.Text); err != nil {
		return r, err
	}
	if r, done, err := c.repeat(ctx, call); done {
		return r, err
	}
	if s.Operation == capability.LoadFile {
		return r, c.load(ctx, s)
	}
	if err := c.db.awaitHealing(ctx, c.txn.limits.Patience); err != nil {
		c.drop()
		return r, err
	}
	if s.Operation == capability.RedoCommits {
		return r, c.redo(ctx, s)
	}
	if c.txn.hasTurn {
		if err := c.txn.checkFence(); err != nil {
			c.drop()
			return r, err
		}
	}
	args, committed := sqlite.ArgumentsOf(&s), false
	r.Rest = s.Spool
	for text := s.Text; text != "" && err == nil; {
		var changes *pages.Changes
		text, changes, err = c.runFirst(ctx, text, args, &r)
		complete := &r
		if text != "" || err != nil {
			complete = nil
		}
		c.beginTransaction(ctx, !committed)
		err = c.settle(ctx, call, changes, complete, err)
		committed = committed || changes != nil
	}
	if isDamage(err) {
		c.drop()
		err = cmp.Or(c.db.awaitHealing(ctx, c.txn.limits.Patience), again(err))
	}
	if committed && isAgain(err) && capability.FromError(err).Status != capability.Timeout {
		err = unsure(err)
	}
	return r, err
}

// afterEviction answers the first statement after a transaction was rolled back for being idle.
func afterEviction(text string, patience time.Duration) error {
	if word, _ := capability.Keyword(text); word == "ROLLBACK" && capability.EndsTransaction(text) {
		return nil
	}
	return capability.Errorf(capability.Conflict,
		"the transaction was rolled back, because it was idle for %s while another one waited to write", patience)
}

func (c *Conn) confirm(ctx context.Context, text string) error {
	if h := c.db.holder; h != nil {
		return h.beforeCall(ctx, c, text)
	}
	return c.db.confirm(ctx)
}

// repeat answers a call if an earlier attempt has committed something, or may have.
func (c *Conn) repeat(ctx context.Context, call Call) (r capability.Result, done bool, err error) {
	if call.Attempt > 0 {
		if err := c.db.newest().wait(ctx); err != nil || !c.db.valid() { // the earlier attempt may be in it
			return r, true, unsure(c.db.gone())
		}
	}
	switch found, certain := c.db.seat.State.committed(call); {
	case found != nil:
		if err := c.group.lender.awaitShown(ctx, c.key, c.db.file.State().Transactions); err != nil {
			return r, true, unsure(err)
		}
		if r, err = recall(found); err == nil {
			c.state.LastInsertID, c.state.Changes = r.LastInsertID, r.Changes
			c.state.TotalChanges += r.Changes
			c.state.Commits++
		}
		return r, true, err
	case !certain:
		return r, true, unsure(errors.New("the connection was lost, and the voters don't remember calls for that long"))
	case call.OnlyAsk:
		return r, true, capability.Errorf(capability.Conflict, "the connection to the leader of the databases was lost")
	}
	return r, false, nil
}

// runFirst runs the first statement of a text. It returns the others, and the changes that it has
// committed. A statement that fails may commit, too, as with ON CONFLICT FAIL.
func (c *Conn) runFirst(
	ctx context.Context, text string, args *sqlite.Arguments, r *capability.Result,
) (tail string, changes *pages.Changes, err error) {
	if word, _ := capability.Keyword(text); word == "VACUUM" && !c.txn.readOnly && (c.sql.Conn == nil || !c.sql.InTransaction()) {
		if err := c.makeRoomForVacuum(ctx); err != nil {
			return "", nil, err
		}
	}
	if c.sql.Conn == nil {
		// Writers that wait without a connection all use the same one, and find its cache warm.
		if writes(text) {
			if err := c.txn.takeTurn(); err != nil {
				return "", nil, err
			}
		}
		c.txn.epoch = c.db.file.State().Epoch
		if c.sql, err = c.db.pool.take(ctx, &c.txn, c.txn.epoch, c.state.Settings, c.functions.Declared); err != nil {
			return "", nil, err
		}
		c.sql.Use(&c.txn, &c.state)
	}
	if err := c.sql.SetFunctions(ctx, c.functions); err != nil {
		return "", nil, err
	}
	stmt, tail, err := c.sql.Prepare(ctx, text)
	if stmt == nil {
		return "", nil, err
	}
	if stmt.Writes() && (!c.sql.Reading() || c.txn.readOnly) { // otherwise, it takes the turn when it needs to
		if err := c.txn.takeTurn(); err != nil {
			stmt.Close()
			return "", nil, err
		}
	}
	began := time.Now()
	err = stmt.Run(ctx, args, r)
	c.db.ran(text[:len(text)-len(tail)], began)
	if why := c.db.file.Damage(); why != nil && c.sql.Broken() { // PRAGMA integrity_check returns such errors as rows
		return "", nil, why
	}
	if c.sql.Broken() {
		return "", nil, err
	}
	if changes = c.sql.Committed(); changes != nil && c.db.file.State().Epoch != c.txn.epoch {
		_ = changes.Close() // nothing in it is needed
		return "", nil, &pages.DamageError{Cause: "the transaction may have read blocks that the other voters have corrected"}
	}
	return tail, changes, err
}

// writes reports whether the first words of a statement show that it needs the turn.
func writes(text string) bool {
	word, rest := capability.Keyword(text)
	if word == "BEGIN" {
		word, _ = capability.Keyword(rest)
		return word == "IMMEDIATE" || word == "EXCLUSIVE"
	}
	return sqlite.ChangesRows(word)
}

// settle does what is left after a statement, which has failed unless failure is nil. If a
// transaction has ended, it waits until all that it has written or seen is replicated.
func (c *Conn) settle(ctx context.Context, call Call, changes *pages.Changes, r *capability.Result, failure error) error {
	defer c.endTransaction()
	if conn := c.sql.Conn; conn != nil && (conn.Broken() || !conn.InTransaction() && !conn.HasState()) {
		c.giveBack()
	}
	switch {
	case changes != nil && c.txn.limits.Early != nil:
		// The replicas don't remember the call of an early commit, so no other attempt may follow.
		return cmp.Or(c.commitInBurst(ctx, changes, c.group.remember(call, r), r != nil && !c.repeated), failure)
	case changes != nil:
		return cmp.Or(c.commit(changes, c.group.remember(call, r), nil).wait(ctx), failure)
	}
	failure = cmp.Or(c.awaitShown(ctx), failure)
	if c.txn.hasTurn && (c.sql.Conn == nil || !c.sql.Reading()) {
		seen := c.db.newest()
		if c.txn.followsEarlyCommit() {
			seen = nil
		}
		c.txn.endTurn()
		if seen.wait(ctx) != nil && ctx.Err() != nil {
			return capability.FromError(ctx.Err())
		}
	}
	if !c.db.valid() { // it may have read what another leader has written
		return c.db.gone()
	}
	return failure
}

func (c *Conn) commit(changes *pages.Changes, call *pb.CommittedCall, mark *pb.BurstMark) *batch {
	c.db.edits.Add(1)
	c.txn.hasTurn, c.txn.unconfirmed = false, false
	if h := c.db.holder; h != nil {
		return h.commit(changes, call, mark, c.txn.limits.Fence)
	}
	return c.db.enqueue(changes, call, mark, nil, c.db.passTurn)
}

// awaitShown waits until later readers on all nodes see what a statement has seen. If that fails,
// it rolls back the transaction, since the statement has had its effect on it.
func (c *Conn) awaitShown(ctx context.Context) (err error) {
	if h := c.db.holder; h != nil {
		err = h.afterStatement(ctx, &c.txn)
	} else {
		err = c.group.lender.awaitShown(ctx, c.key, c.txn.saw)
	}
	if err != nil && c.sql.Conn != nil && c.sql.InTransaction() {
		c.drop()
	}
	return err
}
