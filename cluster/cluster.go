package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// Cluster is this node's membership in the cluster. New creates it, Start opens it, and Run keeps
// it going.
type Cluster struct {
	cfg        Config
	fsm        *raftfsm.FSM
	openStream func() StreamLayer
	peers      *peerFile
	metrics    *metrics
	foreign    foreignCalls
	guard      *raftcopy.Guard

	gossip *memberlist.Memberlist // set by Start
	seat   atomic.Pointer[seat]   // set by Start
	keptID string                 // the cluster id on disk; only followRaft uses it
	fatal  chan error             // a rejection that ends this node
	news   chan struct{}          // holds a token when there is something to announce
	redial chan struct{}          // holds a token when a node can be dialed at its new address
	asked  chan struct{}          // followRaft receives from it to show that it is running

	ticking time.Time // when gossip started ticking; set by Start
	beats   chan bool // from followRaft to beat: whether to send heartbeats
	beating bool      // the last value sent on beats; only followRaft uses it

	diskFails atomic.Bool // Raft can't write, so its connections are cut

	changing sync.Mutex // held while the voters or their least number change

	switching sync.Mutex // held while the seat changes; guards closed
	closed    bool

	telling   sync.Mutex     // held during gossip.UpdateNode, which is not safe for concurrent use
	told      *pb.GossipMeta // the metadata that gossip has announced; guarded by telling
	published *pb.GossipMeta // the metadata that gossip last read; guarded by telling

	mu sync.Mutex // guards the fields below

	members   map[string]*member    // by node id
	moved     map[string]string     // by node id: the new address of a node that still seems alive at its old one
	silent    map[string]silence    // by node id: nodes that can't become voters
	udp       map[string]unanswered // by node id
	clusterID string
	newest    Quorum // the newest quorum that exists for certain; this node belongs to it or is about to
	hint      hint   // the newest leader that sent an order or confirmed that it leads
	refusal   error  // why a node was last rejected, by either side
	leaving   bool
	opened    time.Time    // when Start was called
	founded   bool         // this node has or had Raft state, a cluster id or, as a founder, peers
	addrs     []netip.Addr // this host's, as announced by gossip
	changed   chan struct{}
	woke      time.Time // when changed was last closed
	waking    bool      // changed will be closed soon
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
	c := &Cluster{
		cfg: cfg, fsm: fsm, openStream: openStream, peers: peers, metrics: newMetrics(),
		fatal:   make(chan error, 1),
		news:    make(chan struct{}, 1),
		redial:  make(chan struct{}, 1),
		asked:   make(chan struct{}),
		beats:   make(chan bool, 1),
		members: map[string]*member{},
		moved:   map[string]string{},
		silent:  map[string]silence{},
		udp:     map[string]unanswered{},
		changed: make(chan struct{}),
	}
	// Who founds a cluster alone knows no other nodes before. So this one did it already, even if its
	// log and cluster id are lost.
	c.founded = len(peers.addresses()) > 0 && (cfg.Founder || cfg.BootstrapExpect == 0)
	raw, err := os.ReadFile(c.clusterIDPath())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("read the cluster's id: %w", err)
	}
	c.clusterID = strings.TrimSpace(string(raw))
	if c.clusterID != "" && !isID(c.clusterID) {
		return nil, fmt.Errorf("%s is damaged (%q): remove it, and the node reads the cluster's id from its log or the other nodes",
			c.clusterIDPath(), c.clusterID)
	}
	c.keptID = c.clusterID
	c.guard, err = raftcopy.New(raftcopy.Config{
		NodeID: cfg.NodeID, Group: raftcopy.Metadata, MarkPath: filepath.Join(cfg.DataDir, "raft.mark"),
		AsideDir: filepath.Join(cfg.DataDir, "damaged"), AskTimeout: cfg.timing().ask,
		Log: cfg.Log.With("group", "the metadata"), Event: cfg.Event,
	})
	if err != nil {
		return nil, err
	}
	return c, c.registerMetrics()
}

