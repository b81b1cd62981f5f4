package replica

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// claim describes a writer that wants the turn.
type claim struct {
	conn     *Conn         // nil unless it is a guest
	patience time.Duration // as in [Limits]
	// busyTimeout is that of a process, or nil. A long one extends the wait. A short one ends it only
	// behind one open transaction of a process: programs don't expect to wait for jobs or replication.
	busyTimeout *time.Duration
	urgent      bool   // as in [capability.Statement]
	process     string // that of its [Fence]
}

var (
	adminClaim = claim{patience: adminPatience, urgent: true}
	// endlessClaim rolls nothing back, and waits until its context ends.
	endlessClaim = claim{patience: math.MaxInt64 / 4}
)

// limit returns how long the writer waits at most.
func (c claim) limit() time.Duration {
	if c.busyTimeout != nil {
		return max(2*c.patience, *c.busyTimeout)
	}
	return 2 * c.patience
}

// step returns the interval at which a waiting writer checks the current writer.
func (c claim) step() time.Duration {
	step := c.patience / 4
	if c.busyTimeout != nil {
		step = min(step, *c.busyTimeout/8)
	}
	return max(step, time.Millisecond)
}

// takeTurn waits until nobody else writes. If the one who writes has been idle for all the
// patience, its transaction may be rolled back: see [Conn.evict].
func (d *database) takeTurn(ctx context.Context, c claim) error {
	if err := d.group.Gathered(d.seat); err != nil && d.holder == nil {
		return again(err)
	}
	select {
	case d.turn <- struct{}{}:
	default:
		if err := d.waitForTurn(ctx, c); err != nil {
			return err
		}
	}
	if l := d.group.lender.find(d.key); l != nil && !l.db.valid() { // of this database's predecessor
		<-l.over
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.writer = c.conn
	return nil
}

// waitForTurn watches the writers from another goroutine, so that it keeps its place in the queue.
func (d *database) waitForTurn(ctx context.Context, c claim) error {
	if c.urgent {
		d.urgent.Add(1)
		defer d.urgent.Add(-1)
	}
	d.waiting.Add(1)
	defer d.waiting.Add(-1)
	d.wanted.send()
	w := c.watch(d.currentWriter)
	defer w.end()
	select {
	case d.turn <- struct{}{}:
		return nil
	case <-d.redoTurnOf(c):
		return nil
	case <-d.ended:
		return d.gone()
	case <-ctx.Done():
		return capability.FromError(ctx.Err())
	case <-w.over:
		return w.failure(d.name)
	}
}

// writerFunc describes the guest that has the turn. open is as in [Conn.patient], and evict is nil
// if no guest has the turn.
type writerFunc func() (open uint64, evict func(idle time.Duration))

func (d *database) currentWriter() (open uint64, evict func(time.Duration)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.writer == nil {
		return 0, nil
	}
	return d.writer.patient.Load(), d.writer.evict
}

// wait is the time that a claim spends behind other writers.
type wait struct {
	timer      *time.Timer
	stop, over chan struct{}
	waited     time.Duration // set before over is closed
}

// watch begins a wait, which the caller must end.
func (c claim) watch(writer writerFunc) *wait {
	w := &wait{stop: make(chan struct{}), over: make(chan struct{})}
	w.timer = time.AfterFunc(c.step(), func() {
		defer close(w.over)
		w.waited = c.watchWriters(writer, w.stop)
	})
	return w
}

func (w *wait) end() {
	close(w.stop)
	if !w.timer.Stop() {
		<-w.over
	}
}

func (w *wait) failure(database string) error {
	return capability.Errorf(capability.Conflict,
		"database is locked: other transactions have been writing to %s for %s; try it again", database, w.waited)
}

// watchWriters evicts idle writers, until the claim has waited long enough or stop is closed. It
// counts steps instead of time, so that a stall of this node ends no wait.
func (c claim) watchWriters(writer writerFunc, stop <-chan struct{}) (waited time.Duration) {
	var (
		last   uint64        // the transaction of a process that had the turn at the last step
		behind time.Duration // for how long
	)
	for step, tick := c.step(), time.Tick(c.step()); ; {
		open, evict := writer()
		if open != last {
			last, behind = open, 0
		}
		waited, behind = waited+step, behind+step
		if open != 0 || evict != nil && waited%max(c.patience, step) < step {
			evict(c.patience)
		}
		if waited >= c.limit() || open != 0 && c.busyTimeout != nil && behind >= *c.busyTimeout {
			return waited
		}
		select {
		case <-tick:
		case <-stop:
			return waited
		}
	}
}

// isWantedUrgently reports whether an urgent writer waits, here or on the leader.
func (d *database) isWantedUrgently() bool {
	h := d.holder
	if here := d.urgent.Load() > 0; here || h == nil {
		return here
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.loan != nil && h.loan.urgent && time.Since(h.recalled) < holderSilence
}

// evict rolls back the transaction if it has the turn, has been idle for some time, and may not
// pause.
func (c *Conn) evict(idle time.Duration) {
	if !c.mu.TryLock() {
		return
	}
	defer c.mu.Unlock()
	if c.txn.hasTurn && time.Since(c.idle) >= idle && !c.mayPause(idle) {
		c.drop()
		c.evicted = true
	}
}

// mayPause reports whether an idle transaction keeps the turn, because its process still runs. One
// on this node closes its connections when it ends. A release step is urgent itself, and its
// connections must not evict each other.
func (c *Conn) mayPause(silence time.Duration) bool {
	heard := c.heard.Load()
	return c.state.Patient && (heard == nil || time.Since(*heard) < silence) && (c.txn.urgent || !c.db.isWantedUrgently()) &&
		!errors.Is(c.txn.checkFence(), capability.ErrReplaced)
}

// Heard notes that the guest is on another node, which has just shown that it runs.
func (c *Conn) Heard() { c.heard.Store(new(time.Now())) }
