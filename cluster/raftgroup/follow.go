package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

// rest is the delay before a failed disk operation is retried.
const rest = time.Second

// keepSeat joins the newest founding of the group, rebuilds a broken state, and replaces a damaged
// copy.
func (g *Group[S]) keepSeat(ctx context.Context) {
	for {
		changed := g.Changed()
		var again <-chan time.Time
		switch err := g.follow(ctx); {
		case damage.Is(err): // the guard has reported it; somebody may put the files back
			again = time.After(10 * rest)
		case err != nil:
			g.cfg.Log.ErrorContext(ctx, "could not join the group; retrying", "err", err)
			again = time.After(rest)
		}
		var (
			broke <-chan struct{}
			unfit <-chan error
			err   error
		)
		s := g.Current()
		if s != nil {
			broke, unfit = s.State.Broke(), s.copy.Unfit()
		}
		select {
		case <-changed:
		case <-again:
		case <-broke:
			select {
			case <-time.After(rest): // a full disk needs time to be cleaned up
				err = g.reopen(ctx, s, nil)
			case <-ctx.Done():
			}
		case cause := <-unfit:
			err = g.reopen(ctx, s, cause)
		case <-ctx.Done():
			return
		}
		if err != nil {
			g.cfg.Log.ErrorContext(ctx, "could not rebuild the state of the group; retrying", "err", err)
		}
	}
}

// follow moves this node to the founding that the metadata's leader announced.
func (g *Group[S]) follow(ctx context.Context) error {
	g.switching.Lock()
	defer g.switching.Unlock()
	want := g.Wanted()
	id := raftlink.Founding{Generation: want.GetGeneration(), Founder: want.GetFounderId()}
	g.mu.Lock()
	old, closed := g.seat, g.closed
	g.mu.Unlock()
	if closed {
		return nil
	}
	have, ok, err := g.place(old)
	if err != nil {
		return err
	}
	switch {
	case id.Generation == 0 || id.Generation < have.Generation || ok && id == have.Founding:
		if ok && old == nil && !g.staysOut(have) {
			return g.sit(ctx, have)
		}
		return nil
	case !ok && id.Founder != g.cfg.NodeID && !slices.Contains(g.wantedMembers(), g.cfg.NodeID):
		return nil // this node is not a member
	}
	next := place{
		Founding: id, Pending: id.Founder == g.cfg.NodeID,
		Dir: fmt.Sprintf("group-%d-%s", id.Generation, filepath.Base(id.Founder)),
	}
	if ok {
		g.cfg.Log.WarnContext(ctx, "the group was founded again",
			"generation", id.Generation, "founder", id.Founder, "path", have.Dir)
		if unreadable := old == nil && g.guard.Unusable(); next.Pending && !unreadable {
			next.Dir = have.Dir // the founder keeps its data
		}
	}
	if err := g.leave(old); err != nil {
		g.cfg.Log.WarnContext(ctx, "the previous log was not closed cleanly", "err", err)
	}
	if err := writePlace(g.cfg.Dir, next); err != nil {
		return fmt.Errorf("write the new group to disk: %w", err)
	}
	return g.sit(ctx, next)
}

// wantedMembers returns the ids of the nodes that should have a copy.
func (g *Group[S]) wantedMembers() (ids []string) {
	want := g.Wanted()
	for _, p := range slices.Concat(want.GetVoters(), want.GetStandbys()) {
		ids = append(ids, p.GetNodeId())
	}
	return ids
}

// sit opens a seat. If its copy is damaged, the seat gets an empty one. The previous seat must be
// closed, and switching must be held.
func (g *Group[S]) sit(ctx context.Context, p place) error {
	if err := g.emptyReleased(); err != nil {
		g.cfg.Log.WarnContext(ctx, "could not delete the rest of an earlier copy", "err", err)
	}
	s, err := g.openSeat(ctx, p)
	if damage.Is(err) {
		if !g.replaceable(p) {
			g.guard.Refuse(err)
			return err
		}
		if err = g.guard.Quarantine(p.Founding, err, filepath.Join(g.cfg.Dir, p.Dir)); err == nil {
			s, err = g.openSeat(ctx, p)
		}
	}
	if err != nil {
		return err
	}
	g.mu.Lock()
	g.seat = s
	g.mu.Unlock()
	g.look()
	return nil
}

// replaceable reports whether other voters may have what the copy of a place has.
func (g *Group[S]) replaceable(p place) bool {
	voters := slices.Clone(g.guard.Mark().Voters)
	for _, v := range g.Wanted().GetVoters() { // the mark may be missing, or lag behind
		voters = append(voters, v.GetNodeId())
	}
	return !p.Pending && slices.ContainsFunc(voters, func(id string) bool { return id != g.cfg.NodeID })
}

// leave closes a seat, if there is one.
func (g *Group[S]) leave(s *Seat[S]) error {
	if s == nil {
		return nil
	}
	g.mu.Lock()
	g.seat = nil
	g.mu.Unlock()
	g.look()
	return s.close()
}

// reopen closes a seat and opens it again, which recreates its state from the snapshots and the
// log. With a cause, it replaces the copy if it can.
func (g *Group[S]) reopen(ctx context.Context, s *Seat[S], cause error) error {
	g.switching.Lock()
	defer g.switching.Unlock()
	if g.Current() != s {
		return nil
	}
	closed := g.leave(s)
	if cause != nil && g.replaceable(s.place) {
		if err := g.guard.Quarantine(s.Founding, cause, filepath.Join(g.cfg.Dir, s.Dir)); err != nil {
			return errors.Join(closed, err)
		}
	}
	return errors.Join(closed, g.sit(ctx, s.place))
}
