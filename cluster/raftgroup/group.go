package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

type placeOf = pb.ProviderPlace

// Group is this node's membership in a group. Until Follow names a founder, it uses no disk,
// connection or timer.
type Group[S State] struct {
	cfg     Config
	kind    Kind[S]
	timing  timing
	metrics collector
	damage  damage.List

	switching sync.Mutex // held while the seat changes, around mu

	mu      sync.Mutex // guards the fields below; a leaf
	wanted  *pb.ReplicaGroup
	seat    *Seat[S] // nil while this node is in no group
	leader  leadership
	changed chan struct{}
	closed  bool
}

// leadership is the current leader, as far as this node knows.
type leadership struct {
	nodeID string
	self   bool
}

// New returns a group. It does nothing before Run.
func New[S State](cfg Config, kind Kind[S]) (*Group[S], error) {
	cfg = cfg.withDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.Log = cfg.Log.With("group", kind.Name)
	g := &Group[S]{cfg: cfg, kind: kind, timing: cfg.timing(), changed: make(chan struct{})}
	return g, g.registerMetrics()
}

// Run takes part in the group until ctx ends. A node that was a member before rejoins at once.
// Failures are logged and retried, so that they don't affect the rest of the node.
func (g *Group[S]) Run(ctx context.Context) error {
	work, ctx := errgroup.WithContext(ctx)
	for _, keep := range []func(context.Context){g.keepSeat, g.keepLeadership, g.keepMembers, g.keepLog} {
		work.Go(func() error {
			keep(ctx)
			return nil
		})
	}
	return work.Wait()
}

// handOverTimeout is how long Close waits for another leader.
const handOverTimeout = 2 * time.Second

// Close transfers leadership if another voter exists, and stops. Call it after Run has returned, or
// without Run.
func (g *Group[S]) Close() error {
	g.switching.Lock()
	defer g.switching.Unlock()
	g.mu.Lock()
	s := g.seat
	g.seat, g.closed = nil, true
	g.mu.Unlock()
	g.unregisterMetrics()
	if s == nil {
		return nil
	}
	if s.Raft.State() == raft.Leader && len(votersOf(s.Raft)) > 1 {
		ctx, cancel := context.WithTimeout(context.Background(), handOverTimeout)
		defer cancel()
		if err := s.Wait(ctx, s.Raft.LeadershipTransfer()); err != nil {
			g.cfg.Log.Info("could not transfer leadership of the group; the others will elect a leader",
				"err", err)
		}
	}
	err := s.close()
	g.look()
	return err
}

// Follow sets the current founding of the group and its members; nil if there is none yet. Run
// adopts the latest value.
func (g *Group[S]) Follow(wanted *pb.ReplicaGroup) {
	g.mu.Lock()
	g.wanted = wanted
	g.mu.Unlock()
	g.look()
}

// look wakes all loops.
func (g *Group[S]) look() {
	g.mu.Lock()
	close(g.changed)
	g.changed = make(chan struct{})
	g.mu.Unlock()
}

// Changed returns a channel that is closed when the leader or the wanted group may have changed.
func (g *Group[S]) Changed() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.changed
}

// Leader returns the group's leader, as far as this node knows, or "". self reports whether this
// node leads and has applied all earlier writes. A node outside of the group doesn't know the
// leader.
func (g *Group[S]) Leader() (nodeID string, self bool) {
	s := g.Current()
	if s == nil {
		return "", false
	}
	_, id := s.Raft.LeaderWithID()
	if string(id) != g.cfg.NodeID {
		return string(id), false
	}
	if s.Leads() {
		return g.cfg.NodeID, true
	}
	return "", false // just elected; it hasn't applied all earlier writes yet
}

// Check returns an error while this node leads the group, but a replica has no disk space for more
// data.
func (g *Group[S]) Check() error {
	if _, self := g.Leader(); !self {
		return nil // the leader reports it
	}
	return g.cfg.Full()
}

// Full returns an error while a replica has no disk space for more data.
func (g *Group[S]) Full() error { return g.cfg.Full() }

// Leading returns the current seat, or a [*NotLeader] if this node doesn't lead.
func (g *Group[S]) Leading() (*Seat[S], error) {
	s := g.Current()
	if s == nil || !s.Leads() {
		return nil, g.NotLeader()
	}
	return s, nil
}

