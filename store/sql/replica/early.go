package replica

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	// burstGap is the longest pause between two commits of a burst.
	burstGap = 20 * time.Millisecond
	// mostEarlyBlocks limits the copies of blocks that a process keeps for its unstored commits.
	mostEarlyBlocks = 256
	// streamPause is how long no commit is early after a stream has had to wait for one.
	streamPause = 100 * time.Millisecond
)

// EarlyCommits holds the commits of one run of a process that have returned before they are stored.
// It implements [capability.Commits]. Decision 037 has the rules.
type EarlyCommits struct {
	lost   func(error)
	resent func(commits int)

	life     context.Context //nolint:containedctx // ends the attempts to store
	giveUp   context.CancelFunc
	settling sync.WaitGroup
	unstored atomic.Uint64 // the number of the last commit in the queue, or 0

	mu sync.Mutex // guards the fields below
	// queue has the unstored commits, oldest first. They are all in one database, whose log orders
	// them. After a loss, it stays as it is.
	queue       []*burstCommit
	count       uint64       // of early commits so far
	last        *burstCommit // the process's last commit; nil unless that was part of a burst
	active      time.Time    // when a commit was last stored
	pausedUntil time.Time
	closed      bool
}

// burstCommit is a commit that is part of a burst, whether it is early or not.
type burstCommit struct {
	id [16]byte
	db *database
	// The file after the commit.
	epoch, transactions uint64
	// carries is set if an early commit may build on it: it is stored, or early itself.
	carries atomic.Bool

	// The other fields are set only if it is early.
	number uint64
	after  [16]byte // the id of the commit before it
	own    batch    // has a copy of its changes, and is done when they are stored or lost
	blocks []uint32
	passed chan *batch // gets the batch of the first attempt
	redo   Redo
}

// NewEarlyCommits returns an empty queue. lost must kill the process, and resent is told of commits
// that were sent again. Neither may wait.
func NewEarlyCommits(lost func(error), resent func(commits int)) *EarlyCommits {
	e := &EarlyCommits{lost: lost, resent: resent}
	e.life, e.giveUp = context.WithCancel(context.Background())
	return e
}

// Unstored implements [capability.Commits].
func (e *EarlyCommits) Unstored() uint64 { return e.unstored.Load() }

// AwaitStored implements [capability.Commits].
func (e *EarlyCommits) AwaitStored(ctx context.Context, upTo uint64, stream bool) error {
	queue := e.pending()
	if len(queue) == 0 || upTo < queue[0].number {
		return nil
	}
	if stream {
		defer e.pause()
		e.pause()
	}
	last := &queue[upTo-queue[0].number].own
	select {
	case <-last.done:
		return last.err
	case <-ctx.Done():
		return capability.FromError(ctx.Err())
	}
}

func (e *EarlyCommits) pause() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.pausedUntil = time.Now().Add(streamPause)
}

// Close ends the early commits of a process. It waits until all are stored, or gives up when ctx
// ends. It returns an error if some may be lost.
func (e *EarlyCommits) Close(ctx context.Context) error {
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
	defer e.giveUp()
	defer context.AfterFunc(ctx, e.giveUp)()
	e.settling.Wait()
	if queue := e.pending(); len(queue) > 0 {
		return queue[0].own.err
	}
	return nil
}

// pending returns the queue. e may be nil.
func (e *EarlyCommits) pending() []*burstCommit {
	if e == nil || e.unstored.Load() == 0 {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.queue
}

// Sees reports whether the next statement of a connection runs on the copy that has the early
// commits. Any other statement must first wait until they are stored.
func (c *Conn) Sees(e *EarlyCommits) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	queue := e.pending()
	return len(queue) == 0 || c.open() == nil && c.db == queue[0].db
}

// commitInBurst is like [Conn.commit], for a process with early commits. It waits until the
// transaction is stored, unless that may be early.
func (c *Conn) commitInBurst(ctx context.Context, changes *pages.Changes, call *pb.CommittedCall, endsCall bool) error {
	e, d := c.txn.limits.Early, c.db
	next := &burstCommit{db: d, epoch: c.txn.epoch, transactions: d.tip().transactions + 1}
	rand.Read(next.id[:])
	mark := &pb.BurstMark{Process: c.txn.limits.Fence.process(), Id: next.id[:]}
	// The queue comes first, because the next writer sees the transaction as soon as it has the turn.
	if endsCall && d.valid() && e.enqueue(next, changes, c.txn.limits.Redo) {
		c.group.earlyCommits.Add(1)
		next.passed <- c.commit(changes, &pb.CommittedCall{CallId: next.id[:], Incomplete: true}, mark)
		return nil
	}
	if !e.note(next) {
		mark = nil
	}
	if err := c.commit(changes, call, mark).wait(ctx); err != nil {
		return err
	}
	next.carries.Store(true)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.active = time.Now()
	return nil
}

