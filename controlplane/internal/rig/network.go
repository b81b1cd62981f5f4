package rig

import (
	"context"
	"errors"
	"net"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// OtherNodes answers the leader's calls. Most of them get an empty response.
type OtherNodes struct {
	Ledger    *ledger.Ledger
	Databases sync.Map // by name, the app that has created it
	Dropped   sync.Map // the ids of instances that their agents no longer have
	Called    sync.Map // the names of methods
	answers   sync.Map // responses, by the names of their types
	Down      atomic.Bool
	OnCall    func() // may be nil
}

// Answer sets the response to all calls that have a response of this type.
func (o *OtherNodes) Answer(resp proto.Message) { o.answers.Store(proto.MessageName(resp), resp) }

// Invoke implements [rpc.Conn].
func (o *OtherNodes) Invoke(_ context.Context, method string, req, resp any, _ ...grpc.CallOption) error {
	if o.OnCall != nil {
		o.OnCall()
	}
	if o.Down.Load() {
		return errors.New("it is down")
	}
	o.Called.Store(path.Base(method), true)
	if answer, ok := o.answers.Load(proto.MessageName(resp.(proto.Message))); ok {
		proto.Merge(resp.(proto.Message), answer.(proto.Message))
		return nil
	}
	switch req := req.(type) {
	case *pb.CompareDatabasesRequest:
		resp := resp.(*pb.CompareDatabasesResponse)
		resp.Now = timestamppb.Now()
		for name, app := range o.Databases.Range {
			if app == req.GetApp() {
				resp.Databases = append(resp.Databases, &pb.DatabaseComparison{ProviderId: "sql", Name: name.(string)})
			}
		}
	case *pb.DeleteDatabaseRequest:
		o.Databases.Delete(req.GetDatabase())
	case *pb.QueryInstanceRequest:
		resp.(*pb.QueryInstanceResponse).Instance = o.Ledger.Get(req.GetRef())
	case *pb.NodeAgentServiceQueryInstanceRequest:
		dropped := func(i *pb.Instance) bool { return HasKey(&o.Dropped, i.GetInstanceId()) }
		resp.(*pb.NodeAgentServiceQueryInstanceResponse).Instances = slices.DeleteFunc(o.Ledger.All(), dropped)
	}
	return nil
}

// NewStream implements [rpc.Conn].
func (*OtherNodes) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, errors.New("nobody serves streams")
}

// Close implements [rpc.Conn].
func (*OtherNodes) Close() error { return nil }

// RefuseStart makes all agents refuse to start an instance.
func (o *OtherNodes) RefuseStart(instanceID string, code rpc.Code) {
	o.Answer(&pb.NodeAgentServiceStartInstanceResponse{
		Failures: []*pb.StartFailure{{InstanceId: instanceID, ErrorCode: string(code), Message: "the agent refuses"}},
	})
}

// SilentConn is a connection to a node that never answers. This process notices that late.
type SilentConn struct {
	rpc.Conn

	Late time.Duration
}

// Invoke implements [rpc.Conn].
func (c SilentConn) Invoke(ctx context.Context, _ string, _, _ any, _ ...grpc.CallOption) error {
	<-ctx.Done()
	<-time.After(c.Late)
	return ctx.Err()
}

// Close implements [rpc.Conn].
func (SilentConn) Close() error { return nil }

// Surroundings is the cluster and the network of a server. A test may replace both.
type Surroundings struct {
	view.Cluster

	Dial func(nodeID, addr string) (rpc.Conn, error)
}

// SurroundingsOf returns the surroundings of a view that was created with them.
func SurroundingsOf(s *view.View) *Surroundings { return s.Cluster.(*Surroundings) }

// Surround returns surroundings with a cluster and the real network, and the peers that use them.
func Surround(c view.Cluster) (*Surroundings, *rpc.Peers) {
	around := &Surroundings{c, func(_, addr string) (rpc.Conn, error) { return rpc.Dial(addr, nil) }}
	return around, rpc.NewPeersOver(func(nodeID, addr string) (rpc.Conn, error) { return around.Dial(nodeID, addr) })
}

// Connect makes all calls of a node reach the services that register adds.
func Connect(t *testing.T, from *view.View, register func(grpc.ServiceRegistrar)) {
	t.Helper()
	server := grpc.NewServer()
	register(server)
	conn := DialServed(t, server)
	SurroundingsOf(from).Dial = func(string, string) (rpc.Conn, error) { return conn, nil }
}

// DialServed runs the server until the test ends, and returns a connection to it.
func DialServed(t *testing.T, server *grpc.Server) *grpc.ClientConn {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	conn, err := rpc.Dial(l.Addr().String(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		server.Stop()
		if err := <-served; err != nil && !errors.Is(err, grpc.ErrServerStopped) { // a test may end before Serve begins
			t.Error(err)
		}
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	})
	return conn
}

// HasKey reports whether a map has a key.
func HasKey(m *sync.Map, key string) bool {
	_, ok := m.Load(key)
	return ok
}
