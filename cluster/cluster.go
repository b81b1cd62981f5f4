package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// Cluster is this node's membership in the cluster. New creates it, Start opens it, and Run keeps
// it going. The state and the locks are in its parts, which DESIGN.md lists.
type Cluster struct {
	changes   *changes
	id        *idKeeper
	roster    *roster
	seats     *seatKeeper
	overview  *overview
	admission *admission
	finder    *finder
	udp       *udpWatch
	gossip    *gossip
	joiner    *joiner
	founder   *founder
	claims    *claimChecker
	raftWatch *raftWatch
	voters    *voterKeeper
}

// hint is a leader as this node knows it without Raft. Addr is set only if it sent an order.
type hint struct {
	NodeID, Addr string
	Term         uint64
}

// replaces reports whether h is news to a node that has the known hint.
func (h hint) replaces(known hint) bool {
	return h.Term > known.Term || h.Term == known.Term && h.NodeID != known.NodeID
}

// New returns a cluster that has opened only its own small files. openStream returns a new stream
// for Raft and closes the previous one.
func New(cfg Config, fsm *raftfsm.FSM, openStream func() StreamLayer) (*Cluster, error) {
	cfg = cfg.withDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	peers, err := openPeerFile(filepath.Join(cfg.DataDir, "peers.json"))
	if err != nil {
		return nil, err
	}
	changes, news, metrics := newChanges(), newSignal(), newMetrics()
	// Who founds a cluster alone knows no other nodes before. So this one did it already, even if its
	// log and cluster id are lost.
	founded := len(peers.addresses()) > 0 && (cfg.Founder || cfg.BootstrapExpect == 0)
	id, err := openIDKeeper(filepath.Join(cfg.DataDir, "cluster-id"), founded, news, cfg.Log)
	if err != nil {
		return nil, err
	}
	guard, err := raftcopy.New(raftcopy.Config{
		NodeID: cfg.NodeID, Group: raftcopy.Metadata, MarkPath: filepath.Join(cfg.DataDir, "raft.mark"),
		AsideDir: filepath.Join(cfg.DataDir, "damaged"), AskTimeout: cfg.timing().ask,
		Log: cfg.Log.With("group", "the metadata"), Event: cfg.Event,
	})
	if err != nil {
		return nil, err
	}
	c := &Cluster{changes: changes, id: id, roster: newRoster(cfg, changes, id)}
	c.seats = &seatKeeper{
		cfg: cfg, fsm: fsm, openStream: openStream, guard: guard, peers: peers, metrics: metrics,
		changes: changes, news: news, id: id, roster: c.roster,
	}
	c.overview = &overview{cfg: cfg, fsm: fsm, roster: c.roster, seats: c.seats}
	c.admission = &admission{cfg: cfg, peers: peers, id: id, roster: c.roster}
	security := newSecurity(cfg, c.admission.foreign.note)
	c.finder = &finder{cfg: cfg, peers: peers, security: security}
	c.udp = &udpWatch{cfg: cfg, roster: c.roster, nodes: map[string]unanswered{}}
	c.gossip = &gossip{
		cfg: cfg, security: security, metrics: metrics,
		id: id, roster: c.roster, seats: c.seats, overview: c.overview, admission: c.admission, udp: c.udp,
	}
	c.joiner = &joiner{
		cfg: cfg, peers: peers, changes: changes,
		id: id, roster: c.roster, seats: c.seats, admission: c.admission, finder: c.finder, gossip: c.gossip,
	}
	c.founder = &founder{cfg: cfg, fsm: fsm, changes: changes, id: id, roster: c.roster, seats: c.seats, overview: c.overview}
	c.claims = &claimChecker{cfg: cfg, changes: changes, roster: c.roster, seats: c.seats}
	c.raftWatch = &raftWatch{
		cfg: cfg, fsm: fsm, metrics: metrics, changes: changes, news: news,
		id: id, seats: c.seats, overview: c.overview, gossip: c.gossip, asked: make(chan struct{}), beats: make(chan bool, 1),
	}
	c.voters = &voterKeeper{
		cfg: cfg, fsm: fsm, changes: changes, roster: c.roster, seats: c.seats, overview: c.overview,
		isLeaving: c.gossip.isLeaving, silent: map[string]silence{},
	}
	return c, metrics.register(cfg, c.seats, c.overview, c.gossip)
}

// Start opens the log and starts gossip. Run then founds or joins the cluster. Other methods may be
// called once Start has returned. Start returns a [CopiedError] if this node runs elsewhere.
func (c *Cluster) Start(ctx context.Context) error {
	if err := c.finder.checkCopied(ctx); err != nil {
		return err
	}
	c.voters.opened = time.Now()
	if err := c.seats.open(); err != nil {
		return err
	}
	return c.gossip.start()
}

