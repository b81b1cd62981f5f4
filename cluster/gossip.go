package cluster

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// gossip runs memberlist, and announces this node's metadata through it. memberlist reports what it
// hears to the roster, the admission and the UDP watch.
type gossip struct {
	cfg       Config
	security  *security
	metrics   *metrics
	id        *idKeeper
	roster    *roster
	seats     *seatKeeper
	overview  *overview
	admission *admission
	udp       *udpWatch

	list    *memberlist.Memberlist // set by start
	started time.Time              // when list started ticking; set by start

	telling   sync.Mutex     // held during list.UpdateNode, which is not safe for concurrent use
	told      *pb.GossipMeta // the metadata that list has announced; guarded by telling
	published *pb.GossipMeta // the metadata that list last read; guarded by telling

	mu      sync.Mutex   // guards the fields below
	addrs   []netip.Addr // this host's
	leaving bool
}

// start starts listening. The joiner decides whom to join.
func (g *gossip) start() error {
	g.readAddrs()
	t := g.cfg.timing()
	m := memberlist.DefaultLANConfig()
	m.Name = g.cfg.NodeID // names can move to another machine, ids can't
	m.BindAddr, m.BindPort = g.cfg.Bind, g.cfg.GossipPort
	m.AdvertiseAddr, m.AdvertisePort = g.cfg.Advertise, g.cfg.GossipPort
	m.ProbeInterval, m.ProbeTimeout, m.SuspicionMult = t.probeInterval, t.probeTimeout, 3
	m.GossipInterval = t.gossipInterval
	m.PushPullInterval = 10 * time.Second
	// Compression allocates 64 kB for each ping, most messages are tiny, and transport rejects
	// compressed ones.
	m.EnableCompression = false
	m.DeadNodeReclaimTime = time.Millisecond // a crashed node may return with a new address at once
	m.Delegate, m.Ping = g, g.udp
	m.Events, m.Conflict = g.roster, g.roster
	m.Merge, m.Alive = g.admission, g.admission
	m.Logger = log.New(lineLog{g.cfg.Log, "gossip", g.heard}, "", 0)
	ports, err := listenGossip(m, t, g.security, g.cfg.Hold)
	if err != nil {
		return fmt.Errorf("gossip on %s: %w", net.JoinHostPort(g.cfg.Bind, strconv.Itoa(g.cfg.GossipPort)), err)
	}
	m.Transport = ports
	list, err := memberlist.Create(m)
	if err != nil {
		return errors.Join(fmt.Errorf("start gossip: %w", err), ports.Shutdown())
	}
	g.list, g.told, g.started = list, g.published, time.Now()
	return nil
}

// heard evaluates a line of memberlist's log.
func (g *gossip) heard(line string) {
	g.metrics.heard(line)
	g.udp.heard(line)
}

// close stops gossip, if it was started.
func (g *gossip) close() error {
	if g.list == nil {
		return nil
	}
	return g.list.Shutdown()
}

// newSecurity returns nil if gossip isn't encrypted.
func newSecurity(cfg Config, foreign func(addr string)) *security {
	if cfg.Identity == nil {
		return nil
	}
	return &security{identity: cfg.Identity, strangers: cfg.Strangers, foreign: foreign}
}

// mostPings limits the pings that spread one announcement. Gossip's regular ticks do the rest.
const mostPings = 64

// hurry sends pings to other nodes until the returned function is called. Announcements travel with
// pings, so they don't wait for the next gossip tick.
func (g *gossip) hurry() (enough func()) {
	told, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		others := g.livingOthers()
		for n := 0; len(others) > 0 && n < mostPings; n++ {
			select {
			case <-told:
				return
			default:
			}
			to := others[n%len(others)]
			if addr, err := net.ResolveUDPAddr("udp", to.GossipAddr); err == nil {
				_, _ = g.list.Ping(to.NodeID, addr) // a node that doesn't answer hears it from others
			}
		}
	}()
	return func() { close(told); <-done }
}

// livingOthers returns the other nodes that are alive, in random order.
func (g *gossip) livingOthers() []Member {
	all := slices.DeleteFunc(g.overview.members(), func(m Member) bool {
		return m.NodeID == g.cfg.NodeID || m.State != stateAlive
	})
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] }) //nolint:gosec // not used for security
	return all
}

// NodeMeta returns the metadata that this node publishes about itself. Gossip calls it when it
// starts, and for tellIf.
func (g *gossip) NodeMeta(limit int) []byte {
	g.published = g.meta()
	for len(g.published.GetHostAddrs()) > 0 && proto.Size(g.published) > limit {
		g.published.HostAddrs = g.published.GetHostAddrs()[:len(g.published.GetHostAddrs())-1]
	}
	raw, err := proto.Marshal(g.published)
	if err != nil || len(raw) > limit { // Validate has checked the parts of variable length
		g.cfg.Log.Error("this node's metadata does not fit into a gossip message", "bytes", len(raw), "err", err)
		return nil
	}
	return raw
}

// NotifyMsg, GetBroadcasts, LocalState and MergeRemoteState are unused: everything is in the
// metadata.
func (g *gossip) NotifyMsg([]byte)                {}
func (g *gossip) GetBroadcasts(int, int) [][]byte { return nil }
func (g *gossip) LocalState(bool) []byte          { return nil }
func (g *gossip) MergeRemoteState([]byte, bool)   {}

// NotifyMerge prevents two clusters from merging, on both sides.
func (a *admission) NotifyMerge(peers []*memberlist.Node) error {
	for _, p := range peers {
		if p.State == memberlist.StateDead || p.State == memberlist.StateLeft {
			continue
		}
		if err := a.NotifyAlive(p); err != nil {
			return err
		}
	}
	return nil
}

// NotifyAlive rejects a node that is not compatible with this one.
func (a *admission) NotifyAlive(peer *memberlist.Node) error {
	if peer.Name == a.cfg.NodeID {
		return nil
	}
	meta, err := metaOf(peer)
	if err != nil {
		return err
	}
	if err = a.compatible(peer, meta); err != nil {
		a.refused(err)
	}
	return err
}

// NotifyJoin, NotifyUpdate and NotifyLeave record what gossip reports. memberlist holds its lock
// while it calls them, so they must not call memberlist.
func (r *roster) NotifyJoin(n *memberlist.Node)   { r.saw(n, stateAlive) }
func (r *roster) NotifyUpdate(n *memberlist.Node) { r.saw(n, stateAlive) }
func (r *roster) NotifyLeave(n *memberlist.Node)  { r.saw(n, stateDead) }

// NotifyConflict records the new address of a node that returned before its death was noticed.
// Until then, memberlist ignores the node, and later the node no longer announces itself.
func (r *roster) NotifyConflict(known, returned *memberlist.Node) {
	if known.Name == r.cfg.NodeID {
		return
	}
	r.mu.Lock()
	r.moved[known.Name] = returned.Address()
	r.mu.Unlock()
}

// lineLog forwards the log lines of a library to a structured log, most of them at debug level.
// This package logs itself what matters to operators.
type lineLog struct {
	log  *slog.Logger
	part string
	hear func(line string) // sees each line; may be nil
}

func (l lineLog) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	if l.hear != nil {
		l.hear(text)
	}
	level := raftlink.LevelOf(text)
	if _, rest, ok := strings.Cut(text, "] "); ok {
		text = strings.TrimSpace(rest)
	}
	l.log.Log(context.Background(), level, text, "component", l.part) //nolint:sloglint // the library writes the message
	return len(line), nil
}
