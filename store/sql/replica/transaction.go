package replica

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

// transaction is what SQLite sees of a connection's database. It implements [sqlite.Source].
type transaction struct {
	conn *Conn

	// Of the current call.
	ctx      context.Context //nolint:containedctx // SQLite calls back without one
	limits   Limits
	readOnly bool
	urgent   bool

	epoch        uint64 // of the content that SQLite's connection has cached
	hasTurn      bool
	saw          uint64 // the transactions of the last view that it took without the turn
	sawEarly     uint64 // and the early commits that cover that view
	closeView    func() // nil while it has no view
	unconfirmed  bool   // it has read with the turn of a loan that may have ended
	sawOwnNumber bool   // in a holder's copy of the fence
	checked      int64  // the size up to which the disks were found to have space
}

var (
	errReadOnly = capability.Errorf(capability.PermissionDenied,
		"the statement writes, but its transaction is read-only or the grant lacks permission %s", capability.SQLWrite)
	errReplaced = capability.Errorf(capability.Conflict, "the database was replaced or deleted; try it again")
)

func (t *transaction) takeTurn() error {
	switch {
	case t.readOnly:
		return errReadOnly
	case t.hasTurn:
		return nil
	}
	t.conn.patient.Store(0)
	c := claim{
		conn: t.conn, patience: t.limits.Patience, busyTimeout: t.conn.state.BusyTimeout, urgent: t.urgent,
		process: t.limits.Fence.process(),
	}
	err := t.conn.db.takeTurn(t.ctx, c)
	if t.hasTurn, t.checked = err == nil, 0; err != nil {
		return err
	}
	if h := t.conn.db.holder; h != nil {
		err = h.borrow(t.ctx, c, t.limits.Fence)
	} else {
		err = t.checkFence()
	}
	if err != nil {
		t.endTurn()
	}
	return err
}

func (t *transaction) endTurn() {
	if t.hasTurn {
		t.hasTurn = false
		t.conn.db.endTurn()
	}
}

// Read returns the last transaction's state to a writer, and the last replicated one to others.
// A process also sees its early commits.
func (t *transaction) Read() (pages.Reader, error) {
	db := t.conn.db
	if db.holder != nil {
		return t.readHeld()
	}
	if t.hasTurn {
		if db.file.State().Epoch != t.epoch {
			return nil, errReplaced
		}
		return db.tip(), nil
	}
	early := t.limits.Early.pending()
	view := db.file.View()
	if view.State.Epoch != t.epoch {
		view.Close()
		return nil, errReplaced
	}
	t.saw, t.closeView = view.State.Transactions, view.Close
	return t.cover(view, early), nil
}

func (t *transaction) readHeld() (pages.Reader, error) {
	early := t.limits.Early.pending()
	view, epoch, done := t.conn.db.holder.view(t.hasTurn)
	if epoch != t.epoch {
		done()
		return nil, errReplaced
	}
	if t.closeView, t.unconfirmed = done, t.hasTurn; t.hasTurn {
		return view, nil
	}
	t.saw = view.transactions
	return t.cover(view, early), nil
}

// Write takes the turn for a transaction that has only read so far.
func (t *transaction) Write() error {
	if t.hasTurn {
		return nil
	}
	saw := t.saw + t.sawEarly
	if !t.readOnly && t.conn.db.tip().transactions > saw { // between loans, a holder's tip is behind
		return sqlite.ErrOutdated
	}
	if err := t.takeTurn(); err != nil {
		return err
	}
	if t.conn.db.tip().transactions != saw {
		t.endTurn()
		return sqlite.ErrOutdated
	}
	return nil
}

// Patience returns the provider's timeout.
func (t *transaction) Patience() time.Duration { return t.limits.Patience }

// App returns the app that runs the statement.
func (t *transaction) App() string { return t.limits.Owner }

// Done closes the view. The turn lasts until the changes are passed on.
func (t *transaction) Done() {
	if t.closeView != nil {
		t.closeView()
		t.closeView = nil
	}
}
