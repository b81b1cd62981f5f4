package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	// undoRounds is how often a restore begins again after it has found a hole in the history.
	undoRounds = 10
	// An app's databases are restored together, so that they share the syncs of the log. Only
	// largeAtOnce of them may exceed smallDatabase or read the history, which takes memory and disk.
	largeAtOnce   = 4
	smallDatabase = entryBlocks * pages.BlockSize
)

// Restore names a database and the time to return to.
type Restore struct {
	Replacement

	Provider, Name string
	At             time.Time
	// Target is the database that gets the content, and Quota its greatest size.
	Target string
	Quota  int64
	// App is set if the other databases of an app return to the same time.
	App string
}

// Restore replaces a database by one as it was at a time, or creates it. A deleted one gets its
// owner back. It works only on the leader.
func (g *Group) Restore(ctx context.Context, r Restore) (Replaced, error) {
	source, err := g.use(ctx, key{r.Provider, r.Name})
	if err != nil {
		return Replaced{}, err
	}
	defer g.release(source)
	target, err := g.use(ctx, key{r.Provider, r.Target})
	if err != nil {
		return Replaced{}, err
	}
	defer g.release(target)
	if result, settled, err := target.settled(ctx, &r.Replacement); settled {
		return result, err
	}
	rewind, err := source.rewind(ctx, r.At, r.App)
	if err != nil {
		return Replaced{}, err
	}
	defer rewind.Close()
	var undo undoFunc
	if rewind != nil {
		undo = rewind.Undo
	}
	if app := fact.AppOf(r.Target); !source.isSmallIn(rewind) {
		if !g.largeChanges.Take(ctx, app, 1) {
			return Replaced{}, ctx.Err()
		}
		defer g.largeChanges.Give(app, 1)
	}
	var content *pages.Changes
	err = source.asItWas(ctx, r.At, undo, func(image *history.Image) (err error) {
		if r.Target == r.Name {
			r.Owner = image.Owner
		}
		content, err = target.towards(ctx, image, r.Quota)
		return err
	})
	if err != nil {
		return Replaced{}, err
	}
	return target.replaceInTurn(ctx, &r.Replacement, content)
}

// rewind opens the rewind that a comparison has left. If there is none, it makes one for all
// databases of an app, or returns nil without an app.
func (d *database) rewind(ctx context.Context, at time.Time, app string) (r *history.Rewind, err error) {
	f, needed := d.seat.State, []history.Key{d.inHistory()}
	err = d.group.fillingHoles(ctx, d.seat, d.inHistory(), at, func() (err error) {
		h := f.history.Load()
		if r, err = h.Rewind(ctx, history.Selection{To: at, Needed: needed}, f.recorded); r != nil || err != nil || app == "" {
			return err
		}
		if all := d.group.selection(at, app, f.sizesOf(app, history.Key{})); all.Keep && all.Covers(d.inHistory()) {
			all.Needed = needed
			r, err = h.Rewind(ctx, all, f.recorded)
		}
		return err
	})
	return r, err
}

// isSmallIn reports whether the database is small now and in a rewind, which has all that it needs.
func (d *database) isSmallIn(r *history.Rewind) bool {
	if r == nil {
		return false
	}
	now, view := d.seat.State.viewOf(d.stored)
	defer view.Close()
	size, ready := r.Ready(now)
	return ready && max(size, view.Size()) <= smallDatabase
}

// towards takes the turn, and returns the changes that lead to other content. So a restore needs
// room only for the blocks that differ.
func (d *database) towards(ctx context.Context, wanted pages.Reader, quota int64) (*pages.Changes, error) {
	if wanted.Size() > quota {
		return nil, quotaError(d.key, quota)
	}
	if err := d.takeTurn(ctx, adminClaim); err != nil {
		return nil, err
	}
	blocks := 0
	content, err := pages.Difference(d.tip(), wanted, d.seat.State.dir, func() error {
		if blocks++; blocks%(checkEvery/pages.BlockSize) != 0 {
			return nil
		}
		return cmp.Or(ctx.Err(), d.group.Full())
	})
	if err != nil {
		d.endTurn()
	}
	return content, err
}