// Run keeps this node in the cluster until ctx ends: it founds or joins, rejoins, and chooses the
// voters while it leads. It returns early if the cluster rejects the node.
func (c *Cluster) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	ticking := c.gossip.started
	g.Go(func() error { return c.joiner.run(ctx) })
	g.Go(func() error { return c.founder.run(ctx) })
	g.Go(func() error { return c.raftWatch.follow(ctx, ticking) })
	g.Go(func() error { return c.raftWatch.beat(ctx, ticking) })
	g.Go(func() error { return c.voters.run(ctx, ticking) })
	g.Go(func() error { return c.claims.run(ctx) })
	g.Go(func() error { return c.seats.followQuorum(ctx) })
	g.Go(func() error { return c.seats.replaceUnfit(ctx) })
	return g.Wait()
}

// Close closes gossip and the log. Call it after Run has returned. A second call does nothing.
func (c *Cluster) Close() error { return errors.Join(c.gossip.close(), c.seats.close()) }

// Answer returns nil if the loop that follows Raft is running and gossip's lock is free. It waits
// neither for a disk nor for other nodes.
func (c *Cluster) Answer(ctx context.Context) error {
	select {
	case c.raftWatch.asked <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("wait for the loop that follows raft: %w", ctx.Err())
	}
	c.gossip.list.NumMembers()
	return nil
}

// ClusterID returns the cluster's id, or "" until this node knows it.
func (c *Cluster) ClusterID() string { return c.id.get() }

// Changed returns a channel that is closed when members, leadership or voters change. Changes of
// several members within [burst] are announced together.
func (c *Cluster) Changed() <-chan struct{} { return c.changes.next() }

// burst is the shortest time between two announcements of changed members. Each one makes about ten
// loops list all members. When a hundred nodes join, each of them hears of hundreds of changes.
const burst = 250 * time.Millisecond

// changes wakes the loops that wait for a change of members, leadership or voters. A loop calls
// next before it reads the state, and a part wakes it after it has changed the state.
type changes struct {
	mu      sync.Mutex // guards the fields below
	changed chan struct{}
	woke    time.Time // when changed was last closed
	waking  bool      // changed will be closed soon
}

func newChanges() *changes { return &changes{changed: make(chan struct{})} }

// next returns a channel that is closed at the next change.
func (c *changes) next() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

// wake wakes those who wait on Changed.
func (c *changes) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wakeLocked()
}

func (c *changes) wakeLocked() {
	close(c.changed)
	c.changed, c.woke, c.waking = make(chan struct{}), time.Now(), false
}

// wakeSoon is like wake, but waits until burst has passed since the last time.
func (c *changes) wakeSoon() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waking {
		return
	}
	c.waking = true
	time.AfterFunc(burst-time.Since(c.woke), func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.waking { // otherwise an urgent change came first
			c.wakeLocked()
		}
	})
}

// signal holds a token while one loop has work to do.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

// raise leaves a token. It never waits.
func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default: // there is already a token
	}
}

// refused records why this node and another one rejected each other.
func (a *admission) refused(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refusal = err
}

func (r *roster) aliveLocked() int {
	n := 0
	for _, m := range r.members {
		if m.State == stateAlive {
			n++
		}
	}
	return n
}

// idKeeper holds the cluster's id, and knows whether this node may still found a cluster.
type idKeeper struct {
	path string
	news signal // raised when the id becomes known
	log  *slog.Logger
	kept string // the id on disk; only keep uses it

	mu      sync.Mutex // guards the fields below
	id      string
	founded bool // this node has or had Raft state, a cluster id or, as a founder, peers
}

func openIDKeeper(path string, founded bool, news signal, log *slog.Logger) (*idKeeper, error) {
	raw, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("read the cluster's id: %w", err)
	}
	id := strings.TrimSpace(string(raw))
	if id != "" && !isID(id) {
		return nil, fmt.Errorf("%s is damaged (%q): remove it, and the node reads the cluster's id from its log or the other nodes",
			path, id)
	}
	return &idKeeper{path: path, news: news, log: log, kept: id, id: id, founded: founded}, nil
}

// get returns the cluster's id, or "" until this node knows it.
func (k *idKeeper) get() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.id
}

// learn sets the cluster's id if it isn't known yet. The id never changes.
func (k *idKeeper) learn(id string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.id != "" {
		return
	}
	k.id = id
	k.news.raise()
}

// keep writes the cluster's id to disk. After a restart, this node can then reject other clusters
// before its log is replayed. Only [raftWatch.follow] calls it.
func (k *idKeeper) keep() {
	id := k.get()
	if id == "" || id == k.kept {
		return
	}
	if err := atomicfile.Write(k.path, []byte(id+"\n")); err != nil {
		k.log.Error("could not write the cluster's id to disk", "err", err)
		return
	}
	k.kept = id
}

// Apply commits a command to the log and applies it to this node's state. Only the leader can do
// that. An error from the state machine is returned unchanged.
func (c *Cluster) Apply(ctx context.Context, cmd *pb.Command) error { return c.seats.apply(ctx, cmd) }
