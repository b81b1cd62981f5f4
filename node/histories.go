package node

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/operator/disk"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	blobreplica "github.com/wasmatrix/wasmatrix/store/blob/replica"
	"github.com/wasmatrix/wasmatrix/store/kv/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
	sqlreplica "github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// eraseAgain is how often erasures are repeated, for changes that have arrived late.
const eraseAgain = 10 * time.Second

// histories tells the histories of a node about its disk, and about the erasures in the metadata.
type histories struct {
	budget    *disk.Budget
	fsm       *raftfsm.FSM
	keys      *replica.Group
	databases *sqlreplica.Group
	blobs     *blobreplica.Engine
	log       *slog.Logger
}

func (h histories) run(ctx context.Context) error {
	for short := false; retry.Pause(ctx, 200*time.Millisecond); {
		var again <-chan time.Time
		changed, erasures := h.fsm.Changed(), h.erasures()
		if h.budget.Restoring.Store(slices.ContainsFunc(h.fsm.NewestReleases(), release.Pauses)); len(erasures) > 0 {
			again = time.After(eraseAgain)
		}
		if err := h.tidy(ctx, erasures, short); err != nil && ctx.Err() == nil {
			h.log.WarnContext(ctx, "could not shorten the history; retrying", "err", err)
		}
		short = false
		select {
		case _, short = <-h.budget.Short():
		case <-changed:
		case <-again:
		case <-ctx.Done():
		}
	}
	return nil
}

func (h histories) tidy(ctx context.Context, erasures []history.Erasure, short bool) (err error) {
	keys := h.keys.History()
	for _, l := range []*history.Log{h.databases.History(), keys} {
		if l == nil {
			continue
		}
		edits := l.Edits()
		if err = errors.Join(err, l.Erase(ctx, erasures, l == keys)); short {
			l.Shrink(time.Now())
		}
		short = short || l.Edits() != edits
	}
	if short {
		err = errors.Join(err, h.blobs.Tidy(ctx))
	}
	return err
}

func (h histories) erasures() (all []history.Erasure) {
	for _, e := range h.fsm.Erasures().GetAll() {
		all = append(all, history.Erasure{Until: e.GetUntil().AsTime(), Of: func(k history.Key) bool {
			_, listed := slices.BinarySearch(e.GetOf().GetDatabases(), k.Provider+"/"+k.Name)
			return listed || fact.NamedAfter(e.GetOf().GetApp(), k.Name)
		}})
		for app, until := range e.GetPreviews() {
			of := func(k history.Key) bool { return fact.NamedAfter(app, k.Name) }
			all = append(all, history.Erasure{Until: until.AsTime(), Ordered: e.GetUntil().AsTime(), Of: of})
		}
	}
	return all
}

// previews returns a function that reports whether an app was a preview at a time.
func (n *node) previews() func(app string, at time.Time) bool {
	byApp := map[string][]*pb.Preview{}
	for _, p := range slices.Concat(n.fsm.Previews(), n.fsm.RemovedPreviews()) {
		byApp[p.GetApp()] = append(byApp[p.GetApp()], p)
	}
	return func(app string, at time.Time) bool {
		return slices.ContainsFunc(byApp[app], func(p *pb.Preview) bool {
			return p.GetRemovedAt() == nil || !at.After(p.GetRemovedAt().AsTime())
		})
	}
}
