package raftgroup

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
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
	guard   *raftcopy.Guard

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
	var err error
	g.guard, err = raftcopy.New(raftcopy.Config{
		NodeID: cfg.NodeID, Group: kind.Group, MarkPath: filepath.Clean(cfg.Dir) + ".mark",
		QuarantineDir: filepath.Join(cfg.Dir, "damaged"), AskTimeout: g.timing.ask, Log: cfg.Log, Event: cfg.Event,
	})
	if err != nil {
		return nil, err
	}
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

// Close stops the group. Call it after Run has returned, or without Run.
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
	if id := s.copy.Leader(); id != g.cfg.NodeID {
		return id, false
	}
	if s.Leads() {
		return g.cfg.NodeID, true
	}
	return "", false // just elected; it hasn't applied all earlier writes yet
}

// Abstains reports whether this node has lost its copy, and doesn't have the new one yet.
func (g *Group[S]) Abstains() bool { return g.guard.Abstains() }

// MayLease reports whether this follower may ask for leases. Writes wait for the holder of a lease,
// so a node that is set aside leaves its reads to the leader.
func (g *Group[S]) MayLease() bool { return !g.cfg.Aside() }

// Check returns an error while this node leads the group, but too few replicas have disk space for
// more data.
func (g *Group[S]) Check() error {
	if _, self := g.Leader(); !self {
		return nil // the leader reports it
	}
	return g.cfg.Full()
}

// Full returns an error while too few replicas have disk space for more data.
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
		if id := s.copy.Leader(); id != g.cfg.NodeID {
			e.NodeID = id
		}
	}
	if e.NodeID == "" {
		e.why = g.WhyLeaderless()
	}
	return e
}

// WhyLeaderless returns why the group can't elect a leader and what to do, or "" if that isn't
// known.
func (g *Group[S]) WhyLeaderless() string {
	m := g.guard.Mark()
	if g.guard.Unusable() && slices.Equal(m.Voters, []string{g.cfg.NodeID}) {
		return "the copy of its only voter is damaged or missing; `wasmatrix operator recover` says what is left"
	}
	return g.cfg.Missing(m.Voters)
}

// Gathered returns an error while the leader is the only one of several wanted voters: the group
// was just founded, or the cluster had one node until now. A write would be lost with that node.
//
// A new group also waits a moment for its other voters. Two of three would stop if either lost its
// disk.
func (g *Group[S]) Gathered(s *Seat[S]) error {
	wanted, voters := len(g.Wanted().GetVoters()), len(raftlink.Voters(s.Raft))
	patience := g.timing.gather
	if voters == 2 {
		patience += 3 * g.timing.ask // each step waits for the answer of an absent node
	}
	if voters < wanted && (voters == 1 || time.Since(s.founded) < patience) {
		return fmt.Errorf("%s are starting: %d of %d replicas are ready", g.kind.Name, voters, wanted)
	}
	return nil
}

// Wanted returns what [Group.Follow] has set last.
func (g *Group[S]) Wanted() *pb.ReplicaGroup {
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

// WithEachSeat calls keep for each seat that this node gets. keep returns when its context ends.
func (g *Group[S]) WithEachSeat(ctx context.Context, keep func(context.Context, *Seat[S])) {
	for last := (*Seat[S])(nil); ctx.Err() == nil; {
		changed := g.Changed()
		s := g.Current()
		if s == nil || s == last {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		last = s
		seated, cancel := s.While(ctx)
		keep(seated, s)
		cancel()
	}
}

// While returns a context that also ends when the seat's Raft has stopped.
func (s *Seat[S]) While(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() { // ends with the context
		defer cancel()
		select {
		case <-s.Gone():
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}
