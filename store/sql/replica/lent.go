package replica

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// The leader takes a loan back when its holder has ignored mostRecalls in a row, which takes
// holderSilence. It counts recalls instead of time, so that its own stalls cost no loan.
const (
	mostRecalls   = 20
	holderSilence = 2 * time.Second
)

// lent is a loan on the leader.
type lent struct {
	id       uint64
	holderID string
	fence    Fence // of the process that has asked for the loan
	db       *database
	to       *holderLine
	base     pages.State // of the file at the grant
	silence  time.Duration
	end      context.CancelCauseFunc
	whole    chan *arrived
	ignored  atomic.Int32  // recalls since the holder's last answer
	over     chan struct{} // closed when the holder can neither write nor read

	receiving sync.Mutex     // guards partial; comes before mu
	partial   *pages.Changes // the blocks of the next transaction; nil after the end

	mu       sync.Mutex    // guards the fields below
	finished bool          // the lease isn't renewed any more
	until    time.Time     // the holder may read
	shown    uint64        // the transactions of the file that the holder's readers see
	progress chan struct{} // closed when shown rises; nil if nobody waits
}

// arrived is a transaction of the holder.
type arrived struct {
	changes *pages.Changes
	follows uint64 // so many commits of the loan
	call    *pb.CommittedCall
	mark    *pb.BurstMark
	fence   Fence
}

func newLent(d *database, to *holderLine, ask *pb.LoanMessage, base pages.State, end context.CancelCauseFunc) *lent {
	return &lent{
		id: ask.GetId(), holderID: ask.GetHolderId(), fence: fenceOf(ask), db: d, to: to,
		base: base, end: end, shown: base.Transactions,
		silence: min(holderSilence, max(lease, ask.GetPatience().AsDuration())),
		whole:   make(chan *arrived, mostUnacknowledged), over: make(chan struct{}), partial: pages.NewChanges(nil, d.seat.State.dir),
	}
}

