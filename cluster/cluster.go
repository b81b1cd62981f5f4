package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster/diskwatch"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/internal/wake"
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
	scores    *scoreKeeper
	gossip    *gossip
	joiner    *joiner
	founder   *founder
	claims    *claimChecker
	raftWatch *raftWatch
	voters    *voterKeeper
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
	changes, news, metrics := newChanges(), make(chan struct{}, 1), newMetrics()
	// Who founds a cluster alone knows no other nodes before. So this one did it already, even if its
	// log and cluster id are lost.
	founded := len(peers.addresses()) > 0 && (cfg.Founder || cfg.BootstrapExpect == 0)
	id, err := openIDKeeper(filepath.Join(cfg.DataDir, "cluster-id"), founded, news, cfg.Log)
	if err != nil {
		return nil, err
	}
	guard, err := raftcopy.New(raftcopy.Config{
		NodeID: cfg.NodeID, Group: raftcopy.Metadata, MarkPath: filepath.Join(cfg.DataDir, "raft.mark"),
		QuarantineDir: filepath.Join(cfg.DataDir, "damaged"), AskTimeout: cfg.timing().ask,
		Log: cfg.Log.With("group", "the metadata"), Event: cfg.Event,
	})
	if err != nil {
		return nil, err
	}
	c := &Cluster{changes: changes, id: id, roster: newRoster(cfg, changes, id)}
	disk := diskwatch.New(diskwatch.Config{
		Path: filepath.Join(cfg.DataDir, "disk-probe"), Limit: cfg.timing().DiskHang, Log: cfg.Log,
		Alone: func() bool { return c.roster.size() <= 1 }, Changed: func() { wake.Up(news) },
	})
	c.seats = &seatKeeper{
		cfg: cfg, fsm: fsm, openStream: openStream, guard: guard, peers: peers, metrics: metrics,
		changes: changes, news: news, disk: disk, id: id, roster: c.roster, judge: c.Judge,
	}
	c.overview = &overview{cfg: cfg, fsm: fsm, roster: c.roster, seats: c.seats}
	c.admission = &admission{cfg: cfg, peers: peers, id: id, roster: c.roster}
	security := newSecurity(cfg, c.admission.foreign.note)
	c.finder = &finder{cfg: cfg, peers: peers, security: security}
	c.udp = newUDPWatch(cfg, c.roster)
	c.scores = &scoreKeeper{
		cfg: cfg, news: news, metrics: metrics, roster: c.roster, seats: c.seats, overview: c.overview, links: c.udp.links,
	}
	c.gossip = &gossip{
		cfg: cfg, security: security, metrics: metrics,
		id: id, roster: c.roster, seats: c.seats, overview: c.overview, admission: c.admission, udp: c.udp, scores: c.scores,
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
	g.Go(func() error { return c.udp.tellSuspects(ctx, c.gossip.list) })
	g.Go(func() error { return c.keepTime(ctx) })
	g.Go(func() error { return c.founder.run(ctx) })
	g.Go(func() error { return c.raftWatch.follow(ctx, ticking) })
	g.Go(func() error { return c.raftWatch.beat(ctx, ticking) })
	g.Go(func() error { return c.voters.run(ctx, ticking) })
	g.Go(func() error { return c.claims.run(ctx) })
	g.Go(func() error { return c.seats.followQuorum(ctx) })
	g.Go(func() error { return c.seats.replaceUnfit(ctx) })
	g.Go(func() error { return c.seats.disk.Run(ctx) })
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

// Disk returns the state of this node's disk.
func (c *Cluster) Disk() *diskwatch.Watch { return c.seats.disk }

// ClusterID returns the cluster's id, or "" until this node knows it.
func (c *Cluster) ClusterID() string { return c.id.get() }

// Changed returns a channel that is closed when members, leadership or voters change. Changes of
// several members within [burst] are announced together.
func (c *Cluster) Changed() <-chan struct{} { return c.changes.next() }
