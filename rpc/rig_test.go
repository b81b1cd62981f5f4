package rpc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// startPort opens a port on loopback and runs it until the test ends.
func startPort(t testing.TB) *Port {
	t.Helper()
	p, err := Listen("127.0.0.1:0", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	runPort(t, p)
	return p
}

func runPort(t testing.TB, p *Port) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- p.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Run: %v", err)
		}
	})
}

// serve serves s on the gRPC side of p until the test ends.
func serve(t testing.TB, p *Port, s *grpc.Server) {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = s.Serve(p.GRPC())
	}()
	t.Cleanup(func() {
		s.Stop()
		<-done
	})
}

func dial(t testing.TB, addr string) *grpc.ClientConn {
	t.Helper()
	conn, err := Dial(addr, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func healthy(ctx context.Context, conn grpc.ClientConnInterface) error {
	_, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{})
	return err
}

// patience ends a step that hangs. No step takes nearly as long, not even on a busy machine.
const patience = 20 * time.Second

// transport returns a Raft transport over s that answers every request with success.
func transport(t testing.TB, s *RaftStream) *raft.NetworkTransport {
	t.Helper()
	trans := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: s, MaxPool: 3, Timeout: patience, Logger: hclog.NewNullLogger(),
	})
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case r := <-trans.Consumer():
				r.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
			case <-stop:
				return
			}
		}
	}()
	t.Cleanup(func() {
		trans.CloseStreams()
		_ = trans.Close()
		close(stop)
		<-done
	})
	return trans
}

func appendEntries(from *raft.NetworkTransport, to *Port) error {
	var resp raft.AppendEntriesResponse
	err := from.AppendEntries("peer", raft.ServerAddress(to.Addr().String()), &raft.AppendEntriesRequest{Term: 1}, &resp)
	if err == nil && !resp.Success {
		err = errors.New("the answer is not from the peer")
	}
	return err
}

// say connects to p and sends hello. Reads on the connection time out after 5 s.
func say(t *testing.T, p *Port, hello string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", p.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if _, err := conn.Write([]byte(hello)); err != nil {
		t.Fatal(err)
	}
	if err := conn.SetReadDeadline(time.Now().Add(5 * time.Second)); err != nil {
		t.Fatal(err)
	}
	return conn
}

func waitFor(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(5 * time.Second); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited 5 s for %s", what)
		}
	}
}

// syncBuffer is a bytes.Buffer that can be read while a logger writes to it.
type syncBuffer struct {
	mu  sync.Mutex // guards buf
	buf bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *syncBuffer) Bytes() []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return bytes.Clone(b.buf.Bytes())
}

// belief is the leader that a node knows.
type belief struct {
	node *testNode
	none bool
}

// testNode is a node with a port, a server and a control plane that says which node served a call.
type testNode struct {
	pb.UnimplementedControlPlaneServiceServer

	name   string
	addr   string
	server *grpc.Server
	belief atomic.Pointer[belief]
	holder atomic.Pointer[testNode]     // answers from its copy without a leader; nil for nobody
	looks  atomic.Int64                 // how often the server has asked who leads
	client pb.ControlPlaneServiceClient // calls this node

	// before runs in each handler; may be nil.
	before func(ctx context.Context) error

	mu      sync.Mutex // guards started
	started []string
}

func (n *testNode) Leader() (string, string, bool, bool) {
	n.looks.Add(1)
	b := n.belief.Load()
	if b == nil || b.none {
		return "", "", false, false
	}
	return b.node.name, b.node.addr, b.node == n, true
}

func (n *testNode) CopyHolder() (string, string, bool, bool) {
	if h := n.holder.Load(); h != nil {
		return h.name, h.addr, h == n, true
	}
	return "", "", false, false
}

func (n *testNode) enter(ctx context.Context) error {
	if n.before == nil {
		return nil
	}
	return n.before(ctx)
}

func (n *testNode) StartInstance(ctx context.Context, req *pb.StartInstanceRequest) (*pb.StartInstanceResponse, error) {
	n.mu.Lock()
	resp := &pb.StartInstanceResponse{}
	for _, id := range req.GetInstanceIds() {
		if !slices.Contains(n.started, id) {
			n.started = append(n.started, id)
		}
		resp.Instances = append(resp.Instances, &pb.Instance{InstanceId: id, NodeName: n.name, Spec: req.GetSpec()})
	}
	n.mu.Unlock()
	return resp, n.enter(ctx)
}

func (n *testNode) QueryInstance(ctx context.Context, req *pb.QueryInstanceRequest) (*pb.QueryInstanceResponse, error) {
	if err := n.enter(ctx); err != nil {
		return nil, err
	}
	left := "none"
	if deadline, ok := ctx.Deadline(); ok {
		left = time.Until(deadline).Round(time.Second).String()
	}
	return &pb.QueryInstanceResponse{Instance: &pb.Instance{
		InstanceId: req.GetRef(), NodeName: n.name, LastError: tracing.CorrelationID(ctx) + " " + left,
	}}, nil
}

func (n *testNode) ListInstances(req *pb.ListInstancesRequest,
	stream grpc.ServerStreamingServer[pb.ListInstancesResponse]) error {
	for i := range 3 {
		page := make([]*pb.Instance, 1000)
		for j := range page {
			page[j] = &pb.Instance{InstanceId: fmt.Sprintf("%s-%d-%d", req.GetName(), i, j), NodeName: n.name}
		}
		if err := stream.Send(&pb.ListInstancesResponse{Instances: page}); err != nil {
			return err
		}
	}
	return n.enter(stream.Context())
}

func (n *testNode) WatchEvents(_ *pb.WatchEventsRequest, stream grpc.ServerStreamingServer[pb.WatchEventsResponse]) error {
	if err := stream.Send(&pb.WatchEventsResponse{Events: []*pb.Event{{NodeId: n.name}}}); err != nil {
		return err
	}
	<-stream.Context().Done()
	return stream.Context().Err()
}

func (n *testNode) ListMembers(context.Context, *pb.ListMembersRequest) (*pb.ListMembersResponse, error) {
	return &pb.ListMembersResponse{Members: []*pb.Member{{Name: n.name}}}, nil
}

// startNodes starts three nodes. The first one leads.
func startNodes(t testing.TB) [3]*testNode {
	t.Helper()
	return startNodesWith(t, nil)
}

func startNodesWith(t testing.TB, tracer trace.Tracer) [3]*testNode {
	t.Helper()
	var nodes [3]*testNode
	for i := range nodes {
		p := startPort(t)
		peers := NewPeers(nil)
		t.Cleanup(func() { _ = peers.Close() })
		n := &testNode{name: fmt.Sprintf("n%d", i), addr: p.Addr().String()}
		n.server = NewServer(ServerConfig{Leader: n, Peers: peers, Tracer: tracer})
		pb.RegisterControlPlaneServiceServer(n.server, n)
		pb.RegisterTrialServiceServer(n.server, countingTrials{})
		serve(t, p, n.server)
		n.client = pb.NewControlPlaneServiceClient(dial(t, n.addr))
		nodes[i] = n
	}
	elect(nodes[0], nodes[:]...)
	return nodes
}

// elect makes the voters consider leader the leader.
func elect(leader *testNode, voters ...*testNode) {
	for _, v := range voters {
		v.belief.Store(&belief{node: leader})
	}
}
