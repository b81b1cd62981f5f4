package cluster

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// How long gossip may take to announce a change of this node.
	announceTimeout = time.Second
	// How long gossip may take to announce that this node has left.
	leaveTimeout = 2 * time.Second
)

// tell publishes this node's metadata through gossip.
func (g *gossip) tell() error { return g.tellIf(func(*pb.GossipMeta) bool { return true }) }

// tellDifferences publishes this node's metadata if it differs from what has been published.
func (g *gossip) tellDifferences() error {
	return g.tellIf(func(told *pb.GossipMeta) bool { return !proto.Equal(told, g.meta()) })
}

// tellChanges publishes the cluster's id and this host's addresses through gossip, unless that has
// been done.
func (g *gossip) tellChanges() error {
	moved := g.readAddrs()
	return g.tellIf(func(told *pb.GossipMeta) bool { return moved || told.GetClusterId() != g.id.get() })
}

// tellIf publishes this node's metadata if that is necessary after what has been published.
func (g *gossip) tellIf(necessary func(told *pb.GossipMeta) bool) error {
	g.telling.Lock()
	defer g.telling.Unlock()
	if !necessary(g.told) {
		return nil
	}
	g.cfg.Log.Debug("announcing this node's new state")
	defer g.hurry()()
	if err := g.list.UpdateNode(announceTimeout); err != nil {
		return err
	}
	g.told = g.published
	return nil
}

// NodeMeta returns the metadata that this node publishes about itself. Gossip calls it when it
// starts, and for tellIf.
func (g *gossip) NodeMeta(limit int) []byte {
	g.published = g.meta()
	for len(g.published.GetBrokenLinks()) > 0 && proto.Size(g.published) > limit {
		g.published.BrokenLinks = g.published.GetBrokenLinks()[1:]
	}
	for told := g.published.GetHealth(); len(told.GetFindings()) > 1 && proto.Size(g.published) > limit; {
		told.Findings = told.GetFindings()[:len(told.GetFindings())-1]
	}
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

// meta returns the metadata that this node publishes about itself.
func (g *gossip) meta() *pb.GossipMeta {
	voter := slices.Contains(g.seats.configuredVoters(), g.cfg.NodeID)
	var leader Leadership
	if voter { // others have only heard of the leader; if each repeated it, an election would flood the network
		leader = g.overview.leadership()
	}
	quorum := g.seats.quorum()
	g.mu.Lock()
	defer g.mu.Unlock()
	id := g.id.get()
	var addrs [][]byte
	for _, addr := range g.addrs {
		addrs = append(addrs, addr.AsSlice())
	}
	return &pb.GossipMeta{
		HostAddrs:        addrs,
		QuorumGeneration: quorum.Generation, QuorumFounder: quorum.Founder,
		Name: g.cfg.NodeName, ClusterId: id, Protocol: Protocol, Version: g.cfg.Version, DataFormat: feature.DataFormat,
		RpcPort: uint32(g.cfg.RPCPort), HttpPort: uint32(g.cfg.HTTPPort),
		NatsPort: uint32(g.cfg.NATSPort), NatsRoutePort: uint32(g.cfg.NATSRoutePort),
		Voter: voter, LeaderId: leader.NodeID, LeaderTerm: leader.Term,
		BootstrapExpect: uint32(g.cfg.BootstrapExpect), Unfounded: id == "", Leaving: g.leaving,
		AgentOnly: !g.cfg.Identity.MayVote(), DiskFails: g.seats.disk.Bad(), Stopping: g.stopping.Load(),
		BrokenLinks: g.brokenLinks(), Health: proto.CloneOf(g.scores.told.Load()),
	}
}

// readAddrs reads the addresses of this host, for gossip to announce, and reports whether they have
// changed.
func (g *gossip) readAddrs() (changed bool) {
	public, private, err := hostAddrs()
	if err != nil {
		g.cfg.Log.Warn("could not list the addresses of this host; announcing the previous ones", "err", err)
		return false
	}
	now := slices.Concat(public, private) // if there are too many, the last ones are omitted
	g.mu.Lock()
	defer g.mu.Unlock()
	changed = !slices.Equal(now, g.addrs)
	g.addrs = now
	return changed
}

// markLeaving makes the next announcement say that this node leaves.
func (g *gossip) markLeaving() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leaving = true
}

func (g *gossip) isLeaving() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.leaving
}

// Leave leaves gossip. Call it after Resign. Without it, the other nodes detect that this one is
// gone.
func (c *Cluster) Leave() error { return c.gossip.leave() }

// leave implements [Cluster.Leave].
func (g *gossip) leave() error {
	defer g.hurry()()
	if err := g.list.Leave(leaveTimeout); err != nil {
		return fmt.Errorf("leave gossip: %w", err)
	}
	return nil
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
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}
