package replica

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// A holder renews its lease so often, and for so long after the last statement.
	renewEvery = lease / 8
	renewFor   = time.Second
	// contended is how long after a recall single writes go to the leader. Moving the turn costs more
	// than sending one statement.
	contended = 2 * time.Second
)

// usage is what the first word of a statement tells about its need for the turn.
type usage int

const (
	reading usage = iota
	writing
	beginning
)

// holder runs the statements of one database on a follower. Its database and connections outlive
// the loans that it returns. If it loses a loan instead, the database ends as with a leadership:
// SQLite may have cached transactions that were never committed.
type holder struct {
	db      *database
	session *loanSession
	wake    signal

	mu   sync.Mutex // guards the fields below, and those of the loan and the sent transactions
	loan *loan      // from the request on; nil for none
	why  error      // the database has ended
	// sent has the transactions that aren't both acknowledged and applied here, oldest first.
	sent []*sent
	// These count the transactions of this node's file. No reader anywhere sees fewer than shown.
	acknowledged, shown uint64
	missed              uint64 // the last entry for which a statement has waited in vain

	users                                int
	used, wrote, began, recalled, failed time.Time
}

// loan is a loan on its holder.
type loan struct {
	id       uint64
	patience time.Duration
	over     chan struct{}

	ready    bool   // it is granted, and the file has caught up
	unwanted bool   // it is returned after the writers that wait
	urgent   bool   // as the last recall has said
	base     uint64 // the transactions of the file when it became ready
	commits  uint64 // that are acknowledged
	// The lease.
	since time.Time
	lasts time.Duration
}

func newHolder(s *loanSession, k key) *holder {
	h := &holder{db: newDatabase(s.group, s.seat, s.term, k), session: s, wake: newSignal()}
	h.db.holder = h
	return h
}

// fit reports whether this node still has its leader and a good copy.
func (h *holder) fit() bool {
	d, f := h.db, h.db.seat.State
	return h.session.life.Err() == nil && f.caughtUp.Load() && f.withFile(d.key) == d.stored && d.file.Damage() == nil
}

// gone returns the error for a call that the end of the database has stopped.
func (h *holder) gone() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.goneLocked()
}

func (h *holder) goneLocked() error {
	return noLoan(cmp.Or(h.why, context.Cause(h.session.life), errors.New("the leader or this node's copy has changed")))
}

// admit reports whether a statement should run here, and adds a user if so.
func (h *holder) admit(use usage) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	here := h.loan != nil && h.loan.ready
	switch use {
	case beginning:
		here, h.began, h.wrote = true, now, now
	case writing: // beside transactions, it would recall this node's own loans
		here = h.loan != nil || now.Sub(h.began) < contended || now.Sub(h.wrote) < idleKept && now.Sub(h.recalled) >= contended
		h.wrote = now
	case reading:
	}
	if !here || now.Sub(h.failed) < borrowRest || h.lagsLocked() {
		return false
	}
	h.users++
	h.touchLocked()
	return true
}

// lagsLocked reports whether a statement would wait for this node's copy again.
func (h *holder) lagsLocked() bool {
	return h.missed > 0 && !h.db.seat.State.reached(h.missed, h.db.seat.Raft.AppliedIndex())
}

// touchLocked keeps the lease renewed.
func (h *holder) touchLocked() {
	if time.Since(h.used) >= renewFor {
		h.wake.send()
	}
	h.used = time.Now()
}

func (h *holder) release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.users--
}

// rest returns the loan, and sends new statements to the leader for some time.
func (h *holder) rest() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failed = time.Now(); h.loan != nil {
		h.loan.unwanted = true
		h.wake.send()
	}
}

// run renews and returns loans, until the database has ended or isn't used any more.
func (h *holder) run() {
	defer h.session.forget(h)
	var (
		work      sync.WaitGroup
		returning *loan
	)
	for h.db.valid() {
		h.mu.Lock()
		h.pruneLocked()
		l, idle, stale := h.loan, time.Since(h.used) >= renewFor, time.Since(h.wrote) >= idleKept
		ready := l != nil && l.ready
		unwanted, unused := ready && (l.unwanted || stale), l == nil && h.users == 0 && stale
		if unused {
			h.failed = time.Now() // so that it admits nobody
		}
		h.mu.Unlock()
		if unused {
			h.end(nil)
			work.Wait()
			return
		}
		if unwanted && returning != l {
			returning = l
			work.Go(func() { h.giveBack(l) })
		}
		pause := pingEvery
		if ready && !idle {
			pause = renewEvery
			h.renew(l)
		}
		h.db.pool.trim(idleKept)
		h.wake.wait(h.session.life, pause)
	}
	h.end(nil)
	work.Wait()
	retry.Pause(h.session.life, borrowRest)
}

// borrow returns nil once this node has a loan. The caller has the turn among the local writers.
func (h *holder) borrow(ctx context.Context, c claim, f Fence) error {
	h.mu.Lock()
	l, has := h.loan, h.loan != nil
	if h.wrote = time.Now(); h.why != nil {
		defer h.mu.Unlock()
		return h.goneLocked()
	}
	if !has && h.lagsLocked() { // each waiting writer would keep the leader's turn in vain
		defer h.mu.Unlock()
		return noLoan(errBehind)
	}
	if !has {
		l = &loan{id: rand.Uint64() | 1, patience: c.patience, over: make(chan struct{})} //nolint:gosec // it is no secret
		h.loan = l
	}
	h.mu.Unlock()
	if has {
		return h.awaitRoom(ctx)
	}
	err := h.obtain(ctx, l, c, f)
	if isAgain(err) {
		h.rest()
	}
	if err != nil {
		h.drop(l)
	}
	return err
}

