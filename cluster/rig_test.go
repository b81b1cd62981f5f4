package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
	"github.com/wasmatrix/wasmatrix/internal/freeport"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// patience is how long a test waits for a condition. It is generous because tests share two cores.
const patience = 20 * time.Second

var lastHost atomic.Uint32

// host returns a loopback address and a gossip port that no other node of this test run uses.
func host(t testing.TB) (ip string, port int) {
	t.Helper()
	n := lastHost.Add(1)
	return freeport.Host(t, fmt.Sprintf("127.%d.%d.%d", 60+n/60000, n/250%240+1, n%250+1))
}

func hostPort(ip string, port int) string { return net.JoinHostPort(ip, strconv.Itoa(port)) }

// moveTo sets the address and the ports.
func (c *Config) moveTo(ip string, port int) {
	c.Bind, c.Advertise, c.GossipPort, c.RPCPort, c.HTTPPort = ip, ip, port, port+1, port+2
}

// testNode is one Cluster with a port of its own, as in a separate process.
type testNode struct {
	*Cluster
	fsm    *raftfsm.FSM
	stream *streams
	cfg    Config
	ended  chan error // what Run returned
	kill   func()
}

// streams holds the stream of the current Raft, so that a test can cut it.
type streams struct {
	open      func() *rpc.RaftStream
	now       atomic.Pointer[rpc.RaftStream]
	dialsFail atomic.Bool // open connections keep working
}

func (s *streams) next() StreamLayer {
	s.now.Store(s.open())
	return faultyStream{s.now.Load(), &s.dialsFail}
}

func (s *streams) Cut()     { s.now.Load().Cut() }
func (s *streams) Restore() { s.now.Load().Restore() }

type faultyStream struct {
	*rpc.RaftStream
	dialsFail *atomic.Bool
}

func (s faultyStream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if s.dialsFail.Load() {
		return nil, os.ErrDeadlineExceeded
	}
	return s.RaftStream.Dial(address, timeout)
}

func config(t testing.TB, name string, join ...string) Config {
	t.Helper()
	ip, port := host(t)
	return Config{
		NodeID: uuid.NewString(), NodeName: name, Version: "test", DataDir: t.TempDir(),
		Bind: ip, Advertise: ip, GossipPort: port, RPCPort: port + 1, HTTPPort: port + 2, Join: join,
		Log: slog.New(slog.DiscardHandler),
	}
}

// start runs a node until the test ends or it is killed.
func start(t testing.TB, cfg Config) *testNode {
	t.Helper()
	return startWith(t, cfg, (*Cluster).Run)
}

func startWith(t testing.TB, cfg Config, run func(*Cluster, context.Context) error) *testNode {
	t.Helper()
	n := &testNode{cfg: cfg, fsm: raftfsm.New(), ended: make(chan error, 1)}
	port, err := rpc.Listen(hostPort(cfg.Bind, cfg.GossipPort+1), nil, cfg.Log)
	if err != nil {
		t.Fatal(err)
	}
	n.stream = &streams{open: func() *rpc.RaftStream { return port.RaftStream(hostPort(cfg.Advertise, cfg.GossipPort+1)) }}
	if n.Cluster, err = New(cfg, n.fsm, n.stream.next); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- port.Run(ctx) }()
	if err := n.Start(ctx); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		n.ended <- run(n.Cluster, ctx)
	}()
	var once atomic.Bool
	n.kill = func() {
		if once.Swap(true) {
			return
		}
		n.stream.Cut() // first, so that the node ends without an orderly shutdown
		cancel()
		<-done
		if err := n.Close(); err != nil {
			t.Errorf("close %s: %v", cfg.NodeName, err)
		}
		if err := <-served; err != nil && !errors.Is(err, context.Canceled) {
			t.Errorf("the port of %s: %v", cfg.NodeName, err)
		}
		if err := port.Close(); err != nil {
			t.Errorf("close the port of %s: %v", cfg.NodeName, err)
		}
	}
	t.Cleanup(n.kill)
	return n
}