// NotLeader returns an error that names the leader, if that is another node and known.
func (g *Group[S]) NotLeader() *NotLeader {
	e := &NotLeader{of: g.kind.Name}
	if s := g.Current(); s != nil {
		if _, id := s.Raft.LeaderWithID(); string(id) != g.cfg.NodeID {
			e.NodeID = string(id)
		}
	}
	return e
}

// Gathered returns an error while the leader is the only one of several wanted voters: the group
// was just founded, or the cluster had one node until now. A write would be lost with that node.
func (g *Group[S]) Gathered(s *Seat[S]) error {
	if wanted := len(g.wantedGroup().GetVoters()); wanted > 1 && len(votersOf(s.Raft)) == 1 {
		return fmt.Errorf("%s are starting: 1 of %d replicas is ready", g.kind.Name, wanted)
	}
	return nil
}

func (g *Group[S]) wantedGroup() *pb.ReplicaGroup {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.wanted
}

// Current returns the current seat, or nil while this node is in no group.
func (g *Group[S]) Current() *Seat[S] {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.seat
}

// sit opens a seat. The previous one must be closed and switching must be held.
func (g *Group[S]) sit(ctx context.Context, p place) error {
	g.mu.Lock()
	closed := g.closed
	g.mu.Unlock()
	if closed {
		return nil
	}
	s, err := g.openSeat(ctx, p)
	if err != nil {
		return err
	}
	g.mu.Lock()
	g.seat = s
	g.mu.Unlock()
	g.look()
	return nil
}

// rest is the delay before a failed disk operation is retried.
const rest = time.Second

// keepSeat joins the newest founding of the group and rebuilds a broken state.
func (g *Group[S]) keepSeat(ctx context.Context) {
	for {
		changed := g.Changed()
		var again <-chan time.Time
		if err := g.follow(ctx); err != nil {
			g.cfg.Log.ErrorContext(ctx, "could not join the group; retrying", "err", err)
			again = time.After(rest)
		}
		var broke <-chan struct{}
		if s := g.Current(); s != nil {
			broke = s.State.Broke()
		}
		select {
		case <-changed:
		case <-again:
		case <-broke:
			if err := g.rebuild(ctx); err != nil {
				g.cfg.Log.ErrorContext(ctx, "could not rebuild the state of the group; retrying", "err", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

// follow moves this node to the founding that the metadata's leader announced.
func (g *Group[S]) follow(ctx context.Context) error {
	g.switching.Lock()
	defer g.switching.Unlock()
	want := g.wantedGroup()
	id := raftlink.Founding{Generation: want.GetGeneration(), Founder: want.GetFounderId()}
	g.mu.Lock()
	old, closed := g.seat, g.closed
	g.mu.Unlock()
	have, ok, err := readPlace(g.cfg.Dir)
	if err != nil {
		return err
	}
	named := id.Founder == g.cfg.NodeID
	for _, v := range want.GetVoters() {
		named = named || v.GetNodeId() == g.cfg.NodeID
	}
	switch {
	case closed:
		return nil
	case id.Generation == 0 || id.Generation < have.Generation || ok && id == have.Founding:
		if ok && old == nil { // an earlier attempt closed the seat and failed to open it again
			return g.sit(ctx, have)
		}
		return nil
	case !ok && !named:
		return nil // this node is not a member
	}
	next := place{
		Founding: id, Pending: id.Founder == g.cfg.NodeID,
		Dir: fmt.Sprintf("group-%d-%s", id.Generation, filepath.Base(id.Founder)),
	}
	if ok {
		g.cfg.Log.WarnContext(ctx, "the group was founded again",
			"generation", id.Generation, "founder", id.Founder, "path", have.Dir)
		if next.Pending {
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

// rebuild reopens the current seat, which recreates its state from the snapshots and the log.
func (g *Group[S]) rebuild(ctx context.Context) error {
	select {
	case <-time.After(rest): // a full disk needs time to be cleaned up
	case <-ctx.Done():
		return nil
	}
	g.switching.Lock()
	defer g.switching.Unlock()
	s := g.Current()
	if s == nil {
		return nil
	}
	return errors.Join(g.leave(s), g.sit(ctx, s.place))
}

// votersOf returns the ids of the voters in the newest configuration.
func votersOf(r *raft.Raft) []string {
	f := r.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	var ids []string
	for _, s := range f.Configuration().Servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}
