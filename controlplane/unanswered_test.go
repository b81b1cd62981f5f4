//go:build all

package controlplane

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// lateNetwork connects the leader with a real agent. While it is slow, it holds back start orders
// until the test delivers them.
type lateNetwork struct {
	pb.UnimplementedNodeAgentServiceServer

	agent pb.NodeAgentServiceClient

	mu    sync.Mutex // guards all below
	slow  bool
	stuck []*pb.NodeAgentServiceStartInstanceRequest
}

func (n *lateNetwork) StartInstance(ctx context.Context,
	req *pb.NodeAgentServiceStartInstanceRequest) (*pb.NodeAgentServiceStartInstanceResponse, error) {
	n.mu.Lock()
	slow := n.slow
	if slow {
		n.stuck = append(n.stuck, req)
	}
	n.mu.Unlock()
	if slow {
		<-ctx.Done()
		return nil, rpc.Errorf(rpc.Timeout, "the network is slow: %w", ctx.Err())
	}
	return n.agent.StartInstance(ctx, req)
}

func (n *lateNetwork) StopInstance(ctx context.Context,
	req *pb.NodeAgentServiceStopInstanceRequest) (*pb.NodeAgentServiceStopInstanceResponse, error) {
	return n.agent.StopInstance(ctx, req)
}

func (n *lateNetwork) QueryInstance(ctx context.Context,
	req *pb.NodeAgentServiceQueryInstanceRequest) (*pb.NodeAgentServiceQueryInstanceResponse, error) {
	return n.agent.QueryInstance(ctx, req)
}

func (n *lateNetwork) ListInstances(req *pb.NodeAgentServiceListInstancesRequest,
	stream grpc.ServerStreamingServer[pb.NodeAgentServiceListInstancesResponse]) error {
	list, err := n.agent.ListInstances(stream.Context(), req)
	if err != nil {
		return err
	}
	for page, err := list.Recv(); err == nil; page, err = list.Recv() {
		if err := stream.Send(page); err != nil {
			return err
		}
	}
	return nil
}

// deliver passes the orders that were held back to the agent, and returns its answers.
func (n *lateNetwork) deliver(t *testing.T) (all []*pb.NodeAgentServiceStartInstanceResponse) {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, req := range n.stuck {
		resp, err := n.agent.StartInstance(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, resp)
	}
	n.slow, n.stuck = false, nil
	return all
}

// leadLateAgent returns the leader of a cluster with one node, whose real agent is behind a
// lateNetwork.
func leadLateAgent(t *testing.T) (*Server, *lateNetwork, *moduleAgent) {
	t.Helper()
	a := newModuleAgent(t, "me", newPeers(t))
	network := &lateNetwork{agent: a.client}
	g := rpc.NewServer(rpc.ServerConfig{})
	pb.RegisterNodeAgentServiceServer(g, network)
	addr := rig.DialServed(t, g).Target()[len("passthrough:///"):]

	fsm := raftfsm.New()
	raw, err := proto.Marshal(&pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: &pb.Node{
		NodeId: "me", Name: "me", RpcAddr: addr, State: pb.NodeState_NODE_STATE_ACTIVE,
		Limits: &pb.NodeLimits{MaxInstances: 10, MaxMemoryBytes: 1 << 30},
	}}}})
	if err != nil {
		t.Fatal(err)
	}
	if err, _ := fsm.Apply(&raft.Log{Index: 1, Data: raw}).(error); err != nil {
		t.Fatal(err)
	}
	c := rig.Cluster{Nodes: []cluster.Member{{NodeID: "me", Name: "me", RPCAddr: addr, State: "alive"}},
		Deposed: new(atomic.Bool)}
	s := New(Config{NodeID: "me", NodeName: "me", Log: slog.New(slog.DiscardHandler)}, c, fsm, newPeers(t), rig.DiscardEvents{})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	eventually(t, "the leader to know the agent's instances", func() bool {
		l, err := s.leading()
		return err == nil && !l.recovery.Recovering()
	})
	return s, network, a
}

