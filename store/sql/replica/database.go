package replica

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// database is a database on the leader or on a [holder], for one term. It decides whose turn it is
// to write.
type database struct {
	key

	group  *Group
	seat   *seat
	term   uint64
	stored *stored
	file   *pages.File // of stored
	pool   *pool
	holder *holder // nil on the leader
	// The group's mu guards these two.
	users  int
	unused *list.Element // its place in the group's list; nil while it has users

	turnForRedo chan struct{} // passes the turn on; see keepTurnForRedo

	turn    chan struct{} // full while somebody writes
	waiting atomic.Int32  // writers that wait for the turn
	urgent  atomic.Int32  // those of them with an urgent claim
	wanted  signal        // tells a loan about them
	ended   chan struct{}
	ending  sync.Once
	// borrowed is the room that a large deleting transaction needs. The turn guards it.
	borrowed int64

	edits atomic.Uint64 // counts the transactions of others than an [Object], within their turns

	lastPatient atomic.Uint64 // see Conn.patient

	watching sync.Mutex    // guards watched
	watched  chan struct{} // of [Conn.NextCommit]; nil if nobody waits

	mu     sync.Mutex // guards the fields below
	writer *Conn      // has the turn; nil if no guest does
	// The state after the last transaction, which may not be replicated yet.
	size         int64
	transactions uint64
	batches      []*batch // not applied yet, oldest first; Raft has the first
	creator      string   // the owner of the next transaction that creates the database
}

func newDatabase(g *Group, s *seat, term uint64, k key) *database {
	stored := s.State.database(k)
	now := stored.file.State()
	return &database{
		key: k, group: g, seat: s, term: term, stored: stored, file: stored.file, pool: g.newPool(s.State.dir, k),
		size: now.Size, transactions: now.Transactions, turn: make(chan struct{}, 1), ended: make(chan struct{}),
		wanted: newSignal(), turnForRedo: make(chan struct{}),
	}
}

// valid reports whether the leadership lasts and all transactions were replicated so far. Once it
// is false, it stays so.
func (d *database) valid() bool {
	select {
	case <-d.ended:
		return false
	default:
	}
	serves := d.holder == nil && d.seat.Leads() || d.holder != nil && d.holder.fit()
	return serves && !d.seat.State.isBroken() && d.seat.Raft.CurrentTerm() == d.term
}

// end makes all that use the database fail.
func (d *database) end() {
	d.ending.Do(func() {
		close(d.ended)
		d.pool.close()
		d.wakeWatchers()
	})
}

func (d *database) gone() error {
	if d.holder != nil {
		return d.holder.gone()
	}
	return again(d.group.NotLeader())
}

// confirm returns nil if the file has all transactions that were acknowledged before the call.
func (d *database) confirm(ctx context.Context) error {
	switch err := d.group.Confirm(ctx, d.seat); {
	case ctx.Err() != nil:
		return capability.FromError(ctx.Err())
	case err != nil || !d.valid():
		return d.gone()
	}
	return nil
}

// awaitHealing returns nil if the file isn't damaged, or is healed within the patience.
func (d *database) awaitHealing(ctx context.Context, patience time.Duration) error {
	if d.file.Damage() == nil {
		return nil
	}
	if d.holder != nil { // the leader has another copy
		return d.gone()
	}
	until(ctx, patience, func() bool { return !d.seat.State.healing(d.stored) || !d.valid() })
	switch why := d.file.Damage(); {
	case why == nil:
		return nil
	case ctx.Err() != nil:
		return capability.FromError(ctx.Err())
	case d.stored.health.lost.Load() == why:
		return capability.Errorf(capability.Internal, "%w, and no voter has a copy that is known to be good; "+
			"replace it with wasmatrix sql --load, or with wasmatrix sql --restore and --from a backup",
			&damage.Error{Path: d.part(), Cause: why})
	default:
		return again(fmt.Errorf("its copy of %s is damaged (%w), and it waits for the other voters; start those that are down",
			d.part(), why))
	}
}

func (d *database) endTurn() {
	d.mu.Lock()
	d.writer = nil
	d.mu.Unlock()
	d.passTurn()
}

func (d *database) passTurn() {
	if d.borrowed > 0 {
		d.borrow(0)
	}
	<-d.turn
}

// tip is a database after its last transaction. It stays the same while its reader has the turn:
// what the file gets meanwhile is hidden by the batches.
type tip struct {
	file         pages.Reader
	batches      []*batch
	size         int64
	transactions uint64
}

func (d *database) tip() *tip {
	d.mu.Lock()
	defer d.mu.Unlock()
	return &tip{file: applied{d.file}, batches: d.batches, size: d.size, transactions: d.transactions}
}

// Size implements [pages.Reader].
func (t *tip) Size() int64 { return t.size }

// ReadBlock implements [pages.Reader].
func (t *tip) ReadBlock(n uint32, offset int, to []byte) error {
	for at := len(t.batches) - 1; at >= 0; at-- {
		if ok, err := t.batches[at].changes.Overlay(n, offset, to); ok {
			return err
		}
	}
	return t.file.ReadBlock(n, offset, to)
}

// isAgain reports whether a call may be repeated after an error.
func isAgain(err error) bool { return errors.Is(err, ErrAgain) }
