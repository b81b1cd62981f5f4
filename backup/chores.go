package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/calendar"
)

const (
	// tidyEvery is how often the storage is checked and pruned. An idle cluster sends nothing else.
	tidyEvery = calendar.Hour
	// choreAgain is how long a failed chore waits. A new base sends all data again.
	choreAgain = 15 * time.Minute
	// mostUnread is how many scrubs in a row must fail before the checkpoints are replaced.
	mostUnread = 4
)

// chores is the work beside the increments, which must not delay them: checkpoints, checking and
// pruning. One chore runs at a time.
type chores struct {
	cancel context.CancelFunc // nil while none runs
	// done gets a function that the writer's goroutine calls with the result.
	done chan func() error

	tidied, failedAt time.Time
	failure          error // of the last chore
	left             inventory
	oldest           int64                // see [reach]; 0 if it is unknown
	listed           map[string]time.Time // see [catalog.reach]; only chores use it
	scrubbed         int64                // the last hour since 1970 whose parts were read back
	unread           int                  // how many scrubs in a row have failed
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

// clockSlack is how far the clock of the histories may be ahead of this node, or of most nodes.
const clockSlack = 10 * time.Minute

// tidy checks that the storage still has the backup, and prunes it, if that is due. It waits while
// the time is in doubt.
func (w *writer) tidy(ctx context.Context) {
	now := w.now()
	if !w.idle() || now.Sub(w.tidied) < tidyEvery || now.Sub(w.cfg.Clock.Limit(now)) > clockSlack {
		return
	}
	head, before := *w.head, w.left
	hour := now.UnixNano() / int64(tidyEvery)
	w.scrubbed = cmp.Or(w.scrubbed, hour-1)
	hours, lastTry := hour-w.scrubbed, w.unread+1 >= mostUnread
	w.start(ctx, func(ctx context.Context) func() error {
		c, found, err := w.check(ctx, &head)
		var unread error
		if err == nil {
			if unread = w.scrub(ctx, c, found, hour, hours, lastTry); isDamage(unread) {
				err = unread
			}
		}
		if err != nil {
			return func() error { // the survey begins a new chain, or says why it can't
				w.cfg.Log.WarnContext(ctx, "the backup has failed its check; looking at it again", "err", err)
				if w.shelf, w.tidied = nil, w.now(); isDamage(unread) {
					w.scrubbed = hour
				}
				return nil
			}
		}
		oldest, left, err := w.takeStock(ctx, c, before, now)
		return func() error {
			w.oldest = cmp.Or(oldest, w.oldest)
			if w.unread++; unread == nil {
				w.scrubbed, w.unread = hour, 0
			}
			stored := checkpointsOf(found)
			w.patched = stored.patched || stored.last.number != w.last.number || slices.ContainsFunc(found, c.lacksSums) ||
				w.unread >= mostUnread
			if err == nil {
				err = w.tidyModules(ctx, left)
			}
			if err != nil {
				return fmt.Errorf("delete old entries: %w", err)
			}
			if unread != nil {
				return fmt.Errorf("read the backup back: %w", unread)
			}
			return nil
		}
	})
}

// check returns an error unless the directory is this writer's, and has a chain that reaches an
// entry.
func (w *writer) check(ctx context.Context, head *entry) (*catalog, chain, error) {
	if err := w.holds(ctx); err != nil {
		return nil, nil, err
	}
	c, err := w.openCatalog(ctx)
	if err != nil {
		return nil, nil, err
	}
	found, err := c.find(ctx, newest)
	if err == nil && found.head().compare(head) < 0 {
		err = errors.New("its newest entries are missing")
	}
	if err != nil {
		return nil, nil, fmt.Errorf("check %s: %w", w.to.URL(), err)
	}
	return c, found, nil
}

// takeStock records the reach of the backup, and then prunes it. In the other order, the next
// leader could take a pruned base for a lost one.
func (w *writer) takeStock(ctx context.Context, c *catalog, before inventory,
	now time.Time) (oldest int64, left inventory, _ error) {
	r, err := c.reach(ctx, now, w.listed)
	if err != nil {
		return 0, left, err
	}
	recorded, err := w.recordReach(ctx, r)
	if err != nil {
		return 0, left, err
	}
	if hasNewLoss(recorded.GetLosses(), now) {
		left, err = w.prune(ctx, c, before, time.Time{}) // nothing was old then
		return r.oldest, left, err
	}
	if left, err = w.prune(ctx, c, before, now); err == nil {
		left.neededSince = time.Unix(0, left.oldest.began)
	}
	return r.oldest, left, err
}

func (w *writer) tidyModules(ctx context.Context, left inventory) error {
	w.left = left
	listed, err := listModules(ctx, w.to)
	if err != nil || w.shelf == nil || w.written != w.metadata.sum { // the newest entry may need other modules
		return err
	}
	w.shelf = listed
	needed := func(hash string) bool { return slices.Contains(w.metadata.modules, hash) }
	size, err := w.pruneShelf(ctx, listed, needed, left.neededSince)
	if w.left.size += size; err == nil {
		w.tidied = w.now()
	}
	return err
}
