package replica

import (
	"context"
	"slices"

	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	// mostUnacknowledged is how many blocks of a database may be on their way before writers wait.
	mostUnacknowledged = 1024
	// mostUnapplied is how many blocks a holder keeps for a file that lags, before it gives up.
	mostUnapplied = 8 * mostUnacknowledged
)

// sent is a transaction that a holder has committed. Its batch is done when the leader has
// acknowledged it. Its blocks cover the file until Raft has applied them here.
type sent struct {
	batch

	number uint64 // the transactions of the file after it
	blocks int    // as they count against the limits above
	users  int    // the holder's list, its sender, and views
}

func (t *sent) finish(err error) {
	if !wake.Closed(t.done) {
		t.err = err
		close(t.done)
	}
}

func (t *sent) release() {
	if t.users--; t.users == 0 {
		_ = t.changes.Close() // nothing in it is needed
	}
}

// awaitRoom waits until another transaction may be sent.
func (h *holder) awaitRoom(ctx context.Context) error {
	var last *sent // that must be acknowledged first
	blocks := 0
	h.mu.Lock()
	for _, t := range slices.Backward(h.sent) {
		if blocks += t.blocks; last == nil && blocks >= mostUnacknowledged {
			last = t
		}
	}
	h.mu.Unlock()
	if blocks > mostUnapplied {
		h.rest()
	}
	if last == nil {
		return nil
	}
	return h.await(ctx, last.done, nil)
}

// commit sends a transaction at once, and ends the caller's turn. It takes over the changes.
func (h *holder) commit(changes *pages.Changes, call *pb.CommittedCall, mark *pb.BurstMark, f Fence) *batch {
	d := h.db
	t := &sent{batch: batch{changes: changes, done: make(chan struct{})}, blocks: min(changes.Len(), mostUnacknowledged), users: 1}
	d.mu.Lock()
	d.transactions++
	d.size, t.number = changes.Size(), d.transactions
	d.mu.Unlock()
	h.mu.Lock()
	defer h.mu.Unlock()
	l := h.loan
	if l == nil || !d.valid() {
		h.endLocked(nil)
		t.finish(h.goneLocked())
		t.release()
		d.endTurn()
		return &t.batch
	}
	t.users++
	h.sent = append(h.sent, t)
	d.group.borrower.work.Go(func() { // the caller may give up while the line is slow
		defer d.endTurn()
		err := h.send(l, t, &pb.DatabaseCommit{Size: changes.Size(), Calls: []*pb.CommittedCall{call}, Burst: mark}, f)
		h.mu.Lock()
		defer h.mu.Unlock()
		if t.release(); err != nil {
			h.endLocked(err)
		}
	})
	return &t.batch
}

func (h *holder) send(l *loan, t *sent, commit *pb.DatabaseCommit, f Fence) (err error) {
	d := h.db
	for left, more := t.changes.Written(), true; more; {
		e, count := &pb.DatabaseEntry{ProviderId: d.provider, Name: d.name}, min(len(left), entryBlocks)
		if more = count < len(left); !more {
			e.Commit = commit
		}
		m := d.loanMessage(pb.LoanMessage_KIND_ENTRY, l.id)
		m.Commits, m.FenceDatabase, m.FenceWriter = t.number-l.base-1, f.Database, f.Writer
		if m.Entry, err = encodeEntry(e, t.changes, left[:count]); err != nil {
			return err
		}
		select {
		case h.session.entries.out <- aboutLoan(m):
			left = left[count:]
		case <-d.ended:
			return errLoanOver
		}
	}
	return nil
}

// acknowledgeLocked shows commits to readers, and ends the wait of their writers.
func (h *holder) acknowledgeLocked(l *loan, commits uint64) {
	if commits <= l.commits {
		return
	}
	l.commits, h.acknowledged = commits, l.base+commits
	h.shown = max(h.shown, h.acknowledged)
	for _, t := range h.sent {
		if t.number <= h.acknowledged {
			t.finish(nil)
		}
	}
	h.tellShownLocked(l)
	h.pruneLocked()
}

func (h *holder) tellShownLocked(l *loan) {
	m := h.db.loanMessage(pb.LoanMessage_KIND_SHOWN, l.id)
	m.Commits = l.commits
	h.session.tell(m)
}

func (h *holder) pruneLocked() {
	for have := min(h.acknowledged, h.db.file.State().Transactions); len(h.sent) > 0 && h.sent[0].number <= have; {
		h.sent[0].release()
		h.sent[0], h.sent = nil, h.sent[1:]
	}
}

func (h *holder) findLocked(number uint64) *sent {
	if at := slices.IndexFunc(h.sent, func(t *sent) bool { return t.number == number }); at >= 0 {
		return h.sent[at]
	}
	return nil
}

func (h *holder) newest() *batch {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.sent) == 0 {
		return nil
	}
	return &h.sent[len(h.sent)-1].batch
}