func (e *EarlyCommits) inBurstLocked() bool {
	return len(e.queue) > 0 || time.Since(e.active) <= burstGap
}

// note records a commit that waits, and reports whether it is part of a burst.
func (e *EarlyCommits) note(next *burstCommit) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.last = nil; e.inBurstLocked() {
		e.last = next
	}
	return e.last != nil
}

// enqueue adds a commit to the queue, and reports false if it must not be early.
func (e *EarlyCommits) enqueue(next *burstCommit, changes *pages.Changes, redo Redo) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	wanted := !e.closed && e.inBurstLocked() && !time.Now().Before(e.pausedUntil)
	if !wanted || !e.last.precedes(next) || !e.hasRoomLocked(next, changes) {
		return false
	}
	next.own = batch{changes: pages.NewChanges(nil, ""), done: make(chan struct{})}
	if next.own.changes.Add(changes) != nil {
		return false
	}
	e.count++
	next.number, next.after, next.blocks = e.count, e.last.id, changes.Written()
	next.passed, next.redo = make(chan *batch, 1), redo
	next.carries.Store(true)
	e.last, e.queue = next, append(e.queue, next)
	e.unstored.Store(next.number)
	if len(e.queue) == 1 {
		e.settling.Go(e.settle)
	}
	return true
}

// precedes reports whether an early commit may follow: nobody else has written in between. So the
// process has all blocks that a new leader may lack. b may be nil.
func (b *burstCommit) precedes(next *burstCommit) bool {
	return b != nil && b.carries.Load() && b.db == next.db && b.epoch == next.epoch && b.transactions+1 == next.transactions
}

// hasRoomLocked reports whether the queue can take a commit. Together, all must fit into one entry,
// which no full disk refuses.
func (e *EarlyCommits) hasRoomLocked(next *burstCommit, changes *pages.Changes) bool {
	if changes.Len() > entryBlocks || len(e.queue) > 0 && e.queue[0].db != next.db {
		return false
	}
	blocks := changes.Written()
	for _, earlier := range e.queue {
		blocks = append(blocks, earlier.blocks...)
	}
	slices.Sort(blocks)
	return len(blocks) <= mostEarlyBlocks && len(slices.Compact(blocks)) <= entryBlocks
}

// settle waits for one commit after another, until the queue is empty or a commit is lost.
func (e *EarlyCommits) settle() {
	for more := true; more; {
		some := e.pending()[:1]
		err := (<-some[0].passed).wait(e.life)
		if err != nil { // the later ones have built on it, and have failed, too
			some = e.pending()
			err = e.resend(some)
		}
		if err != nil {
			e.lose(err)
			return
		}
		more = e.dequeue(some)
	}
}

// dequeue removes the first commits, which are stored. It reports whether more are waiting.
func (e *EarlyCommits) dequeue(stored []*burstCommit) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.active, e.queue = time.Now(), e.queue[len(stored):]; len(e.queue) == 0 {
		e.queue = nil
		e.unstored.Store(0)
	}
	for _, b := range stored {
		close(b.own.done)
	}
	return e.queue != nil
}

// lose fails all output that waits or will wait for the queue.
func (e *EarlyCommits) lose(why error) {
	err := capability.Errorf(capability.Interrupted, "commits that had returned early may be lost: %v", why)
	e.lost(err) // first, so that the guest can't act on the error
	e.mu.Lock()
	defer e.mu.Unlock()
	e.closed = true
	for _, b := range e.queue {
		b.own.err = err
		close(b.own.done)
	}
}

// cover adds early commits to a reader's view. The queue must be older than the view, or a commit
// could be in neither.
func (t *transaction) cover(view pages.Reader, queue []*burstCommit) pages.Reader {
	if t.sawEarly = 0; len(queue) == 0 || queue[0].db != t.conn.db {
		return view
	}
	covered := &tip{file: view, size: view.Size()}
	for _, b := range queue {
		if b.epoch == t.epoch && b.transactions == t.saw+t.sawEarly+1 {
			covered.batches, covered.size = append(covered.batches, &b.own), b.own.changes.Size()
			t.sawEarly++
		}
	}
	return covered
}

// followsEarlyCommit reports whether the last transaction of the database is an early commit of
// this process. Its output waits for that anyway.
func (t *transaction) followsEarlyCommit() bool {
	queue, d := t.limits.Early.pending(), t.conn.db
	return len(queue) > 0 && queue[0].db == d && queue[len(queue)-1].transactions == d.tip().transactions
}
