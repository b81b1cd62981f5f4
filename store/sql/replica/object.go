package replica

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

// Object is the connection of a Durable Object to its database, on the leader. Its first write
// begins a transaction, which [Object.Commit] passes on without waiting. It reads its own commits
// before they are replicated. So whatever it tells others must wait for [Object.Gate].
//
// It is not safe for concurrent use. After [Object.Err], it can only be closed.
type Object struct {
	conn   Conn // has a connection of SQLite that is not the pool's
	limits func() (Limits, error)
	name   *string // that the next transaction stores, or nil
	open   *pending
	held   bool   // the transaction outlasts Commit
	edits  uint64 // those of the database at the first statement
	err    error

	flushed atomic.Bool // it is closed, and all its commits are replicated
}

// pending is a transaction that gates wait for.
type pending struct {
	written bool // it has run a statement that writes, after its beginning
	ended   chan struct{}
	batch   *batch // set before ended is closed, like err
	err     error
}

// OpenObject opens a database of the default provider.
func (g *Group) OpenObject(ctx context.Context, database string, limits func() (Limits, error)) (*Object, error) {
	d, err := g.use(ctx, key{capability.TypeSQL, database})
	if err != nil {
		return nil, err
	}
	o := &Object{limits: limits, conn: Conn{group: g, key: d.key, db: d}}
	o.conn.txn.conn, o.conn.txn.epoch, o.conn.state.Settings = &o.conn, d.file.State().Epoch, capability.LenientSyntax
	o.conn.state.ByPosition, o.conn.state.Zone = true, "UTC" // as at Cloudflare
	return o, nil
}

// Name returns the stored name, or nil. A given name is stored with the first write instead.
func (o *Object) Name(ctx context.Context, given *string) (*string, error) {
	if o.name = given; given != nil || o.conn.db.tip().size == 0 {
		return given, nil
	}
	r, err := o.Run(ctx, capability.Statement{Text: fact.ObjectNameQuery}, true)
	if v, _, ok := r.Rows.Next(); ok && err == nil {
		o.name = new(string(v.Bytes))
	}
	return o.name, o.Commit(ctx)
}

// Err returns why the object's memory may no longer match its database, or nil.
func (o *Object) Err() error { return o.err }

// Outdated reports whether somebody else has changed, loaded, restored or deleted the database.
func (o *Object) Outdated() bool {
	return o.edited() || o.conn.db.file.State().Epoch != o.conn.txn.epoch
}

// edited reports whether somebody else has written since the object's first statement.
func (o *Object) edited() bool { return o.conn.sql.Conn != nil && o.conn.db.edits.Load() != o.edits }

var errEdited = capability.Errorf(capability.Conflict, "its database was changed from outside; try it again")

// Run runs statements. own says that they come from the node. The result's Changes include those of
// triggers.
func (o *Object) Run(ctx context.Context, s capability.Statement, own bool) (r capability.Result, err error) {
	if o.err = cmp.Or(o.err, o.takeTurn(ctx)); o.err != nil {
		return r, o.err
	}
	if s.State != nil { // the object has the rest of the state
		o.conn.state.Zone = s.State.Zone
	}
	c, args := &o.conn, sqlite.ArgumentsOf(&s)
	before := c.state.TotalChanges
	r.Rest = c.txn.limits.Spools.For(&s, c.txn.limits.Owner, c.txn.limits.Quota)
	for text := s.Text; text != "" && err == nil; {
		text, err = o.runFirst(ctx, text, args, &r, own)
	}
	r.Changes, r.Computed = c.state.TotalChanges-before, c.sql.Computed()
	if c.sql.Broken() || o.open != nil && !c.sql.InTransaction() { // earlier writes of the task are lost
		o.err = cmp.Or[error](err, errReplaced)
	}
	err = cmp.Or(err, o.err)
	r.Settle(r.Rest, err == nil)
	return r, err
}

// takeTurn keeps others from writing until Commit.
func (o *Object) takeTurn(ctx context.Context) (err error) {
	c, t := &o.conn, &o.conn.txn
	if t.ctx = ctx; t.hasTurn || o.err != nil {
		return nil
	}
	if t.limits, err = o.limits(); err != nil {
		return err
	}
	if err := c.db.awaitHealing(ctx, t.limits.Patience); err != nil {
		return err
	}
	until(ctx, adminPatience, func() bool { // the voters may be gathering
		err = c.db.takeTurn(ctx, claim{patience: t.limits.Patience})
		return !isAgain(err) || !c.db.valid()
	})
	if t.hasTurn = err == nil; err == nil && c.sql.Conn == nil {
		if c.sql.Conn, err = sqlite.Open(ctx, t, c.db.pool.dir, c.db.pool.budget); err == nil {
			c.sql.Use(t, &c.state)
			o.edits = c.db.edits.Load()
		}
	}
	if err == nil && o.edited() { // the object would write what it remembers over the edit
		t.endTurn()
		return errEdited
	}
	return err
}

