package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/cluster/health"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// Protocol is the version of the protocol between nodes. Nodes with another version are rejected.
const Protocol = 4

// Config configures a Cluster.
type Config struct {
	NodeID   string // a UUID that never changes
	NodeName string // unique in the cluster
	Version  string // of the binary
	DataDir  string // holds the log, the snapshots and the known peers

	Bind       string // the IP to listen on
	Advertise  string // the IP that others dial
	GossipPort int
	RPCPort    int
	HTTPPort   int
	// Ports of the node's messaging server for clients and for its peers; 0 if it has none.
	NATSPort      int
	NATSRoutePort int

	// Gossip addresses of any members. Without Join, BootstrapExpect and existing state, the node
	// founds a cluster.
	Join []string
	// Number of nodes that found the cluster together; 0 to found it alone.
	BootstrapExpect int
	// The cluster's name if this node founds it; "" for the default.
	ClusterName string
	// Number of Raft voters to keep while this node leads; odd. Default 3.
	Voters int
	// Once the cluster has had so many voters, a missing one keeps its vote until another node takes
	// it. Odd. Default 3.
	MinVoters int
	// Event records that damage was found or healed. nil for no events.
	Event func(kind string, details map[string]string)
	// Moving reports whether instances of a node that is gone wait for another node. Only voters know
	// them, so none of these loses its vote meanwhile.
	Moving func() bool
	// Size returns a node's recent report about its copy of the data, or nil. Without it, the cluster
	// behaves as if it had no data.
	Size func(nodeID string) *pb.CopySize
	// How fast gossip detects dead nodes. Default ProfileLAN.
	GossipProfile string
	// Multiplies every timeout below, for slow machines and networks. Default 1.
	TimingMultiplier float64

	// Identity encrypts gossip; nil for plain text. Strangers then serves the TLS connections to the
	// gossip port that don't come from nodes.
	Identity  *identity.Keeper
	Founder   bool // the node created the cluster's authority; only with Identity
	Strangers func(net.Conn)
	// Hold counts a connection to the gossip port until it is closed. It returns nil if there are too
	// many. Without it, there is no limit.
	Hold func(net.Conn) net.Conn

	// Clock gets the times of the other nodes. Default: a new one.
	Clock *clock.Clock

	Log        *slog.Logger
	Registerer prometheus.Registerer // nil for none
}

// Gossip profiles. Nodes of one cluster may use different ones.
const (
	// ProfileLAN detects a dead node in about three seconds and tolerates pauses of more than a
	// second.
	ProfileLAN = "lan"
	// ProfileLocal detects a dead node in about one second. It is for neighboring hosts that are
	// not overcommitted: a node that pauses for a second looks dead.
	ProfileLocal = "local"
)

// StreamLayer carries Raft's connections and can cut them all.
type StreamLayer = raftlink.StreamLayer

func (c Config) withDefaults() Config {
	c.Voters = cmp.Or(c.Voters, 3)
	c.MinVoters = cmp.Or(c.MinVoters, 3)
	c.GossipProfile = cmp.Or(c.GossipProfile, ProfileLAN)
	c.TimingMultiplier = cmp.Or(c.TimingMultiplier, 1)
	c.Clock = cmp.Or(c.Clock, clock.New())
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	return c
}

func (c Config) ports() Ports { return Ports{Gossip: c.GossipPort, RPC: c.RPCPort, HTTP: c.HTTPPort} }

// gossipAddr returns the address at which others reach this node's gossip.
func (c Config) gossipAddr() string { return net.JoinHostPort(c.Advertise, strconv.Itoa(c.GossipPort)) }

// rpcAddr returns the address at which others reach this node's Raft and gRPC.
func (c Config) rpcAddr() string { return net.JoinHostPort(c.Advertise, strconv.Itoa(c.RPCPort)) }

// Validate returns an error if the configuration can't work.
func (c Config) Validate() error {
	switch {
	case c.NodeID == "" || c.NodeName == "":
		return errors.New("node id and name are required")
	case c.Voters%2 == 0:
		return fmt.Errorf("%d voters: want an odd number", c.Voters)
	case c.MinVoters%2 == 0:
		return fmt.Errorf("at least %d voters: want an odd number", c.MinVoters)
	case len(c.NodeName) > 64:
		return fmt.Errorf("node name %q is longer than 64 characters", c.NodeName)
	case c.GossipProfile != "" && c.GossipProfile != ProfileLAN && c.GossipProfile != ProfileLocal:
		return fmt.Errorf("gossip profile %q: want lan or local", c.GossipProfile)
	}
	return nil
}

// timing holds the durations that TimingMultiplier scales. The Raft timeouts were chosen by
// measurement: docs/internals/decisions/002-timeouts.md.
type timing struct {
	// A tenth to a fifth of LeaderPace must be longer than beat, and shorter than Heartbeat.
	raftcopy.Timing

	probeInterval, probeTimeout time.Duration
	// How often gossip passes on news about other nodes. News about this node is sent at once. Not
	// scaled by TimingMultiplier: it costs least if it coincides with the probes.
	gossipInterval time.Duration
	// Interval between the leader's heartbeats, which go to all voters at once.
	beat time.Duration
	// Interval between the steps of the scores.
	score time.Duration
	// How long another voter may take to say how far its log is.
	ask time.Duration
	// How long a node must be alive before it becomes a voter, and how long a dead voter that the
	// cluster can do without keeps its vote.
	settle time.Duration
}

func (c Config) timing() timing {
	x := func(d time.Duration) time.Duration { return time.Duration(float64(d) * c.TimingMultiplier) }
	t := timing{
		Timing: raftcopy.Timing{
			Heartbeat: x(500 * time.Millisecond), Election: x(500 * time.Millisecond), Lease: x(500 * time.Millisecond),
			Commit: x(2 * time.Second), LeaderPace: x(1500 * time.Millisecond), DiskHang: x(5 * time.Second),
			Request: max(5*time.Second, x(5*time.Second)),
		},
		probeInterval:  x(500 * time.Millisecond),
		probeTimeout:   x(200 * time.Millisecond),
		gossipInterval: 250 * time.Millisecond,
		beat:           x(125 * time.Millisecond),
		score:          x(health.Tick),
		ask:            x(time.Second),
		settle:         x(2 * time.Second),
	}
	if c.GossipProfile == ProfileLocal {
		t.probeInterval, t.probeTimeout = x(200*time.Millisecond), x(100*time.Millisecond)
		t.gossipInterval = 100 * time.Millisecond
	}
	return t
}
