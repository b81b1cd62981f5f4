package provider

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/messaging"
)

// site is one node's providers behind a real gRPC server, without the rest of a node.
type site struct {
	*Host

	t      *testing.T
	id     string
	addr   string
	server *grpc.Server
	peers  *rpc.Peers
	// answering is called before each answer to a statement. If it fails, the stream does.
	answering atomic.Pointer[func(context.Context) error]
}

// service implements the calls of the agent's service that concern providers.
type service struct {
	pb.UnimplementedNodeAgentServiceServer

	host *Host
	site *site
}

func (s service) InvokeCapability(ctx context.Context, req *pb.InvokeCapabilityRequest) (*pb.InvokeCapabilityResponse, error) {
	return s.host.Invoke(ctx, req)
}

func (s service) SubscribeCapability(
	req *pb.SubscribeCapabilityRequest, stream grpc.ServerStreamingServer[pb.SubscribeCapabilityResponse],
) error {
	return s.host.Subscribe(req, stream)
}

func (s service) ExchangeHTTP(stream grpc.BidiStreamingServer[pb.ExchangeHTTPRequest, pb.ExchangeHTTPResponse]) error {
	return s.host.ExchangeHTTP(stream)
}

// newSite starts the providers of a node. change modifies its configuration; nil for none.
func newSite(t *testing.T, id string, change func(*Config)) *site {
	t.Helper()
	messages := newMessages(t, id)
	cfg := Config{
		NodeID: id, NodeName: id, Memory: ram.New(0), Log: slog.New(slog.DiscardHandler),
		Open: Engines{
			NodeName: id, Messages: messages.Dial,
			Log: slog.New(slog.DiscardHandler),
		}.Open,
	}
	if change != nil {
		change(&cfg)
	}
	s := &site{t: t, id: id, peers: rpc.NewPeers(nil), server: rpc.NewServer(rpc.ServerConfig{})}
	s.Host = New(cfg, s.peers)
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.addr = l.Addr().String()
	pb.RegisterNodeAgentServiceServer(s.server, service{host: s.Host, site: s})
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = s.server.Serve(l) // returns when the test ends
	}()
	t.Cleanup(func() {
		s.Close()
		s.server.Stop()
		<-served
		if err := s.peers.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func newMessages(t *testing.T, name string) *messaging.Server {
	t.Helper()
	s, err := messaging.NewServer(messaging.Config{ClusterName: "test", ServerName: name, Listen: "127.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// tableOf returns the table of a leader in which all providers run on the same nodes.
func tableOf(version uint64, providers []*pb.Provider, on ...*site) *pb.SetProvidersRequest {
	req := &pb.SetProvidersRequest{
		Fence: &pb.Fence{Term: 1}, Version: version, Providers: providers, Places: map[string]*pb.ProviderPlaces{},
	}
	for _, p := range providers {
		places := &pb.ProviderPlaces{}
		for _, s := range on {
			places.Nodes = append(places.Nodes, &pb.ProviderPlace{NodeId: s.id, RpcAddr: s.addr})
		}
		req.Places[p.GetProviderId()] = places
	}
	return req
}

func running(id, kind, backend string, more ...string) *pb.Provider {
	p := &pb.Provider{
		ProviderId: id, ProviderType: kind, State: pb.ProviderState_PROVIDER_STATE_RUNNING,
		Config: map[string]string{capability.ConfigBackend: backend},
	}
	for n := 0; n+1 < len(more); n += 2 {
		p.Config[more[n]] = more[n+1]
	}
	return p
}

// session returns a session of an instance on this node, with one grant.
func (s *site) session(id, kind string, permissions ...string) *capability.Session {
	grant := &pb.Grant{CapabilityId: id, ProviderType: kind, Permissions: permissions}
	session := capability.NewSession(
		capability.Caller{InstanceID: "0190a000-0000-7000-8000-000000000001", Name: "guest"}, []*pb.Grant{grant}, s,
		quiet{},
	)
	s.t.Cleanup(session.Close)
	return session
}

func wantStatus(t *testing.T, err error, want capability.Status) {
	t.Helper()
	if err == nil && want != capability.OK || err != nil && capability.FromError(err).Status != want {
		t.Fatalf("got %v, want %s", err, want)
	}
}

// within waits until holds returns nil.
func within(t *testing.T, d time.Duration, what string, holds func() error) {
	t.Helper()
	var err error
	for began := time.Now(); time.Since(began) < d; time.Sleep(5 * time.Millisecond) {
		if err = holds(); err == nil {
			return
		}
	}
	t.Fatalf("timed out waiting for %s: %v", what, err)
}

func unequal[T comparable](what string, got, want T) error {
	if got == want {
		return nil
	}
	return fmt.Errorf("%s is %v, want %v", what, got, want)
}
