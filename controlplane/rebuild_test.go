package controlplane

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// simulatedAgent serves a list of instances over a real socket, like an agent that runs that many.
type simulatedAgent struct {
	pb.UnimplementedNodeAgentServiceServer

	bootID string
	all    []*pb.Instance
}

func (a *simulatedAgent) ListInstances(req *pb.NodeAgentServiceListInstancesRequest,
	stream pb.NodeAgentService_ListInstancesServer) error {
	if req.GetHaveBootId() == a.bootID {
		return stream.Send(&pb.NodeAgentServiceListInstancesResponse{BootId: a.bootID, Seq: 1, Unchanged: true})
	}
	for page := range slices.Chunk(a.all, 1000) {
		if err := stream.Send(&pb.NodeAgentServiceListInstancesResponse{BootId: a.bootID, Seq: 1, Instances: page}); err != nil {
			return err
		}
	}
	return nil
}

func serveAgents(tb testing.TB, nodes, each int) rig.Cluster {
	tb.Helper()
	var c rig.Cluster
	for n := range nodes {
		nodeID := fmt.Sprint("node", n)
		a := &simulatedAgent{bootID: uuid.NewString()}
		for range each {
			i := rig.Instance(uuid.NewString(), nodeID, 1, 3, rig.Running)
			i.Spec = &pb.InstanceSpec{
				Name: "web", ModuleHash: "sha256:" + fmt.Sprintf("%064d", 0), MemoryLimitBytes: 64 << 20,
				RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS},
			}
			a.all = append(a.all, i)
		}
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			tb.Fatal(err)
		}
		server := grpc.NewServer()
		pb.RegisterNodeAgentServiceServer(server, a)
		done := make(chan error, 1)
		go func() { done <- server.Serve(ln) }()
		tb.Cleanup(func() {
			server.Stop()
			if err := <-done; err != nil {
				tb.Error(err)
			}
		})
		c.Nodes = append(c.Nodes, cluster.Member{NodeID: nodeID, Name: nodeID, RPCAddr: ln.Addr().String(), State: "alive"})
	}
	return c
}

// rebuild runs a new leader until its ledger is rebuilt. It returns the server and how long that
// took.
func rebuild(tb testing.TB, c rig.Cluster, peers *rpc.Peers) (*Server, time.Duration) {
	tb.Helper()
	s := New(Config{NodeID: "me", NodeName: "me", RecoveryWindow: time.Minute, Log: slog.New(slog.DiscardHandler)},
		c, raftfsm.New(), peers, rig.DiscardEvents{})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	began := time.Now()
	go func() { done <- s.Run(ctx) }()
	defer func() {
		cancel()
		if err := <-done; err != nil {
			tb.Fatal(err)
		}
	}()
	for {
		if l, err := s.leading(); err == nil {
			if err := l.recovery.WaitRecovered(ctx); err != nil {
				tb.Fatal(err)
			}
			return s, time.Since(began)
		}
		time.Sleep(time.Millisecond)
	}
}

func TestNewLeaderLearnsAllInstances(t *testing.T) {
	c := serveAgents(t, 5, 2500)
	peers := rpc.NewPeers(nil)
	defer func() {
		if err := peers.Close(); err != nil {
			t.Error(err)
		}
	}()
	s, _ := rebuild(t, c, peers)
	if n := s.Ledger.Counts()["running"]; n != 5*2500 {
		t.Fatalf("the new leader knows %d instances, want %d", n, 5*2500)
	}
}

// The target is at most 1 s for 100,000 records from 10 agents.
func BenchmarkRebuild100kFactsFrom10Agents(b *testing.B) {
	c := serveAgents(b, 10, 10_000)
	peers := rpc.NewPeers(nil)
	defer func() {
		if err := peers.Close(); err != nil {
			b.Error(err)
		}
	}()
	for b.Loop() {
		s, took := rebuild(b, c, peers)
		if n := s.Ledger.Counts()["running"]; n != 100_000 {
			b.Fatalf("%d facts", n)
		}
		b.ReportMetric(float64(took.Milliseconds()), "ms/rebuild")
	}
}