func (o *Object) runFirst(
	ctx context.Context, text string, args *sqlite.Arguments, r *capability.Result, own bool,
) (tail string, _ error) {
	c := &o.conn
	c.sql.AsObject(!own)
	stmt, tail, err := c.sql.Prepare(ctx, text)
	if stmt == nil {
		return "", err
	}
	if o.open == nil && (stmt.Writes() || needsTransaction(text)) {
		stmt.Close()
		err = o.begin(ctx)
		o.open.written = false
		return text, err
	}
	if o.open != nil && !o.open.written {
		o.open.written = stmt.Writes()
	}
	began := time.Now()
	err = stmt.Run(ctx, args, r)
	c.db.ran(text[:len(text)-len(tail)], began)
	if changes := c.sql.Committed(); changes != nil {
		c.txn.hasTurn = false
		if c.db.commit(changes, nil, nil); tail != "" && err == nil {
			err = o.takeTurn(ctx)
		}
	}
	return tail, err
}

// needsTransaction reports whether a statement that doesn't write belongs to the writes after it.
func needsTransaction(text string) bool {
	word, rest := capability.Keyword(text)
	name, _ := capability.Keyword(rest)
	return word == "SAVEPOINT" || word == "PRAGMA" && name == "DEFER"
}

// do runs a statement of the node. The comment keeps apps from finding it among the prepared ones.
func (o *Object) do(ctx context.Context, text string) error {
	_, err := o.runFirst(ctx, "/* node */ "+text, &sqlite.Arguments{}, &capability.Result{}, true)
	return err
}

func (o *Object) begin(ctx context.Context) error {
	o.open = &pending{ended: make(chan struct{})}
	if err := o.do(ctx, "BEGIN IMMEDIATE"); err != nil || o.name == nil {
		return err
	}
	// Unlike a table, a view takes no page.
	name := hex.EncodeToString([]byte(*o.name))
	o.name = nil
	return o.do(ctx, "CREATE VIEW IF NOT EXISTS _cf_NAME AS SELECT CAST(x'"+name+"' AS TEXT) AS name")
}

// Hold keeps the next transaction open across calls of Commit, while held is true.
func (o *Object) Hold(held bool) { o.held = held }

// Busy reports whether Commit has something to do.
func (o *Object) Busy() bool { return !o.held && (o.conn.txn.hasTurn || o.open != nil) }

// Writing reports whether all gates wait for the next Commit.
func (o *Object) Writing() bool { return o.open != nil && !o.held }

// Commit ends the transaction, and lets others write.
func (o *Object) Commit(ctx context.Context) error {
	if o.held || o.err != nil {
		return o.err
	}
	if o.conn.txn.ctx = ctx; o.open != nil {
		o.err = o.do(ctx, "COMMIT")
		o.endTransaction(o.err)
	}
	if o.err == nil {
		o.conn.txn.endTurn()
	}
	return o.err
}

func (o *Object) endTransaction(err error) {
	if p := o.open; p != nil {
		o.open, p.batch, p.err = nil, o.conn.db.newest(), err
		close(p.ended)
	}
}

// Gate returns a function that waits until all writes so far are replicated, and until it is
// certain that no other copy of the object has run. Any goroutine may call that function.
//
// The function waits for the writes of a held transaction only if withHeld is set.
func (o *Object) Gate(withHeld bool) func(context.Context) error {
	d, failure, last := o.conn.db, o.err, o.conn.db.newest()
	var open *pending
	if o.Writing() || withHeld && o.open != nil && o.open.written {
		open = o.open
	}
	return func(ctx context.Context) error {
		b, err := last, failure
		if open != nil {
			select {
			case <-open.ended:
				b, err = open.batch, open.err
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		if err = cmp.Or(err, b.wait(ctx)); err != nil {
			return err
		}
		if err = d.confirm(ctx); o.flushed.Load() { // the database may have ended since
			return nil
		}
		return err
	}
}

// DeleteIfEmpty deletes the database if it has neither tables nor an alarm. Only Close may follow.
func (o *Object) DeleteIfEmpty(ctx context.Context) error {
	const content = `SELECT 1 FROM sqlite_schema WHERE name != '_cf_NAME' AND name NOT GLOB 'sqlite_*'
		UNION ALL SELECT 1 FROM pragma_user_version, pragma_application_id WHERE user_version OR application_id`
	r, err := o.Run(ctx, capability.Statement{Text: content}, true)
	if err != nil || len(r.Rows) > 0 || o.open != nil || o.conn.db.tip().size == 0 {
		return err
	}
	o.conn.txn.hasTurn = false
	if _, err = o.conn.db.replaceInTurn(ctx, &Replacement{}, pages.NewChanges(nil, "")); err != nil {
		return fmt.Errorf("delete the empty database %s: %w", o.conn.key.name, err)
	}
	return nil
}

// Close rolls back the open transaction, whose gates then fail with a reason. It waits until the
// earlier ones are replicated, or have failed.
func (o *Object) Close(why error) {
	c := &o.conn
	if c.sql.Conn != nil {
		c.sql.Close()
	}
	c.txn.endTurn()
	o.endTransaction(cmp.Or[error](why, o.err, errReplaced))
	ctx, cancel := context.WithTimeout(context.Background(), adminPatience)
	defer cancel()
	o.flushed.Store(c.db.newest().wait(ctx) == nil && c.db.confirm(ctx) == nil)
	c.group.release(c.db)
}
