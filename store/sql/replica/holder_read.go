package replica

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A statement on a holder must see all that any reader has seen before, and nothing that a later
// reader could miss. beforeCall ensures the first, and afterStatement the second.

// beforeCall waits until the views of a connection include all acknowledged transactions.
func (h *holder) beforeCall(ctx context.Context, c *Conn, text string) error {
	fresh := c.sql.Conn == nil
	switch {
	case !h.db.valid():
		return h.gone()
	case fresh && writes(text): // its commit confirms it, or else afterStatement does
		return nil
	case !fresh && (c.txn.hasTurn || c.sql.Reading()) && !strings.Contains(strings.TrimRight(text, "; \t\r\n"), ";"):
		return nil // it keeps its view
	}
	refusal, err := h.confirm(ctx, c.txn.limits.Patience)
	if err == nil && fresh { // it can still move to the leader
		return refusal
	}
	return err
}

// afterStatement waits until the result of a statement that has committed nothing may be revealed.
func (h *holder) afterStatement(ctx context.Context, t *transaction) error {
	if t.unconfirmed { // the leader may have taken the loan back before the transaction began
		if _, err := h.confirm(ctx, t.limits.Patience); err != nil {
			return err
		}
		t.unconfirmed = false
	}
	for { // Raft may be quicker than the acknowledgment
		h.mu.Lock()
		shown, own, l := t.saw <= h.shown, h.findLocked(t.saw), h.readyLocked()
		h.mu.Unlock()
		var err error
		switch {
		case shown:
			return nil
		case own != nil:
			err = h.await(ctx, own.done, nil)
		case l != nil: // the file has the commit of another writer
			err = h.await(ctx, l.over, nil)
		default:
			_, err = h.catchUp(ctx, t.limits.Patience)
		}
		if err != nil {
			return err
		}
	}
}

func (h *holder) readyLocked() *loan {
	if h.loan == nil || !h.loan.ready {
		return nil
	}
	return h.loan
}

// confirm waits until views include all transactions that were acknowledged before the call.
// refusal is set if the leader wouldn't lend.
func (h *holder) confirm(ctx context.Context, patience time.Duration) (refusal, _ error) {
	for now := time.Now(); ; {
		h.mu.Lock()
		h.touchLocked()
		l := h.readyLocked()
		// Some systems stop the monotonic clock while they are suspended, so both clocks must agree.
		leased := l != nil && max(now.Sub(l.since), now.Round(0).Sub(l.since)) < l.lasts
		h.mu.Unlock()
		if leased {
			return nil, nil
		}
		if l == nil {
			return h.catchUp(ctx, patience)
		}
		renewed := h.renew(l)
		if err := h.await(ctx, renewed, l.over); err != nil || wake.Closed(renewed) {
			return nil, err
		}
	}
}

// renew asks for the next lease, and returns a channel that is closed if that arrives. After a
// refusal, the leader ends the loan.
func (h *holder) renew(l *loan) <-chan struct{} {
	asked, renewed := time.Now(), make(chan struct{})
	h.session.request(h.db.loanMessage(pb.LoanMessage_KIND_CONFIRM, l.id), func(m *pb.LoanMessage) {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.loan == l && m.GetFailure() == nil {
			h.acknowledgeLocked(l, m.GetCommits())
			l.since, l.lasts = asked, m.GetLease().AsDuration()
			close(renewed)
		}
	})
	return renewed
}

// catchUp is confirm without a loan. Afterwards, all that the file had before the call is shown.
func (h *holder) catchUp(ctx context.Context, patience time.Duration) (refusal, _ error) {
	d := h.db
	m := d.loanMessage(pb.LoanMessage_KIND_CONFIRM, 0)
	index, shown := d.seat.State.lastChange(d.stored)
	m.Index = index
	answer, err := h.ask(ctx, m)
	if refusal = errorOf(answer.GetFailure()); refusal != nil {
		h.rest()
	}
	if answer.GetIndex() == 0 {
		return nil, cmp.Or(err, refusal, errDifferent)
	}
	if err := h.awaitEntry(ctx, answer.GetIndex(), patience); err != nil {
		return nil, err
	}
	if index, now := d.seat.State.lastChange(d.stored); index <= answer.GetIndex() {
		if shown = now; now.Sum != answer.GetSum() {
			h.rest()
			return nil, errDifferent
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.shown = max(h.shown, shown.Transactions)
	return refusal, nil
}

// view returns the file, covered by the acknowledged transactions, or for a writer by all. Even a
// writer needs a view: after the end of its loan, the file gets the blocks of others.
func (h *holder) view(writer bool) (_ *tip, epoch uint64, done func()) {
	var used []*sent
	h.mu.Lock()
	for _, t := range h.sent {
		if writer || t.number <= h.acknowledged {
			t.users++
			used = append(used, t)
		}
	}
	h.mu.Unlock()
	view := h.db.file.View() // afterwards, so that it has what was pruned
	covered := &tip{file: view, size: view.Size(), transactions: view.State.Transactions}
	for _, t := range used {
		if t.number > covered.transactions {
			covered.batches, covered.size, covered.transactions = append(covered.batches, &t.batch), t.changes.Size(), t.number
		}
	}
	return covered, view.State.Epoch, func() {
		view.Close()
		h.mu.Lock()
		defer h.mu.Unlock()
		for _, t := range used {
			t.release()
		}
	}
}
