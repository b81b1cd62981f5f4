package replica

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// Info describes a database.
type Info struct {
	Provider, Name string
	Owner          string          // whose quota of databases it counts against; "" for nobody's
	Size           int64           // bytes
	Transactions   uint64          // that have changed it
	Slow           []SlowStatement // under the current leader, newest first
	Since          time.Time       // the earliest time to which it can be restored
	Undoable       int64           // the size of the largest change that can be undone
	Deleted        time.Time       // zero if it exists
}

// List returns all databases, sorted by provider and name. Like Dump, Load and Delete, it works
// only on the leader.
func (g *Group) List(ctx context.Context) ([]Info, error) {
	return g.Select(ctx, func(*Info) bool { return true })
}

// Select is like List, for the databases that keep reports.
func (g *Group) Select(ctx context.Context, keep func(*Info) bool) ([]Info, error) {
	s, err := g.confirmed(ctx)
	if err != nil {
		return nil, err
	}
	all, slow := s.State.infos(), s.State.slow.all(s.Raft.CurrentTerm())
	if err := g.lender.awaitAllShown(ctx); err != nil {
		return nil, err
	}
	kept, reach, undoable := all[:0], s.State.history.Load().Reach(), s.State.undoable()
	for at := range all {
		info := &all[at]
		k := key{info.Provider, info.Name}
		if info.Slow, info.Since, info.Undoable = slow[k], reach.Since(k.inHistory()), undoable; keep(info) {
			kept = append(kept, *info)
		}
	}
	slices.SortFunc(kept, byName)
	return kept, nil
}

// SelectDeleted is like Select, for the deleted databases that can be restored.
func (g *Group) SelectDeleted(ctx context.Context, keep func(*Info) bool) (kept []Info, _ error) {
	s, err := g.confirmed(ctx)
	if err != nil {
		return nil, err
	}
	reach := s.State.history.Load().Reach()
	for k, d := range reach.Deletions() {
		info := Info{Provider: k.Provider, Name: k.Name, Owner: d.Owner, Size: d.Size, Since: reach.Since(k), Deleted: d.At}
		if !s.State.exists(key{k.Provider, k.Name}) && keep(&info) {
			kept = append(kept, info)
		}
	}
	slices.SortFunc(kept, byName)
	return kept, nil
}

// Reach returns that of the history, and the owners of the databases that exist or have existed.
func (g *Group) Reach(ctx context.Context) (_ history.Reach, owners map[history.Key]string, _ error) {
	s, err := g.confirmed(ctx)
	if err != nil {
		return history.Reach{}, nil, err
	}
	reach := s.State.history.Load().Reach()
	owners = reach.FormerOwners()
	for _, info := range s.State.infos() {
		owners[history.Key{Provider: info.Provider, Name: info.Name}] = info.Owner
	}
	return reach, owners, nil
}

func (f *fsm) exists(k key) bool {
	s := f.withFile(k)
	return s != nil && s.file.State().Size > 0
}

// confirmed returns the seat if it has all transactions that were acknowledged before the call.
func (g *Group) confirmed(ctx context.Context) (*seat, error) {
	s, err := g.Leading()
	if err == nil {
		err = g.Confirm(ctx, s)
	}
	if err != nil {
		return nil, again(err)
	}
	return s, nil
}

// infos describes the databases that exist, without their slow statements and in no order.
func (f *fsm) infos() []Info {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := make([]Info, 0, f.owned.all)
	for _, s := range f.stored {
		if now := s.file.State(); now.Size > 0 && s.counted {
			all = append(all, Info{Provider: s.provider, Name: s.name, Owner: s.owner, Size: now.Size, Transactions: now.Transactions})
		}
	}
	return all
}

func byName(a, b Info) int {
	if a.Provider != b.Provider {
		return cmp.Compare(a.Provider, b.Provider)
	}
	return cmp.Compare(a.Name, b.Name)
}
