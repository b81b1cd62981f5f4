package replica

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/store/kv/lease"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

const (
	// Limit for writes that wait for the log, in bytes of their values plus callOverhead each.
	// Further writes wait until their context ends.
	maxPendingBytes = 32 << 20
	callOverhead    = 4 << 10
	snapshotsKept   = 2
	// Maximum number of expired keys removed by one command.
	sweepLimit = 1000
)

type (
	// Config configures a Group.
	Config = raftgroup.Config
	// StreamLayer carries Raft's connections and can cut them all.
	StreamLayer = raftgroup.StreamLayer
	// NotLeader is wrapped by the error of a call to a [Store] on a node that doesn't lead. A repeated
	// write must have the same [CallID].
	NotLeader = raftgroup.NotLeader

	seat = raftgroup.Seat[*fsm]
)

// Group is this node's membership in the group that replicates keys and values.
type Group struct {
	*raftgroup.Group[*fsm]

	// Room returns an error unless this node's disk has room for a snapshot. It may be set before Run.
	Room func(bytes int64) error

	nodeID  string
	dir     string
	working string // the directory of the working stores, which is cleared at each start

	clock func() time.Time // of this node
	ahead atomic.Int64     // by how many nanoseconds the clock of the leader is

	promises time.Duration // how long those of the leases last
	ownReads prometheus.Counter
}

// New returns a group. It does nothing before Run.
func New(cfg Config) (g *Group, err error) {
	g = &Group{nodeID: cfg.NodeID, dir: cfg.Dir, working: filepath.Join(cfg.Dir, "working"), clock: cfg.Clock.Now}
	g.promises = time.Duration(float64(lease.Duration) * min(1, cmp.Or(cfg.TimingMultiplier, 1)))
	g.ownReads = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "wasmatrix_kv_follower_reads_total",
		Help: "Reads of keys and of the names of blobs that this node has answered from its own copy as a follower.",
	})
	log := cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	g.Group, err = raftgroup.New(cfg, raftgroup.Kind[*fsm]{
		Name: "the replicated keys", Metrics: "wasmatrix_kv_replica", Subject: "the replicated key-value store", Upkeep: sweep,
		Verify: g.verify, Answer: answerCall, Serve: g.serveLine,
		Skip:  func(last uint64) uint64 { return foundingIndex(last, g.clock()) },
		Group: raftgroup.Keys,
		Open: func(o raftgroup.Opening) (*fsm, raft.SnapshotStore, error) {
			snapshots, err := o.Snapshots(snapshotsKept)
			if err != nil {
				return nil, nil, err
			}
			f, err := newFSM(g.working, log, o.Damage, o.Clock)
			if err != nil {
				return nil, nil, err
			}
			past := history.Config{
				Dir: filepath.Join(o.Dir, "history"), Room: o.Spare, Unsaved: o.Unsaved, Previews: o.Previews,
				Clock: o.Clock, Log: log.With("group", raftgroup.Keys),
			}
			if err := f.past.begin(past, func() (uint64, error) { return newestIndex(snapshots) }); err != nil {
				return nil, nil, errors.Join(err, f.Close())
			}
			o.Damage.Healed(workingPart) // the previous state has deleted its file
			return f, watchedSnapshots{snapshots, &f.sent}, nil
		},
	})
	if err == nil && cfg.Registerer != nil {
		err = cfg.Registerer.Register(g.ownReads)
	}
	return g, err
}

// Run takes part in the group until ctx ends.
func (g *Group) Run(ctx context.Context) error {
	if err := removeLeftovers(g.working); err != nil {
		return fmt.Errorf("clear the working stores: %w", err)
	}
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { g.WithEachSeat(ctx, g.keepTime) })
	work.Go(func() { g.WithEachSeat(ctx, g.keepLeases) })
	work.Go(func() { g.WithEachSeat(ctx, func(ctx context.Context, s *seat) { g.keeper(s).Run(ctx) }) })
	return g.Group.Run(ctx)
}

// answerCall implements [raftgroup.Kind.Answer].
func answerCall(_ context.Context, s *seat, request []byte) []byte {
	if bytes.HasPrefix(request, []byte{askHistory}) {
		return tellHistory(s, request)
	}
	return tellDigest(s, request)
}

// sweep removes expired keys and reports whether there may be more.
func sweep(ctx context.Context, s *seat) (more bool) {
	if !s.State.expiredKeys() {
		return false
	}
	c := command{Op: opSweep, Now: s.State.host.Now().UnixNano(), Limit: sweepLimit}
	f := s.Raft.Apply(c.encode(), raftgroup.EnqueueTimeout)
	if err := s.Wait(ctx, f); err != nil {
		return false // the next leader does that
	}
	swept, ok := f.Response().(answer)
	return ok && swept.Number == sweepLimit
}