// undoFunc builds an earlier state of a database, as [history.Rewind.Undo] does.
type undoFunc func(ctx context.Context, now history.State, dir string, use func(*history.Image) error) error

// asItWas passes on the database as it was at a time, if it existed then. If undo is nil, it reads
// the history for this database alone.
func (d *database) asItWas(ctx context.Context, at time.Time, undo undoFunc, use func(*history.Image) error) error {
	if err := d.awaitHealing(ctx, adminPatience); err != nil {
		return err
	}
	h := d.seat.State.history.Load()
	if undo == nil {
		undo = func(ctx context.Context, now history.State, dir string, use func(*history.Image) error) error {
			return h.Undo(ctx, now, at, dir, use)
		}
	}
	err := d.group.fillingHoles(ctx, d.seat, d.inHistory(), at, func() error {
		now, view := d.seat.State.viewOf(d.stored)
		defer view.Close()
		if err := d.group.lender.awaitShown(ctx, d.key, view.State.Transactions); err != nil {
			return err
		}
		now.Content = d.healing(ctx, view, adminPatience)
		return undo(ctx, now, d.seat.State.dir, func(image *history.Image) error {
			if image.Size() == 0 {
				return d.absent(h.Reach(), at)
			}
			return use(image)
		})
	})
	if err != nil && !d.valid() {
		return d.gone()
	}
	return err
}

// fillingHoles calls read, which needs the history of a database since a time. If that has a hole,
// it asks the other replicas for the missing changes, and calls read again.
func (g *Group) fillingHoles(ctx context.Context, s *seat, k history.Key, at time.Time, read func() error) error {
	err := read()
	for round := 0; errors.Is(err, history.ErrHole); round++ { // each may find another damaged segment
		silent := g.keeper(s).Fill(ctx)
		since := s.State.history.Load().Reach().Since(k)
		if err = read(); errors.Is(err, history.ErrHole) && (at.Before(since) || round == undoRounds) {
			return tooEarly(key{k.Provider, k.Name}, since, silent)
		}
	}
	return err
}

func tooEarly(k key, since time.Time, silent error) error {
	advice := "choose a later time, or use --from with a backup"
	if silent != nil {
		advice += fmt.Sprintf("; a voter that may have more has not answered (%v)", silent)
	}
	return capability.Errorf(capability.InvalidRequest, "the history of %s reaches back only to %s; %s",
		k.part(), moment(since.Add(time.Second-1)), advice)
}

func (d *database) absent(reach history.Reach, at time.Time) error {
	advice := "choose another time"
	if gone, ok := reach.Deletions()[d.inHistory()]; ok && !gone.At.After(at) {
		advice = "it was deleted at " + gone.At.UTC().Format(time.RFC3339Nano) + ", so choose an earlier time"
	} else if !ok && d.file.State().Size == 0 {
		advice = "check the name with wasmatrix sql --list, and with wasmatrix sql --list --deleted"
	}
	return capability.Errorf(capability.NotFound, "%s didn't exist at %s; %s", d.part(), moment(at), advice)
}

func moment(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// viewOf returns a database after the last applied entry. The caller must close the view.
func (f *fsm) viewOf(s *stored) (history.State, pages.View) {
	f.applying.Lock()
	defer f.applying.Unlock()
	return f.viewLocked(s)
}

// viewLocked is viewOf with the lock applying held.
func (f *fsm) viewLocked(s *stored) (history.State, pages.View) {
	view := s.file.View()
	return history.State{
		Key: s.inHistory(), Content: view, Index: f.applied.Load(), Sum: view.State.Sum, Owner: s.owner, Changed: s.changed,
	}, view
}
