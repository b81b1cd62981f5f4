package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/calendar"
)

const (
	// A new base is due when the increments are larger than the last one and than leastGrowth, or
	// when that base is a day old and something changes. A restore then reads at most about twice
	// the data.
	leastGrowth = 64 << 20
	// tidyEvery is how often the storage is checked and pruned. An idle cluster sends nothing else.
	tidyEvery = calendar.Hour
	// choreAgain is how long a failed chore waits. A new base sends all data again.
	choreAgain = 15 * time.Minute
)

// chores is the work beside the increments, which must not delay them: new bases, checking and
// pruning. One chore runs at a time.
type chores struct {
	cancel context.CancelFunc // nil while none runs
	// done gets a function that the writer's goroutine calls with the result.
	done chan func() error

	tidied, failedAt time.Time
	failure          error // of the last chore
	left             inventory
}

func (c *chores) start(ctx context.Context, chore func(context.Context) (result func() error)) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan func() error, 1)
	c.cancel, c.done = cancel, done
	go func() { done <- chore(ctx) }()
}

// interrupt ends the chore, if one runs.
func (c *chores) interrupt() {
	if c.cancel != nil {
		c.cancel()
		<-c.done
		c.cancel, c.done = nil, nil
	}
}

// collect takes the result of a chore that has ended.
func (w *writer) collect(ctx context.Context) {
	select {
	case result := <-w.done:
		defer w.cancel()
		w.cancel, w.done = nil, nil
		if w.failure = result(); w.failure != nil {
			w.failedAt = w.now()
			w.cfg.Log.WarnContext(ctx, "can't keep the backup in order", "err", w.failure)
		}
	default:
	}
}

func (w *writer) idle() bool { return w.cancel == nil && w.now().Sub(w.failedAt) >= choreAgain }

func (w *writer) baseDue() bool {
	return w.idle() && (w.logBytes > max(w.baseBytes, leastGrowth) || w.now().Sub(time.Unix(0, w.base.ended)) >= day)
}

// rebase writes a base that can stand in for an increment, from the same keys. It closes them.
func (w *writer) rebase(ctx context.Context, e entry, keys KeyView) {
	snapshot, replaced := w.metadata.snapshot, w.logBytes
	w.start(ctx, func(ctx context.Context) func() error {
		if keys != nil {
			defer keys.Close()
		}
		u := w.to.upload(ctx, baseDir, e.streamID())
		lacks, err := w.writeBase(u, &entry{}, snapshot, keys)
		if err == nil {
			err = errors.Join(leftOut(lacks.databases)...) // the chain still has these databases
		}
		e.newest = w.newestWrite(keys)
		if e.ended = w.now().UnixNano(); err == nil {
			err = w.complete(u, e.streamTrailer())
		}
		return func() error {
			if err != nil {
				w.shelf = nil
				return fmt.Errorf("write a new base: %w", err)
			}
			w.base, w.baseBytes, w.logBytes, w.tidied = &e, u.size, w.logBytes-replaced, time.Time{}
			return nil
		}
	})
}

// tidy checks that the storage still has the backup, and prunes it, if that is due.
func (w *writer) tidy(ctx context.Context) {
	if !w.idle() || w.now().Sub(w.tidied) < tidyEvery {
		return
	}
	head := *w.head
	w.start(ctx, func(ctx context.Context) func() error {
		c, err := w.check(ctx, &head)
		if err != nil {
			return func() error { // the survey begins a new chain, or says why it can't
				w.cfg.Log.WarnContext(ctx, "the backup has failed its check; looking at it again", "err", err)
				w.shelf, w.tidied = nil, w.now()
				return nil
			}
		}
		left, err := w.prune(ctx, c)
		return func() error {
			if err == nil {
				err = w.tidyModules(ctx, left)
			}
			if err != nil {
				return fmt.Errorf("delete old entries: %w", err)
			}
			return nil
		}
	})
}

// check returns an error unless the directory is this writer's, and has a chain that reaches an
// entry.
func (w *writer) check(ctx context.Context, head *entry) (*catalog, error) {
	if err := w.holds(ctx); err != nil {
		return nil, err
	}
	c, err := w.openCatalog(ctx)
	if err != nil {
		return nil, err
	}
	found, err := c.find(ctx, newest)
	if err == nil && found.head().compare(head) < 0 {
		err = errors.New("its newest entries are missing")
	}
	if err != nil {
		return nil, fmt.Errorf("check %s: %w", w.to.URL(), err)
	}
	return c, nil
}

func (w *writer) tidyModules(ctx context.Context, left inventory) error {
	w.left = left
	listed, err := listModules(ctx, w.to)
	if err != nil || w.shelf == nil || w.written != w.metadata.sum { // the newest entry may need other modules
		return err
	}
	w.shelf = listed
	needed := func(hash string) bool { return slices.Contains(w.metadata.modules, hash) }
	size, err := w.pruneShelf(ctx, listed, needed, time.Unix(0, left.oldest.began))
	if w.left.size += size; err == nil {
		w.tidied = w.now()
	}
	return err
}
