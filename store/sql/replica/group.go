package replica

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

// lease is how long the leader answers reads after the voters have confirmed it.
const lease = 200 * time.Millisecond

// ErrAgain is wrapped by the error of a call that may be repeated on a new connection, here or on
// the node that leads. Its status is Timeout if it may have committed something, and otherwise
// Unavailable.
var ErrAgain = errors.New("the leader of the replicated databases isn't available")

type (
	// Config configures a Group.
	Config = raftgroup.Config

	seat = raftgroup.Seat[*fsm]
)

// key identifies a database.
type key struct{ provider, name string }

// Group is this node's membership in the group that replicates databases.
type Group struct {
	*raftgroup.Group[*fsm]

	// Now is the clock of the history. It may be replaced before Run.
	Now func() time.Time
	// Clock is that of the configuration.
	Clock *clock.Clock
	// Short reports whether other data lacks room on this node's disk. It may be replaced before Run.
	Short func() bool
	// Room returns an error unless this node and most voters can lend so many bytes to a transaction
	// that deletes. It may be replaced before Run.
	Room func(here, elsewhere int64) error
	// Quota returns the greatest size of a provider's databases, for the commits of loans. It may be
	// replaced before Run.
	Quota func(provider string) int64
	// KeepEarlierResults reports whether every possible leader knows the field earlier of a remembered
	// call. It may be replaced before Run.
	KeepEarlierResults func() bool
	// Memory is charged with the connections of SQLite. It may be set before Run.
	Memory *ram.Budget

	mostDatabases int           // of the cluster
	tidyEvery     time.Duration // for the history; 0 for its default

	nodeID   string
	cores    sqlite.Cores
	attempts attempts
	commits  sync.WaitGroup // of the goroutines that pass entries to Raft, or serve loans
	inFlight share.Pool     // bytes of those entries
	lessor   lessor
	lessee   lessee
	lender   lender
	borrower borrower
	cramped  func(nodeID string) bool
	ownReads atomic.Uint64 // calls that this node has answered as a follower
	borrowed atomic.Int64  // the sum for the databases

	earlyCommits atomic.Uint64
	transactions openTransactions
	largeChanges share.Pool // restores and deletions of large databases

	mu        sync.Mutex // guards the fields below, and the users of the databases
	databases map[key]*database
	unused    list.List // of those without users, the longest unused first
}

// New returns a group. It does nothing before Run.
func New(cfg Config) (g *Group, err error) {
	g = &Group{nodeID: cfg.NodeID, cores: sqlite.NewCores(runtime.GOMAXPROCS(0)), databases: map[key]*database{}}
	g.Clock = cfg.Clock
	g.mostDatabases, g.lessee.wanted, g.Now = capability.ClusterDatabases, newSignal(), time.Now
	g.inFlight.Limits = share.Limits{Size: math.MaxInt, PerApp: appInFlight}
	g.largeChanges.Limits = share.Limits{Size: math.MaxInt, PerApp: largeAtOnce}
	g.Short, g.Room = func() bool { return false }, func(int64, int64) error { return g.Full() }
	g.Quota, g.cramped = func(string) int64 { return math.MaxInt64 }, func(string) bool { return false }
	g.KeepEarlierResults = func() bool { return true }
	if cramped := cfg.Cramped; cramped != nil { // another leader would begin the same transaction again
		g.cramped = cramped
		cfg.Cramped = func(id string) bool { return cramped(id) && (id != g.nodeID || g.borrowed.Load() == 0) }
	}
	g.Group, err = raftgroup.New(cfg, g.kind(cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))))
	if err == nil && cfg.Registerer != nil {
		err = cfg.Registerer.Register(collector{g})
	}
	return g, err
}

func (g *Group) kind(log *slog.Logger) raftgroup.Kind[*fsm] {
	return raftgroup.Kind[*fsm]{
		Name: "the replicated databases", Metrics: "wasmatrix_sql_replica", Subject: "the replicated databases",
		Group: raftgroup.Databases, Durable: true, Segments: true, Lease: lease,
		Verify: g.verify, Answer: g.answer, Serve: g.serveLine, BeforeHandOver: g.finishTransactions,
		Open: func(o raftgroup.Opening) (*fsm, raft.SnapshotStore, error) {
			f, err := openFSM(o, log)
			if err != nil {
				return nil, nil, fmt.Errorf("open the databases in %s: %w", o.Dir, err)
			}
			f.snapshots.ask = g.askNode
			return f, f.snapshots, nil
		},
	}
}

// Run takes part in the group until ctx ends.
func (g *Group) Run(ctx context.Context) error {
	var work sync.WaitGroup
	defer work.Wait()
	defer g.Memory.OnShortage(g.closeIdle)()
	work.Go(func() { g.keepTidy(ctx) })
	work.Go(func() { g.WithEachSeat(ctx, g.keepHealing) })
	work.Go(func() { g.WithEachSeat(ctx, g.keepComparing) })
	work.Go(func() { g.WithEachSeat(ctx, g.keepLine) })
	work.Go(func() { g.WithEachSeat(ctx, g.keepBorrowing) })
	work.Go(func() { g.WithEachSeat(ctx, g.keepReclaiming) })
	work.Go(func() { g.WithEachSeat(ctx, func(ctx context.Context, s *seat) { g.keeper(s).Run(ctx) }) })
	return g.Group.Run(ctx)
}

// Close hands over the leadership and stops. Call it after Run has returned.
func (g *Group) Close() error {
	err := g.Group.Close()
	g.tidy()
	g.lessee.tidy(0)
	g.commits.Wait()
	return err
}

func (g *Group) keepTidy(ctx context.Context) {
	for {
		changed := g.Changed()
		var again <-chan time.Time
		if g.tidy(); g.Current() != nil {
			again = time.After(idleKept)
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

// tidy ends the databases of an earlier leadership, and frees what is idle.
func (g *Group) tidy() {
	g.lessor.tidy()
	g.lessee.tidy(idleKept)
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, d := range g.databases {
		if !d.valid() {
			g.dropLocked(d)
			continue
		}
		d.pool.trim(idleKept)
	}
	g.dropUnusedLocked()
	g.attempts.expire()
}

// open returns a database of the current leadership. The caller must release it.
func (g *Group) open(k key) (*database, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	d := g.databases[k]
	if d == nil || !d.valid() {
		s, err := g.Leading()
		if err != nil {
			return nil, again(err)
		}
		term := s.Raft.CurrentTerm()
		if !s.Leads() || s.Raft.CurrentTerm() != term {
			return nil, again(g.NotLeader())
		}
		if d != nil {
			g.dropLocked(d)
		}
		s.State.catchUp(s)
		d = newDatabase(g, s, term, k)
		g.databases[k] = d
		d.awaitRedoOfTerm()
	}
	g.useLocked(d)
	return d, nil
}

// release ends the use of a database. One that doesn't exist leaves nothing behind.
func (g *Group) release(d *database) {
	if d.holder != nil {
		d.holder.release()
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	switch d.users--; {
	case d.users > 0 || g.databases[d.key] != d:
	case d.tip().Size() == 0 && d.newest() == nil:
		g.dropLocked(d)
		d.seat.State.forget(d.key)
	default:
		g.keepUnusedLocked(d)
	}
}

// again returns the error for a call that has committed nothing, and may be repeated.
func again(why error) error {
	return capability.Errorf(capability.Unavailable, "%w", fmt.Errorf("%w: %w", ErrAgain, why))
}

// unsure returns the error for a call that may have committed something, and may be repeated.
func unsure(why error) error {
	return capability.Errorf(capability.Timeout, capability.UnknownOutcome+"%w", why)
}