// startUnanswered starts an instance whose order is held back, until the caller gives up.
func startUnanswered(t *testing.T, s *Server, network *lateNetwork, module string) *pb.StartInstanceRequest {
	t.Helper()
	network.mu.Lock()
	network.slow = true
	network.mu.Unlock()
	req := &pb.StartInstanceRequest{
		InstanceIds: []string{uuid.Must(uuid.NewV7()).String()},
		Spec: &pb.InstanceSpec{Name: "web", ModuleHash: module, Args: []string{"sleep", "100000"},
			MemoryLimitBytes: 4 << 20},
	}
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if resp, err := s.StartInstance(ctx, req); err == nil && len(resp.GetInstances()) > 0 {
		t.Fatalf("the order was held back, but the answer is %v", resp)
	}
	eventually(t, "the end of the order", func() bool {
		l, err := s.leading()
		if err != nil {
			return false
		}
		_, noted := l.Plans.UnansweredSince(time.Time{})
		return !noted.IsZero()
	})
	return req
}

// A start without an answer was once listed as starting forever.
func TestUnansweredStartIsGivenUpAndItsOrderRejected(t *testing.T) {
	s, network, a := leadLateAgent(t)
	module := a.put(actor(t))
	req := startUnanswered(t, s, network, module)
	id := req.GetInstanceIds()[0]
	if i := s.Ledger.Get(id); i.GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_STARTING {
		t.Fatalf("it should stay reserved until it is given up, but is %v", i)
	}
	l, err := s.leading()
	if err != nil {
		t.Fatal(err)
	}
	l.Starter.GiveUp(id)
	if i := s.Ledger.Get(id); i != nil {
		t.Fatalf("it is still listed: %v", i)
	}
	for _, resp := range network.deliver(t) {
		if len(resp.GetInstances()) > 0 || resp.GetFailures()[0].GetRefusedGeneration() != 1 {
			t.Fatalf("the late order was answered with %v", resp)
		}
	}
	// The caller may retry with the same id at any time.
	resp, err := s.StartInstance(t.Context(), req)
	if err != nil || len(resp.GetInstances()) != 1 {
		t.Fatalf("the start returned %v, %v", resp, err)
	}
	if i := resp.GetInstances()[0]; i.GetGeneration() != 2 || i.GetStatus() != rig.Running {
		t.Fatalf("want it to run in generation 2, got %v", i)
	}
}

func TestStartIsNotGivenUpAfterARetry(t *testing.T) {
	s, network, a := leadLateAgent(t)
	req := startUnanswered(t, s, network, a.put(actor(t)))
	network.deliver(t)
	resp, err := s.StartInstance(t.Context(), req)
	if err != nil || len(resp.GetInstances()) != 1 {
		t.Fatalf("the start returned %v, %v", resp, err)
	}
	l, err := s.leading()
	if err != nil {
		t.Fatal(err)
	}
	id := req.GetInstanceIds()[0]
	l.Starter.GiveUp(id)
	if i := s.Ledger.Get(id); i.GetStatus() != rig.Running || i.GetGeneration() != 1 {
		t.Fatalf("it was acknowledged, but is now %v", i)
	}
}

// The order to start, and a retry of it, arrive after the stop.
func TestStopOvertakesTheStart(t *testing.T) {
	s, network, a := leadLateAgent(t)
	req := startUnanswered(t, s, network, a.put(actor(t)))
	id := req.GetInstanceIds()[0]
	network.mu.Lock()
	network.slow = false
	network.mu.Unlock()
	resp, err := s.StopInstance(t.Context(), &pb.StopInstanceRequest{Refs: []string{id}})
	if err != nil || len(resp.GetInstances()) != 1 || resp.GetInstances()[0].GetStatus() != rig.Stopped {
		t.Fatalf("the stop returned %v, %v", resp, err)
	}
	network.deliver(t)
	again, err := s.StartInstance(t.Context(), req)
	if err != nil || len(again.GetInstances()) != 1 || again.GetInstances()[0].GetStatus() != rig.Stopped {
		t.Fatalf("the retried start of a stopped instance returned %v, %v", again, err)
	}
	if rec, err := a.client.QueryInstance(t.Context(),
		&pb.NodeAgentServiceQueryInstanceRequest{InstanceId: id}); err != nil || rec.GetInstance().GetStatus() != rig.Stopped {
		t.Fatalf("the agent has %v, %v", rec, err)
	}
}