// Start opens the log and starts gossip. Run then founds or joins the cluster. Other methods may be
// called once Start has returned. Start returns a [CopiedError] if this node runs elsewhere.
func (c *Cluster) Start(ctx context.Context) error {
	if err := c.checkCopied(ctx); err != nil {
		return err
	}
	c.mu.Lock()
	c.opened = time.Now()
	c.mu.Unlock()
	quorum, err := readQuorum(c.cfg.DataDir)
	if err == nil {
		err = c.sit(quorum)
	}
	if err != nil {
		return err
	}
	c.gossip, err = c.startGossip()
	c.told = c.published
	c.ticking = time.Now()
	return err
}

// Run keeps this node in the cluster until ctx ends: it founds or joins, rejoins, and chooses the
// voters while it leads. It returns early if the cluster rejects the node.
func (c *Cluster) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return c.joinForever(ctx) })
	g.Go(func() error { return c.found(ctx) })
	g.Go(func() error { return c.followRaft(ctx) })
	g.Go(func() error { return c.beat(ctx) })
	g.Go(func() error { return c.keepVoters(ctx) })
	g.Go(func() error { return c.checkClaims(ctx) })
	g.Go(func() error { return c.followQuorum(ctx) })
	g.Go(func() error { return c.replaceUnfit(ctx) })
	g.Go(func() error {
		select {
		case err := <-c.fatal:
			return err
		case <-ctx.Done():
			return nil
		}
	})
	return g.Wait()
}

// Close closes gossip and the log. Call it after Run has returned. A second call does nothing.
func (c *Cluster) Close() error {
	var errs []error
	if c.gossip != nil {
		errs = append(errs, c.gossip.Shutdown())
	}
	c.switching.Lock()
	defer c.switching.Unlock()
	c.closed = true
	if s := c.seat.Load(); s != nil {
		errs = append(errs, s.close())
	}
	return errors.Join(errs...)
}

// Answer returns nil if the loop that follows Raft is running and gossip's lock is free. It waits
// neither for a disk nor for other nodes.
func (c *Cluster) Answer(ctx context.Context) error {
	select {
	case c.asked <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("wait for the loop that follows raft: %w", ctx.Err())
	}
	c.gossip.NumMembers()
	return nil
}

// ClusterID returns the cluster's id, or "" until this node knows it.
func (c *Cluster) ClusterID() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.clusterID
}

// Changed returns a channel that is closed when members, leadership or voters change. Changes of
// several members within [burst] are announced together.
func (c *Cluster) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

// burst is the shortest time between two announcements of changed members. Each one makes about ten
// loops list all members. When a hundred nodes join, each of them hears of hundreds of changes.
const burst = 250 * time.Millisecond

// wake wakes those who wait on Changed.
func (c *Cluster) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wakeLocked()
}

func (c *Cluster) wakeLocked() {
	close(c.changed)
	c.changed, c.woke, c.waking = make(chan struct{}), time.Now(), false
}

// wakeSoonLocked is like wakeLocked, but waits until burst has passed since the last time.
func (c *Cluster) wakeSoonLocked() {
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

// refused records why this node and another one rejected each other.
func (c *Cluster) refused(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refusal = err
}

func (c *Cluster) aliveLocked() int {
	n := 0
	for _, m := range c.members {
		if m.State == stateAlive {
			n++
		}
	}
	return n
}

func (c *Cluster) clusterIDPath() string { return filepath.Join(c.cfg.DataDir, "cluster-id") }

// learnClusterID sets the cluster's id if it isn't known yet. The id never changes.
func (c *Cluster) learnClusterID(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.clusterID != "" {
		return
	}
	c.clusterID = id
	select {
	case c.news <- struct{}{}:
	default: // there is already a token
	}
}

// keepClusterID writes the cluster's id to disk. After a restart, this node can then reject other
// clusters before its log is replayed.
func (c *Cluster) keepClusterID() {
	id := c.ClusterID()
	if id == "" || id == c.keptID {
		return
	}
	if err := atomicfile.Write(c.clusterIDPath(), []byte(id+"\n")); err != nil {
		c.cfg.Log.Error("could not write the cluster's id to disk", "err", err)
		return
	}
	c.keptID = id
}

// Apply commits a command to the log and applies it to this node's state. Only the leader can do
// that. An error from the state machine is returned unchanged.
func (c *Cluster) Apply(ctx context.Context, cmd *pb.Command) error { return c.apply(ctx, cmd) }