// obtain asks for a loan, and waits until this node's file is the same as the leader's.
func (h *holder) obtain(ctx context.Context, l *loan, c claim, f Fence) error {
	d, asked := h.db, time.Now()
	m := d.loanMessage(pb.LoanMessage_KIND_BORROW, l.id)
	m.Index, _ = d.seat.State.lastChange(d.stored)
	m.Patience, m.FenceDatabase, m.FenceWriter = durationpb.New(l.patience), f.Database, f.Writer
	m.Urgent, m.BusyTimeoutNanoseconds = c.urgent, (*int64)(c.busyTimeout)
	grant, err := h.ask(ctx, m)
	if err = cmp.Or(err, errorOf(grant.GetFailure())); err != nil {
		return err
	}
	if err := h.awaitEntry(ctx, grant.GetIndex(), l.patience); err != nil {
		return err
	}
	now := d.file.State()
	if now.Sum != grant.GetSum() {
		return errDifferent
	}
	d.mu.Lock()
	d.size, d.transactions = now.Size, now.Transactions
	d.mu.Unlock()
	h.mu.Lock()
	defer h.mu.Unlock()
	l.ready, l.base, l.since, l.lasts = true, now.Transactions, asked, grant.GetLease().AsDuration()
	h.shown = max(h.shown, l.base)
	h.wake.send()
	return nil
}

var errDifferent = noLoan(errors.New("this node's copy of the database differs from the leader's"))

// ask sends a request, and waits for the answer.
func (h *holder) ask(ctx context.Context, m *pb.LoanMessage) (*pb.LoanMessage, error) {
	var answer *pb.LoanMessage
	done := make(chan struct{})
	h.session.request(m, func(m *pb.LoanMessage) {
		answer = m
		close(done)
	})
	if err := h.await(ctx, done, nil); err != nil {
		return nil, err
	}
	return answer, nil
}

// await waits until one of two channels is closed. It returns an error if the database has ended.
func (h *holder) await(ctx context.Context, done, other <-chan struct{}) error {
	select {
	case <-done:
	case <-other:
	case <-h.db.ended:
	case <-ctx.Done():
		return capability.FromError(ctx.Err())
	}
	if wake.Closed(h.db.ended) {
		return h.gone()
	}
	return nil
}

// awaitEntry waits until this node has applied an entry.
func (h *holder) awaitEntry(ctx context.Context, index uint64, patience time.Duration) error {
	d := h.db
	reached := until(ctx, patience/2, func() bool { return !d.valid() || d.seat.State.reached(index, d.seat.Raft.AppliedIndex()) })
	switch {
	case !d.valid():
		return h.gone()
	case reached:
		return nil
	case ctx.Err() != nil:
		return capability.FromError(ctx.Err())
	}
	h.mu.Lock()
	h.missed = max(h.missed, index)
	h.mu.Unlock()
	h.rest()
	return noLoan(errBehind)
}

// take handles an acknowledgment, a recall or the end of a loan.
func (h *holder) take(m *pb.LoanMessage) {
	h.mu.Lock()
	defer h.mu.Unlock()
	l := h.loan
	if l == nil || l.id != m.GetId() {
		return
	}
	switch m.GetKind() {
	case pb.LoanMessage_KIND_APPLIED:
		h.acknowledgeLocked(l, m.GetCommits())
	case pb.LoanMessage_KIND_RECALL:
		l.unwanted, l.urgent, h.recalled = true, m.GetUrgent(), time.Now()
		h.wake.send()
		h.tellShownLocked(l)
	case pb.LoanMessage_KIND_ENDED:
		why := errorOf(m.GetFailure())
		if refused := h.findLocked(l.base + m.GetCommits() + 1); l.ready && refused != nil && why != nil && !isAgain(why) {
			h.db.end() // first, or a writer that has seen the transaction could still succeed
			refused.finish(why)
		}
		h.endLocked(errors.New(string(m.GetFailure().GetMessage())))
	default:
	}
}

// giveBack returns a loan. It waits for the turn like any writer, so it rolls back a transaction
// only if the leader would: when that has been idle for all the patience, and another writer waits.
func (h *holder) giveBack(l *loan) {
	d, ctx := h.db, h.session.life
	for h.takeLastTurn(ctx, l) != nil {
		if !d.valid() {
			return
		}
	}
	defer d.endTurn()
	if d.newest().wait(ctx) == nil {
		h.drop(l)
	}
}

func (h *holder) takeLastTurn(ctx context.Context, l *loan) error {
	h.mu.Lock()
	patience, wanted := l.patience, time.Since(h.recalled) < holderSilence
	h.mu.Unlock()
	if wanted {
		return h.db.takeTurn(ctx, claim{patience: patience})
	}
	ctx, cancel := context.WithTimeout(ctx, patience/4) // a recall may come meanwhile
	defer cancel()
	return h.db.takeTurn(ctx, endlessClaim)
}

func (h *holder) drop(l *loan) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.dropLocked(l)
}

func (h *holder) dropLocked(l *loan) {
	if h.loan == l {
		h.loan = nil
		close(l.over)
	}
	h.session.tell(h.db.loanMessage(pb.LoanMessage_KIND_RETURN, l.id))
}

// end ends the database. why may be nil.
func (h *holder) end(why error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.endLocked(why)
}

func (h *holder) endLocked(why error) {
	h.why = cmp.Or(h.why, why, h.goneLocked())
	if h.db.end(); h.loan != nil {
		h.dropLocked(h.loan)
	}
	for _, t := range h.sent {
		t.finish(unsure(h.goneLocked()))
		t.release()
	}
	h.sent = nil
	h.wake.send()
}
