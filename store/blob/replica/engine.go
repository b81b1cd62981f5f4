package replica

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
	keys "github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// Config configures an [Engine].
type Config struct {
	NodeID string
	Dir    string // holds the contents; created for the first one
	Keys   *keys.Group
	Peers  *rpc.Peers
	// Node describes a node, also an unknown one.
	Node func(id string) Node
	// Candidates returns the ids of the live nodes that may vote. Former voters still have contents.
	Candidates func() []string
	// Room returns an error unless this node's disk has room for so many more bytes of blobs.
	Room func(bytes int64) error
	// Spare returns how many bytes the contents that only the history names may have, which have some
	// already. nil for none.
	Spare func(used int64) int64
	// Previews returns a function that reports whether an app was a preview at a time. nil for none.
	Previews func() func(app string, at time.Time) bool
	// HistoryLimit returns how many bytes the contents that only the history names may have in S3,
	// or 0 for no limit. nil for no limit.
	HistoryLimit func() int64
	// Restoring reports whether an app is stopped for a restore. nil for never.
	Restoring func(app string) bool
	// Wish returns the location in S3 where the contents should be, or "" for the disks. It has no
	// secrets. known is false until this node can tell. nil for the disks, without the next three.
	Wish func() (location string, known bool)
	// Connect returns the place of a location that is or was wished. It is called for each operation.
	Connect func(ctx context.Context, location string) (S3, error)
	// Cache returns how many bytes the files that S3 has too may have, which have some already. It is
	// negative if the disk is short of room even without them.
	Cache func(used int64) int64
	// Fits returns an error unless the disk would have room for more blobs without those files.
	Fits func(bytes int64) error
	// Event records that this node has found or healed damage.
	Event func(kind string, details map[string]string)
	Log   *slog.Logger
	// Timing multiplies how long the keeper rests, and how long unused contents and claims stay.
	// 0 is 1.
	Timing float64
}

// Node is a node of the cluster.
type Node struct {
	ID, Name, Addr string
	Alive          bool
	BadDisk        bool // its writes hang or fail
	Aside          bool // it is set aside, so uploads that can do without it hardly wait for it
}

// Engine is one node's part in the replicated blobs.
type Engine struct {
	cfg      Config
	contents *content.Store
	names    *names
	keeper   *keeper
	former   former
	cache    *cache
	mover    *mover
	s3Failed atomic.Pointer[time.Time] // when a read from S3 has failed, unless one has worked since
	verified atomic.Uint64             // the revision of the catalog for whose return all files were read
	requests atomic.Int64              // to S3
	metrics  metrics
	leader   raftgroup.Locator // of the keys
}

// New returns an engine. It can be used at once, but heals and deletes nothing before Run.
func New(cfg Config) (*Engine, error) {
	cfg.Timing = cmp.Or(cfg.Timing, 1)
	if cfg.Spare == nil {
		cfg.Spare = func(int64) int64 { return 0 }
	}
	if cfg.Previews == nil {
		cfg.Previews = func() func(string, time.Time) bool { return func(string, time.Time) bool { return false } }
	}
	if cfg.HistoryLimit == nil {
		cfg.HistoryLimit = func() int64 { return 0 }
	}
	if cfg.Restoring == nil {
		cfg.Restoring = func(string) bool { return false }
	}
	if cfg.Wish == nil {
		cfg.Wish = func() (string, bool) { return "", false }
		cfg.Connect = func(context.Context, string) (S3, error) { return S3{}, errors.ErrUnsupported }
		cfg.Cache, cfg.Fits = func(int64) int64 { return math.MaxInt64 }, cfg.Room
	}
	contents, err := content.Open(cfg.Dir)
	if err != nil {
		return nil, err
	}
	e := &Engine{cfg: cfg, contents: contents, names: newNames(cfg.Keys), metrics: newMetrics()}
	e.keeper, e.leader.Leader = newKeeper(e), cfg.Keys.Leader
	e.cache = &cache{Engine: e, turn: make(turn, 1), short: make(chan struct{}, 1)}
	e.mover = &mover{Engine: e, hurry: make(chan struct{}, 1), doubted: make(chan struct{}, 1)}
	return e, nil
}

// Run heals, moves and deletes contents until ctx ends.
func (e *Engine) Run(ctx context.Context) error {
	var loops sync.WaitGroup
	for _, run := range []func(context.Context){e.keeper.run, e.cache.run, e.mover.run, e.runAudits} {
		loops.Go(func() { run(ctx) })
	}
	loops.Wait()
	return nil
}

// rest waits for a time or a token, and reports whether ctx still lasts.
func (e *Engine) rest(ctx context.Context, d time.Duration, woken <-chan struct{}) bool {
	select {
	case <-time.After(max(e.scaled(d), 10*time.Millisecond)):
	case <-woken:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// turn is a lock that can be waited for with a context.
type turn chan struct{}

func (t turn) take(ctx context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t turn) give() { <-t }

func (e *Engine) leads() bool {
	_, self := e.cfg.Keys.Leader()
	return self
}

func (e *Engine) scaled(d time.Duration) time.Duration {
	return time.Duration(float64(d) * e.cfg.Timing)
}

// holder is a node that should have all contents.
type holder struct {
	Node

	votes bool
}

// holders returns the voters and the standby: this node first, then the other live ones.
func (e *Engine) holders() (all []holder) {
	group := e.cfg.Keys.Wanted()
	for n, p := range slices.Concat(group.GetVoters(), group.GetStandbys()) {
		h := holder{e.cfg.Node(p.GetNodeId()), n < len(group.GetVoters())}
		h.Addr = cmp.Or(h.Addr, p.GetRpcAddr())
		all = append(all, h)
	}
	rank := func(h holder) int {
		switch {
		case h.ID == e.cfg.NodeID:
			return 0
		case h.Alive:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(all, func(a, b holder) int { return rank(a) - rank(b) })
	return all
}

// holds reports whether this node should have all contents.
func (e *Engine) holds() bool {
	all := e.holders()
	return len(all) > 0 && all[0].ID == e.cfg.NodeID
}

func (e *Engine) client(n Node) (pb.BlobReplicaServiceClient, error) {
	if n.Addr == "" {
		return nil, rpc.Errorf(rpc.CommunicationFailure, "its address is unknown")
	}
	conn := e.cfg.Peers.Conn(n.ID, n.Addr)
	return pb.NewBlobReplicaServiceClient(conn), nil
}
