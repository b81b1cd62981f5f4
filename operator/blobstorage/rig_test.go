package blobstorage

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob/replica"
	keys "github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// node is the only voter of a cluster, with a real engine.
type node struct {
	*Service
	fakeLeader

	full atomic.Bool
}

func (n *node) Apply(_ context.Context, cmd *pb.Command) error {
	raw, err := proto.Marshal(cmd)
	if err == nil {
		err, _ = n.cfg.Metadata.Apply(&raft.Log{Data: raw}).(error)
	}
	return err
}

func (n *node) room(int64) error {
	if n.full.Load() {
		return errors.New("the disk is full")
	}
	return nil
}

func startNode(t *testing.T) *node {
	t.Helper()
	port, err := rpc.Listen("127.0.0.1:0", nil, nil)
	must(t, err)
	n, addr, fsm, peers := &node{}, port.Addr().String(), raftfsm.New(), rpc.NewPeers(nil)
	group, err := keys.New(keys.Config{
		NodeID: "n", Dir: disktest.WithoutSyncs(t), TimingMultiplier: 1, Addr: func(string) string { return addr },
		OpenStream: func() keys.StreamLayer { return port.ReplicaStream(addr) },
	})
	must(t, err)
	engine, err := replica.New(replica.Config{
		NodeID: "n", Dir: disktest.WithoutSyncs(t), Keys: group, Peers: peers, Log: slog.New(slog.DiscardHandler), Timing: 0.05,
		Room: n.room, Fits: n.room, Connect: NewLocations(fsm).Connect,
		Wish:       func() (string, bool) { return fsm.BlobStorage().GetWanted(), true },
		Cache:      func(int64) int64 { return 1 << 30 },
		Candidates: func() []string { return nil },
		Event:      func(string, map[string]string) {},
		Node: func(id string) replica.Node {
			return replica.Node{ID: id, Addr: addr, Alive: true}
		},
	})
	must(t, err)
	n.Service = New(Config{
		Cluster: n, Metadata: fsm, Engine: engine, Event: func(*pb.Event) {},
		Found: func(ctx context.Context, _ string) error {
			return n.Apply(ctx, raftfsm.PutSetting(raftfsm.SettingReplicas, raftfsm.FoundingValue(1, "n")))
		},
	})
	server := rpc.NewServer(rpc.ServerConfig{})
	engine.Register(server)
	var running errgroup.Group
	for _, run := range []func(context.Context) error{port.Run, group.Run, engine.Run} {
		running.Go(func() error { return run(t.Context()) })
	}
	running.Go(func() error {
		_ = server.Serve(port.GRPC()) // it fails when the port closes
		return nil
	})
	t.Cleanup(func() {
		server.Stop()
		must(t, errors.Join(running.Wait(), group.Close(), peers.Close(), port.Close()))
	})
	group.Follow(&pb.ReplicaGroup{Generation: 1, FounderId: "n", Voters: []*pb.ProviderPlace{{NodeId: "n", RpcAddr: addr}}})
	waitFor(t, "a leader", func() bool { return group.Ready(t.Context()) == nil })
	return n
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

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
