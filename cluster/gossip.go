package cluster

import (
	"errors"
	"fmt"
	"log"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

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
	scores    *scoreKeeper

	list    *memberlist.Memberlist // set by start
	started time.Time              // when list started ticking; set by start

	telling   sync.Mutex     // held during list.UpdateNode, which is not safe for concurrent use
	told      *pb.GossipMeta // the metadata that list has announced; guarded by telling
	published *pb.GossipMeta // the metadata that list last read; guarded by telling

	stopping atomic.Bool // see [Cluster.EndWait]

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
	m.Logger = log.New(raftlink.LineLog{Log: g.cfg.Log, Component: "gossip", Hear: g.heard}, "", 0)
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

// NotifyMsg, GetBroadcasts, LocalState and MergeRemoteState are unused: everything is in the
// metadata.
func (g *gossip) NotifyMsg([]byte)                {}
func (g *gossip) GetBroadcasts(int, int) [][]byte { return nil }
func (g *gossip) LocalState(bool) []byte          { return nil }
func (g *gossip) MergeRemoteState([]byte, bool)   {}