func gossipAddr(cfg Config) string { return hostPort(cfg.Advertise, cfg.GossipPort) }

// founded starts a cluster of n nodes and waits until they agree on the leader and the voters.
func founded(t testing.TB, n int) []*testNode {
	t.Helper()
	nodes := []*testNode{start(t, config(t, "n0"))}
	for i := 1; i < n; i++ {
		nodes = append(nodes, start(t, config(t, fmt.Sprint("n", i), gossipAddr(nodes[0].cfg))))
	}
	waitSettled(t, nodes)
	return nodes
}

func waitSettled(t testing.TB, nodes []*testNode) {
	t.Helper()
	for _, n := range nodes {
		waitFor(t, n.cfg.NodeName+" to see a settled cluster", func() string {
			alive := 0
			for _, m := range n.Members() {
				if m.State == stateAlive {
					alive++
				}
			}
			leader := n.Leadership()
			voters := len(n.Voters()) == target(3, len(nodes))
			if alive != len(nodes) || leader.NodeID == "" || leader.Addr == "" || !voters {
				return fmt.Sprintf("%d of %d alive, leader %+v, voters %v", alive, len(nodes), leader, n.Voters())
			}
			return ""
		})
	}
}

// waitFor waits until unmet returns "". Otherwise unmet returns why the condition doesn't hold yet.
func waitFor(t testing.TB, what string, unmet func() string) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for {
		reason := unmet()
		if reason == "" {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("waited %s for %s: %s", patience, what, reason)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func leaderOf(t *testing.T, nodes []*testNode) *testNode {
	t.Helper()
	var leader *testNode
	waitFor(t, "a leader", func() string {
		for _, n := range nodes {
			if n.Leadership().Self {
				leader = n
				return ""
			}
		}
		return "none"
	})
	return leader
}

func without(nodes []*testNode, gone *testNode) []*testNode {
	var rest []*testNode
	for _, n := range nodes {
		if n != gone {
			rest = append(rest, n)
		}
	}
	return rest
}

// again returns the configuration of a node that restarts with another address.
func again(t *testing.T, cfg Config) Config {
	t.Helper()
	cfg.moveTo(host(t))
	return cfg
}

// leave takes a node out of the cluster in order.
func leave(ctx context.Context, n *testNode) error {
	_, err := n.Resign(ctx)
	return errors.Join(err, n.Leave())
}

func noSettings(Quorum) map[string]string { return nil }

// idle returns a node whose loops don't run, and whose timeouts take minutes.
func idle(t *testing.T, name string) *testNode {
	t.Helper()
	cfg := config(t, name)
	cfg.NodeID, cfg.DataDir, cfg.TimingMultiplier = idOf(name), disktest.WithoutSyncs(t), 300
	return startWith(t, cfg, func(*Cluster, context.Context) error { return nil })
}

// idleLeader returns an idle node that is the only voter. It has long seen the others alive.
func idleLeader(t *testing.T, others ...*testNode) *testNode {
	t.Helper()
	n := idle(t, "leader")
	for _, other := range others {
		n.sees(other, func(*member) {})
	}
	must(t, n.founder.bootstrap())
	s := n.seats.current().copy
	must(t, s.Reconfigure(func(rc *raft.ReloadableConfig) { rc.HeartbeatTimeout++; rc.ElectionTimeout++ }))
	s.KeepPace() // Raft stands for election when its timeout shrinks
	waitLeads(t, n)
	must(t, n.Barrier(t.Context()))
	return n
}

// sees stands in for gossip: it tells n what another node says about itself, after an edit.
func (n *testNode) sees(other *testNode, edit func(*member)) {
	m := *other.roster.get(other.cfg.NodeID)
	m.Self, m.since = false, time.Time{}
	edit(&m)
	n.roster.mu.Lock()
	defer n.roster.mu.Unlock()
	n.roster.members[m.NodeID] = &m
}

// endedContext makes a loop return after its first round.
func endedContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return ctx
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
