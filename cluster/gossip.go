package cluster

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

// startGossip starts listening. joinForever decides whom to join.
func (c *Cluster) startGossip() (*memberlist.Memberlist, error) {
	c.readAddrs()
	t := c.cfg.timing()
	m := memberlist.DefaultLANConfig()
	m.Name = c.cfg.NodeID // names can move to another machine, ids can't
	m.BindAddr, m.BindPort = c.cfg.Bind, c.cfg.GossipPort
	m.AdvertiseAddr, m.AdvertisePort = c.cfg.Advertise, c.cfg.GossipPort
	m.ProbeInterval, m.ProbeTimeout, m.SuspicionMult = t.probeInterval, t.probeTimeout, 3
	m.GossipInterval = t.gossipInterval
	m.PushPullInterval = 10 * time.Second
	// Compression allocates 64 kB for each ping, most messages are tiny, and transport rejects
	// compressed ones.
	m.EnableCompression = false
	m.DeadNodeReclaimTime = time.Millisecond // a crashed node may return with a new address at once
	d := (*gossipDelegate)(c)
	m.Delegate, m.Events, m.Merge, m.Alive, m.Conflict, m.Ping = d, d, d, d, d, d
	m.Logger = log.New(lineLog{c.cfg.Log, "gossip", c.heard}, "", 0)
	ports, err := listenGossip(m, t, c.security(), c.cfg.Hold)
	if err != nil {
		return nil, fmt.Errorf("gossip on %s: %w", net.JoinHostPort(c.cfg.Bind, strconv.Itoa(c.cfg.GossipPort)), err)
	}
	m.Transport = ports
	list, err := memberlist.Create(m)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start gossip: %w", err), ports.Shutdown())
	}
	return list, nil
}

func (c *Cluster) security() *security {
	if c.cfg.Identity == nil {
		return nil
	}
	return &security{identity: c.cfg.Identity, strangers: c.cfg.Strangers, foreign: c.NoteForeignCall}
}

// mostPings limits the pings that spread one announcement. Gossip's regular ticks do the rest.
const mostPings = 64

// hurry sends pings to other nodes until the returned function is called. Announcements travel with
// pings, so they don't wait for the next gossip tick.
func (c *Cluster) hurry() (enough func()) {
	told, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		others := c.livingOthers()
		for n := 0; len(others) > 0 && n < mostPings; n++ {
			select {
			case <-told:
				return
			default:
			}
			to := others[n%len(others)]
			if addr, err := net.ResolveUDPAddr("udp", to.GossipAddr); err == nil {
				_, _ = c.gossip.Ping(to.NodeID, addr) // a node that doesn't answer hears it from others
			}
		}
	}()
	return func() { close(told); <-done }
}

// livingOthers returns the other nodes that are alive, in random order.
func (c *Cluster) livingOthers() []Member {
	all := slices.DeleteFunc(c.Members(), func(m Member) bool { return m.NodeID == c.cfg.NodeID || m.State != stateAlive })
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] }) //nolint:gosec // not used for security
	return all
}

// gossipDelegate implements memberlist's delegates on a Cluster.
type gossipDelegate Cluster

// NodeMeta returns the metadata that this node publishes about itself. Gossip calls it when it
// starts, and for tellIf.
func (d *gossipDelegate) NodeMeta(limit int) []byte {
	c := (*Cluster)(d)
	c.published = c.meta()
	for len(c.published.GetHostAddrs()) > 0 && proto.Size(c.published) > limit {
		c.published.HostAddrs = c.published.GetHostAddrs()[:len(c.published.GetHostAddrs())-1]
	}
	raw, err := proto.Marshal(c.published)
	if err != nil || len(raw) > limit { // Validate has checked the parts of variable length
		c.cfg.Log.Error("this node's metadata does not fit into a gossip message", "bytes", len(raw), "err", err)
		return nil
	}
	return raw
}

// NotifyMsg, GetBroadcasts, LocalState and MergeRemoteState are unused: everything is in the
// metadata.
func (d *gossipDelegate) NotifyMsg([]byte)                {}
func (d *gossipDelegate) GetBroadcasts(int, int) [][]byte { return nil }
func (d *gossipDelegate) LocalState(bool) []byte          { return nil }
func (d *gossipDelegate) MergeRemoteState([]byte, bool)   {}

// NotifyMerge prevents two clusters from merging, on both sides.
func (d *gossipDelegate) NotifyMerge(peers []*memberlist.Node) error {
	for _, p := range peers {
		if p.State == memberlist.StateDead || p.State == memberlist.StateLeft {
			continue
		}
		if err := d.NotifyAlive(p); err != nil {
			return err
		}
	}
	return nil
}

// NotifyAlive rejects a node that is not compatible with this one.
func (d *gossipDelegate) NotifyAlive(peer *memberlist.Node) error {
	c := (*Cluster)(d)
	if peer.Name == c.cfg.NodeID {
		return nil
	}
	meta, err := metaOf(peer)
	if err != nil {
		return err
	}
	if err = c.compatible(peer, meta); err != nil {
		c.refused(err)
	}
	return err
}

// memberlist holds its lock while it calls these methods, so they must not call memberlist.

func (d *gossipDelegate) NotifyJoin(n *memberlist.Node)   { (*Cluster)(d).saw(n, stateAlive) }
func (d *gossipDelegate) NotifyUpdate(n *memberlist.Node) { (*Cluster)(d).saw(n, stateAlive) }
func (d *gossipDelegate) NotifyLeave(n *memberlist.Node)  { (*Cluster)(d).saw(n, stateDead) }

// NotifyConflict records the new address of a node that returned before its death was noticed.
// Until then, memberlist ignores the node, and later the node no longer announces itself.
func (d *gossipDelegate) NotifyConflict(known, returned *memberlist.Node) {
	c := (*Cluster)(d)
	if known.Name == c.cfg.NodeID {
		return
	}
	c.mu.Lock()
	c.moved[known.Name] = returned.Address()
	c.mu.Unlock()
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
