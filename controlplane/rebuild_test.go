package controlplane

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	running = pb.InstanceStatus_INSTANCE_STATUS_RUNNING
	stopped = pb.InstanceStatus_INSTANCE_STATUS_STOPPED
	crashed = pb.InstanceStatus_INSTANCE_STATUS_CRASHED
)

func instance(id, node string, generation, revision uint64, status pb.InstanceStatus) *pb.Instance {
	return &pb.Instance{
		InstanceId: id, NodeId: node, NodeName: node, Generation: generation, Revision: revision, Status: status,
		Spec: &pb.InstanceSpec{Name: "web", MemoryLimitBytes: 1}, PlacedAt: &timestamppb.Timestamp{Seconds: 1},
	}
}

func withPolicy(i *pb.Instance, p pb.PolicyType) *pb.Instance {
	i.Spec.RestartPolicy = &pb.RestartPolicy{PolicyType: p}
	return i
}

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

// simulatedCluster is a cluster with fixed members that this node leads.
type simulatedCluster struct {
	members []cluster.Member
	deposed *atomic.Bool // if set, this node has lost the leadership without knowing it; nil for never
}

func (c simulatedCluster) Leadership() cluster.Leadership {
	return cluster.Leadership{NodeID: "me", Term: 1, Self: true}
}
func (c simulatedCluster) Members() []cluster.Member          { return c.members }
func (c simulatedCluster) Voters() []string                   { return []string{"me"} }
func (c simulatedCluster) LastKnown() ([]*pb.Node, error)     { return nil, nil }
func (c simulatedCluster) ClusterID() string                  { return "simulated" }
func (c simulatedCluster) Changed() <-chan struct{}           { return make(chan struct{}) }
func (c simulatedCluster) Barrier(context.Context) error      { return nil }
func (c simulatedCluster) VerifyLeader(context.Context) error { return nil }
func (c simulatedCluster) Quorum() cluster.Quorum             { return cluster.Quorum{} }

func (c simulatedCluster) Member(nodeID string) (cluster.Member, bool) {
	n := slices.IndexFunc(c.members, func(m cluster.Member) bool { return m.NodeID == nodeID })
	if n < 0 {
		return cluster.Member{}, false
	}
	return c.members[n], true
}

func (c simulatedCluster) NameAt(_ context.Context, nodeID, addr string) string {
	if m, ok := c.Member(nodeID); ok && reachable(m) && m.GossipAddr == addr {
		return m.Name
	}
	return ""
}

func (c simulatedCluster) Term() uint64 {
	if c.deposed != nil && c.deposed.Load() {
		return 2
	}
	return 1
}

func (c simulatedCluster) Apply(context.Context, *pb.Command) error {
	return errors.New("a simulated cluster has no log")
}

func (c simulatedCluster) TransferLeadership(context.Context) error {
	return errors.New("a simulated cluster has one leader")
}

type discardEvents struct{}

func (discardEvents) RecordEvent(*pb.Event) {}
func (discardEvents) Witnessed(string) bool { return false }

func serveAgents(tb testing.TB, nodes, each int) simulatedCluster {
	tb.Helper()
	var c simulatedCluster
	for n := range nodes {
		nodeID := fmt.Sprint("node", n)
		a := &simulatedAgent{bootID: uuid.NewString()}
		for range each {
			i := instance(uuid.NewString(), nodeID, 1, 3, running)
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
		c.members = append(c.members, cluster.Member{NodeID: nodeID, Name: nodeID, RPCAddr: ln.Addr().String(), State: "alive"})
	}
	return c
}

// rebuild runs a new leader until its ledger is rebuilt. It returns the server and how long that
// took.
func rebuild(tb testing.TB, c simulatedCluster, peers *rpc.Peers) (*Server, time.Duration) {
	tb.Helper()
	s := New(Config{NodeID: "me", NodeName: "me", RecoveryWindow: time.Minute, Log: slog.New(slog.DiscardHandler)},
		c, raftfsm.New(), peers, discardEvents{})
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
			if err := l.recovery.waitRecovered(ctx); err != nil {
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
	if n := s.ledger.Counts()["running"]; n != 5*2500 {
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
		if n := s.ledger.Counts()["running"]; n != 100_000 {
			b.Fatalf("%d facts", n)
		}
		b.ReportMetric(float64(took.Milliseconds()), "ms/rebuild")
	}
}