// renew sends an answer that lets the holder read for the rest of the leader's own lease. The
// answer also acknowledges all applied commits, so no lease covers a state that was outdated then.
func (l *lent) renew(ctx context.Context, m *pb.LoanMessage) error {
	d := l.db
	if err := d.confirm(ctx); err != nil {
		l.end(err)
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	left := max(0, d.group.LeaseLeft(d.seat))
	commits, known := l.applied()
	if l.finished || !known {
		l.end(errLoanOver)
		return errLoanOver
	}
	if until := time.Now().Add(left + left/4); until.After(l.until) { // the holder's clock may be slower
		l.until = until
	}
	m.Commits, m.Lease = commits, durationpb.New(left)
	l.to.tell(m)
	return nil
}

// applied returns how many commits of the loan are applied. That isn't known after the database has
// ended, because the file may have those of others.
func (l *lent) applied() (commits uint64, known bool) {
	commits = l.db.file.State().Transactions - l.base.Transactions
	return commits, l.db.valid()
}

// receive collects the entries of a transaction. It doesn't wait for Raft, since all databases of
// the holder share the line.
func (l *lent) receive(m *pb.LoanMessage) {
	l.receiving.Lock()
	defer l.receiving.Unlock()
	if l.partial == nil {
		return
	}
	if err := l.receiveLocked(m); err != nil {
		l.stopReceivingLocked()
		l.end(noLoan(err))
	}
}

func (l *lent) receiveLocked(m *pb.LoanMessage) error {
	commit, err := receiveEntry(m.GetEntry(), l.partial)
	if err != nil {
		return err
	}
	if commit == nil {
		return l.db.group.maySpill(int64(l.partial.Len()) * pages.BlockSize)
	}
	calls := commit.GetCalls()
	if len(calls) != 1 || len(calls[0].GetCallId()) != len(Call{}.ID) {
		return errMalformed
	}
	t := &arrived{changes: l.partial, follows: m.GetCommits(), call: calls[0], mark: commit.GetBurst(), fence: fenceOf(m)}
	select {
	case l.whole <- t:
		l.partial = pages.NewChanges(nil, l.db.seat.State.dir)
		return nil
	default:
		return errors.New("too many transactions wait on the leader")
	}
}

func (l *lent) stopReceivingLocked() {
	if l.partial != nil {
		_ = l.partial.Close() // nothing in it is needed
		l.partial = nil
	}
}

// run commits the holder's transactions, and returns why the loan ends. Nothing else commits for
// the holder, so no clock decides whether a transaction is accepted.
func (l *lent) run(ctx context.Context) error {
	var recalls <-chan time.Time
	for d, told, repeated := l.db, uint64(0), 0; ; {
		var done <-chan struct{}
		if batches := d.tip().batches; len(batches) > 0 {
			done = batches[0].done
		}
		told = l.acknowledge(told)
		if wanted := d.waiting.Load() > 0 || d.mayLend(l.holderID) != nil; !wanted {
			recalls = nil
		} else if recalls == nil {
			recalls = time.Tick(l.silence / mostRecalls)
			l.recall()
		}
		select {
		case t := <-l.whole:
			if t.changes.Len() > entryBlocks && d.newest().wait(ctx) == nil { // earlier writers needn't wait for it
				told = l.acknowledge(told)
			}
			if err := l.commit(ctx, t); err != nil {
				_ = t.changes.Close() // nothing in it is needed
				return err
			}
		case <-recalls:
			if l.ignored.Add(1) >= mostRecalls {
				return noLoan(errors.New("the node of the process didn't answer while another writer waited"))
			}
			if d.group.Unfit(l.holderID) && errors.Is(d.group.checkFence(l.fence), capability.ErrReplaced) {
				return noLoan(errors.New("the process has moved off a sick node")) // where its transaction may hang in a read
			}
			// A holder answers even if its disk hangs. With an entry to store, its watchdog cuts the lines.
			if repeated++; repeated%mostRecalls == 0 {
				d.seat.Raft.Barrier(time.Second)
			}
			l.recall()
		case <-done:
		case <-d.wanted:
		case <-d.ended:
			return d.gone()
		case <-ctx.Done():
			return noLoan(context.Cause(ctx))
		}
	}
}

func (l *lent) recall() {
	m := l.db.loanMessage(pb.LoanMessage_KIND_RECALL, l.id)
	m.Urgent = l.db.isWantedUrgently()
	l.to.tell(m)
}

// acknowledge tells the holder if more commits are applied than it was told, and returns how many.
func (l *lent) acknowledge(told uint64) uint64 {
	commits, known := l.applied()
	if !known || commits == told {
		return told
	}
	m := l.db.loanMessage(pb.LoanMessage_KIND_APPLIED, l.id)
	m.Commits = commits
	l.to.tell(m)
	return commits
}

// commit adds a transaction to the batches, or returns why it is refused.
func (l *lent) commit(ctx context.Context, t *arrived) error {
	d := l.db
	// The guest may have given up on the loan, and have repeated its call here.
	_, end, err := d.group.attempts.begin(ctx, Call{ID: [16]byte(t.call.GetCallId())})
	if err != nil {
		return noLoan(err)
	}
	defer end()
	if err := l.check(t); err != nil {
		return err
	}
	d.group.lender.commits.Add(1)
	if b := d.enqueue(t.changes, t.call, t.mark, nil, func() {}); b.alone {
		<-b.done
		publish(d.seat) // the holder keeps the blocks until it has applied them
	}
	return nil
}

// check repeats the holder's checks, because the holder's knowledge may be outdated.
func (l *lent) check(t *arrived) error {
	d, g := l.db, l.db.group
	tip, size := d.tip(), t.changes.Size()
	if l.base.Transactions+t.follows != tip.transactions || d.file.State().Epoch != l.base.Epoch {
		return noLoan(errors.New("the transaction doesn't build on the leader's copy"))
	}
	if quota := g.Quota(d.provider); size > tip.size && size-overQuota > quota {
		return quotaError(d.key, quota)
	}
	if err := g.Full(); err != nil && (size > tip.size || slices.ContainsFunc(t.changes.Written(), d.file.IsEmpty)) {
		return err
	}
	return g.checkFence(t.fence)
}

// finish tells the holder why the loan has ended, and waits until the holder can't read any more.
func (l *lent) finish(ctx context.Context, why error) {
	d := l.db
	l.receiving.Lock()
	l.stopReceivingLocked()
	l.receiving.Unlock()
	for len(l.whole) > 0 {
		_ = (<-l.whole).changes.Close() // nothing in it is needed
	}
	l.mu.Lock()
	l.finished = true
	until := l.until
	l.mu.Unlock()
	if errors.Is(context.Cause(ctx), errReturned) {
		return
	}
	d.seat.State.log.DebugContext(ctx, "took back the writer's turn", "database", d.name, "peer_id", l.holderID, "err", why)
	if d.newest().wait(ctx) == nil {
		l.acknowledge(0)
	}
	m := d.loanMessage(pb.LoanMessage_KIND_ENDED, l.id)
	m.Commits, m.Failure = d.tip().transactions-l.base.Transactions, failureOf(why)
	l.to.tell(m)
	<-time.After(time.Until(until))
}

func (l *lent) noteShown(commits uint64) {
	l.ignored.Store(0)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.shown = max(l.shown, l.base.Transactions+commits); l.progress != nil {
		close(l.progress)
		l.progress = nil
	}
}

// hiddenUntil returns until when the holder may read without some applied transactions. Its next
// lease brings them along. progress is closed when the answer may have changed.
func (l *lent) hiddenUntil(transactions uint64) (_ time.Time, progress <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.shown >= transactions {
		return time.Time{}, nil
	}
	if l.progress == nil {
		l.progress = make(chan struct{})
	}
	return l.until, l.progress
}

// hides reports whether the holder may read without some applied transactions. l may be nil.
func (l *lent) hides(transactions uint64) bool {
	if l == nil {
		return false
	}
	until, _ := l.hiddenUntil(transactions)
	return time.Now().Before(until)
}

func (l *lent) awaitShown(ctx context.Context, transactions uint64) error {
	for until, progress := l.hiddenUntil(transactions); progress != nil; _, progress = l.hiddenUntil(transactions) {
		select {
		case <-progress:
		case <-l.over:
			return nil
		case <-time.After(time.Until(until)):
			return nil
		case <-ctx.Done():
			return capability.FromError(ctx.Err())
		}
	}
	return nil
}
