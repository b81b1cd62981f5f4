package operator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
	"github.com/wasmatrix/wasmatrix/internal/freeport"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// testNode is a service with real gossip, metadata and RPCs. The loops of the service don't run.
type testNode struct {
	*Service

	data   *fakeData
	stream *rpc.RaftStream
	server *grpc.Server
	gossip string
	stop   func()
}

func startNode(t *testing.T, name string, voters int, join ...string) *testNode {
	t.Helper()
	id, fsm, peers, log := uuid.NewString(), raftfsm.New(), rpc.NewPeers(nil), slog.New(slog.DiscardHandler)
	port, err := rpc.Listen("127.0.0.1:0", nil, log)
	must(t, err)
	addr := port.Addr().String()
	n := &testNode{data: &fakeData{}, stream: port.RaftStream(addr), gossip: freeport.Addr(t)}
	c, err := cluster.New(cluster.Config{
		NodeID: id, NodeName: name, DataDir: disktest.WithoutSyncs(t), Voters: voters, Join: join,
		Bind: "127.0.0.1", Advertise: "127.0.0.1", Size: n.data.size,
		GossipPort: int(netip.MustParseAddrPort(n.gossip).Port()), RPCPort: int(netip.MustParseAddrPort(addr).Port()),
	}, fsm, func() cluster.StreamLayer { return n.stream })
	must(t, err)
	must(t, c.Start(t.Context()))
	n.Service = New(Config{
		NodeID: id, NodeName: name, Log: log, Bootstrapping: func() bool { return false }, Event: func(*pb.Event) {},
		Keys: fakeCopy{data: n.data, group: "keys"}, Databases: fakeCopy{data: n.data, group: "databases"},
		Blobs: fakeBlobs{data: n.data},
	}, c, fsm, peers)
	n.server = rpc.NewServer(rpc.ServerConfig{})
	n.Register(n.server)
	ctx, cancel := context.WithCancel(t.Context())
	var running errgroup.Group
	running.Go(func() error { return port.Run(ctx) })
	running.Go(func() error { return c.Run(ctx) })
	running.Go(func() error {
		_ = n.server.Serve(port.GRPC()) // it fails when the port closes
		return nil
	})
	n.stop = sync.OnceFunc(func() {
		cancel()
		n.server.Stop()
		must(t, errors.Join(running.Wait(), c.Close(), port.Close(), peers.Close()))
	})
	t.Cleanup(n.stop)
	waitFor(t, "a leader", func() bool { return c.ClusterID() != "" && c.Leadership().NodeID != "" })
	return n
}

// twoNodes starts a voter and a node without a vote, which comes first among the members.
func twoNodes(t *testing.T) (voter, other *testNode) {
	t.Helper()
	voter = startNode(t, "voter", 1)
	other = startNode(t, "other", 1, voter.gossip)
	waitFor(t, "the node to join", func() bool { return voter.byID()[other.cfg.NodeID].State == "alive" })
	return voter, other
}

// foundKeys records that a node has founded the group of the keys.
func (n *testNode) foundKeys(t *testing.T, founder string) {
	t.Helper()
	must(t, n.cluster.Apply(t.Context(), raftfsm.PutSetting(raftfsm.SettingReplicas, raftfsm.FoundingValue(1, founder))))
}

// threeVoters starts a cluster that has recorded that it needs three voters.
func threeVoters(t *testing.T) []*testNode {
	t.Helper()
	a := startNode(t, "a", 3)
	nodes := []*testNode{a, startNode(t, "b", 3, a.gossip), startNode(t, "c", 3, a.gossip)}
	waitFor(t, "three voters", func() bool { return a.fsm.Setting(raftfsm.SettingLeastVoters) == "3" })
	return nodes
}

// onLeader calls the leader, and again if an election has made the call fail.
func onLeader(t *testing.T, nodes []*testNode, call func(leader, follower *testNode) error) (err error) {
	t.Helper()
	waitFor(t, "the leader to answer", func() bool {
		n := slices.IndexFunc(nodes, func(n *testNode) bool { return n.leading() == nil })
		if n < 0 {
			return false
		}
		before := nodes[n].cluster.Leadership()
		err = call(nodes[n], nodes[(n+1)%len(nodes)])
		return err == nil || before.Self && nodes[n].cluster.Leadership() == before
	})
	return err
}

func waitFor(t *testing.T, what string, holds func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for !holds() {
		if !retry.Pause(ctx, 10*time.Millisecond) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func errorOf[T any](_ T, err error) error { return err }

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Fatalf("got %v, want %q", err, want)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fakeData stands in for the keys, the databases and the blobs of a node.
type fakeData struct {
	copy    atomic.Pointer[pb.DataCopy]
	fault   atomic.Value // a string that names what is wrong
	read    atomic.Bool  // the node has searched for damage
	deleted []string
}

func (d *fakeData) has(fault string) bool { return d.fault.Load() == fault }

func (d *fakeData) failIf(fault string) error {
	if d.has(fault) {
		return errors.New(fault)
	}
	return nil
}

func (d *fakeData) size(string) *pb.CopySize {
	if d.has("small disks") {
		return &pb.CopySize{Data: 1 << 30}
	}
	return &pb.CopySize{}
}

func (d *fakeData) verify(part string) ([]damage.Finding, error) {
	d.read.Store(true)
	if d.has("damaged " + part) {
		return []damage.Finding{{State: damage.Found}}, nil
	}
	return []damage.Finding{{State: damage.Healed}}, nil
}

type fakeCopy struct {
	DataCopy

	data  *fakeData
	group string
}

func (c fakeCopy) Copy() *pb.DataCopy {
	described := proto.CloneOf(c.data.copy.Load())
	if described != nil {
		described.Group, described.Abstains = c.group, c.data.has("stale at first") && !c.data.read.Load()
	}
	return described
}

func (c fakeCopy) Ready(context.Context) error       { return c.data.failIf("not ready") }
func (c fakeCopy) FillHistory(context.Context) error { return c.data.failIf("missing history") }
func (c fakeCopy) Leftover() (bool, error)           { return true, c.data.failIf("older " + c.group) }
func (fakeCopy) LeadsIn() uint64                     { return 0 }

func (c fakeCopy) Verify(context.Context, damage.Pace) ([]damage.Finding, error) {
	return c.data.verify(c.group)
}

func (c fakeCopy) Release(*pb.DataCopy) error {
	c.data.deleted = append(c.data.deleted, c.group)
	return nil
}

type fakeBlobs struct {
	Blobs

	data *fakeData
}

func (fakeBlobs) Used() bool                     { return true }
func (fakeBlobs) Warnings() []string             { return nil }
func (fakeBlobs) Ready() error                   { return nil }
func (fakeBlobs) Leftover() (bool, error)        { return true, nil }
func (b fakeBlobs) Gather(context.Context) error { return b.data.failIf("missing blobs") }

func (b fakeBlobs) Complete(_ context.Context, formerIDs ...string) error {
	return errors.Join(b.data.failIf("missing blobs"), b.data.failIf(fmt.Sprint("blobs only on ", formerIDs)))
}

func (b fakeBlobs) Verify(context.Context, damage.Pace) ([]damage.Finding, error) {
	b.data.fault.CompareAndSwap("blobs vanish after they were read", "missing blobs")
	return b.data.verify("blobs")
}

func (b fakeBlobs) Release(_ context.Context, confirm func() error) error {
	err := confirm()
	if err == nil {
		b.data.deleted = append(b.data.deleted, "blobs")
	}
	return err
}
