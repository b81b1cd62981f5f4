package replica

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/store/sql/history"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// Mark is a place in the history: an entry in the log of a founding.
type Mark struct{ Founding, Index uint64 }

// Lacking says why databases could not be read.
type Lacking map[history.Key]error

// Images passes packs with all databases to add, for a [history.Replay]. It returns the mark from
// which [Group.Changes] continues them. It works on any replica, and includes all transactions that
// were acknowledged before the call.
func (g *Group) Images(ctx context.Context, add func(pack []byte) error) (Mark, Lacking, error) {
	e, err := g.beginExport(ctx, add)
	if err != nil {
		return Mark{}, nil, err
	}
	e.applying.Lock()
	mark, all := Mark{e.seat.Generation, e.applied.Load()}, e.databases()
	e.applying.Unlock()
	for _, s := range all { // one view at a time, since a view holds what changes meanwhile
		state, view := e.viewOf(s)
		err := e.image(ctx, s, state)
		if view.Close(); err != nil {
			return Mark{}, nil, err
		}
	}
	return mark, e.lacking, cmp.Or(e.end(), g.awaitHolders(ctx, e.seat))
}

// Changes is like Images, for the changes after a mark. It adds images of the databases whose
// changes were not recorded, and of those that were lacking. It returns [history.ErrHole] if no
// replica has the changes.
func (g *Group) Changes(
	ctx context.Context, after Mark, lacked []history.Key, add func(pack []byte) error,
) (Mark, Lacking, error) {
	e, err := g.beginExport(ctx, add)
	if err != nil {
		return Mark{}, nil, err
	}
	if !e.log.Covers(after.Index) {
		_ = g.keeper(e.seat).Fill(ctx) // a hole that remains is reported below
	}
	edits := e.log.Edits()
	images := map[*stored]history.State{}
	e.applying.Lock()
	mark := Mark{e.seat.Generation, e.applied.Load()}
	for _, k := range slices.Concat(lacked, e.log.Reach().LostAfter(after.Index)) {
		s := e.withFile(key{k.Provider, k.Name})
		if _, has := images[s]; s != nil && !has {
			state, view := e.viewLocked(s)
			defer view.Close()
			images[s] = state
		}
	}
	e.applying.Unlock()
	if mark.Founding != after.Founding || mark.Index < after.Index {
		return Mark{}, nil, history.ErrHole
	}
	err = e.packer.Changes(ctx, e.log, history.Range{After: after.Index, Last: mark.Index})
	if err == nil && e.log.Edits() != edits && len(e.log.Reach().LostAfter(after.Index)) > 0 {
		err = errors.New("changes may have been erased while they were read")
	}
	for s, state := range images {
		if err == nil {
			err = e.image(ctx, s, state)
		}
	}
	if err == nil && mark != after {
		err = g.awaitHolders(ctx, e.seat)
	}
	if err != nil {
		return Mark{}, nil, err
	}
	return mark, e.lacking, e.end()
}

// Newest returns the time of the last commit that this replica has, or a later one.
func (g *Group) Newest() time.Time {
	if h := g.History(); h != nil {
		return h.Newest()
	}
	return g.Now()
}

// export is one call of Images or Changes.
type export struct {
	*fsm

	seat    *seat
	log     *history.Log
	packer  history.Packer
	lacking Lacking
}

var errBehind = errors.New("this node has no current copy of the databases")

// beginExport waits until this replica has all transactions that were acknowledged before the call.
func (g *Group) beginExport(ctx context.Context, add func([]byte) error) (*export, error) {
	s, err := g.CaughtUp(ctx, func(f *fsm) uint64 { return f.applied.Load() })
	if err != nil {
		return nil, err
	}
	if !await(ctx, s, s.Raft.AppliedIndex()) {
		return nil, errBehind
	}
	return &export{fsm: s.State, seat: s, log: s.State.history.Load(), packer: history.Packer{Add: add}, lacking: Lacking{}}, nil
}

// image adds a database. One that can't be read is lacking, and doesn't stop the others.
func (e *export) image(ctx context.Context, s *stored, state history.State) error {
	content := &failing{Reader: healingView{state.Content, func() error {
		until(ctx, recordPatience, func() bool { return !e.healing(s) })
		return nil
	}}}
	state.Content = content
	if err := e.packer.Image(ctx, state); content.err == nil {
		return err
	}
	e.lacking[state.Key] = content.err
	return nil
}

// failing remembers the error of a reader.
type failing struct {
	pages.Reader

	err error
}

// ReadBlock implements [pages.Reader].
func (f *failing) ReadBlock(n uint32, offset int, to []byte) error {
	f.err = f.Reader.ReadBlock(n, offset, to)
	return f.err
}

// end completes the export, unless other files have replaced those that it has read.
func (e *export) end() error {
	if e.isOutdated() {
		return errBehind
	}
	return e.packer.Flush()
}

func (e *export) isOutdated() bool {
	return e.history.Load() != e.log || !e.caughtUp.Load() || e.isBroken()
}
