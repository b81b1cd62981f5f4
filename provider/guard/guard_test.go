package guard

import (
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// A stolen agent certificate must not open the keys of guests on other nodes, or widen the
// permissions of its own.
func TestForgedProviderCallsAreRecognized(t *testing.T) {
	grant := func(id string, permissions ...string) *pb.Grant {
		return &pb.Grant{CapabilityId: id, ProviderType: "http", Permissions: permissions}
	}
	web := &pb.Instance{
		NodeId: "a", Spec: &pb.InstanceSpec{Name: "web"}, Grants: []*pb.Grant{grant("http", "http:domain:example.com", "http:request")},
	}
	for _, call := range []struct {
		what, node, name string
		grant            *pb.Grant
		allowed          bool
	}{
		{"its own grant", "a", "web", grant("http", "http:domain:example.com", "http:request"), true},
		{"a guest of another node", "b", "web", grant("http", "http:domain:example.com", "http:request"), false},
		{"another guest's bucket", "a", "bank", grant("http", "http:domain:example.com", "http:request"), false},
		{"more permissions", "a", "web", grant("http", "http:domain:example.com", "http:domain:bank", "http:request"), false},
		{"without its restriction", "a", "web", grant("http", "http:request"), false},
		{"another provider", "a", "web", grant("intranet", "http:domain:example.com", "http:request"), false},
	} {
		if got := covers(web, call.node, &pb.CapabilityCaller{Name: call.name, Grant: call.grant}); got != call.allowed {
			t.Errorf("%s: allowed is %t", call.what, got)
		}
	}
	if covers(web, "a", &pb.CapabilityCaller{Name: "web", App: "bank", Grant: web.GetGrants()[0]}) {
		t.Error("another app's database is allowed")
	}
	web.Spec.App = "shop"
	if !covers(web, "a", &pb.CapabilityCaller{Name: "web", Grant: web.GetGrants()[0]}) {
		t.Error("a node of the first release, which sends no app, is refused")
	}
}

var webGrant = &pb.Grant{CapabilityId: "http", ProviderType: "http", Permissions: []string{"http:request", "http:app:users"}}

// leader knows one instance.
type leader struct {
	pb.ControlPlaneServiceClient
	unproven bool
}

func (l leader) QueryInstance(context.Context, *pb.QueryInstanceRequest, ...grpc.CallOption) (*pb.QueryInstanceResponse, error) {
	return &pb.QueryInstanceResponse{Unproven: l.unproven, Instance: &pb.Instance{
		NodeId: "a", Spec: &pb.InstanceSpec{Name: "shop.web"}, Grants: []*pb.Grant{webGrant},
	}}, nil
}

func (leader) ListInstances(
	context.Context, *pb.ListInstancesRequest, ...grpc.CallOption,
) (grpc.ServerStreamingClient[pb.ListInstancesResponse], error) {
	return nil, errors.ErrUnsupported
}

func TestForgedCallsOfAppsAreRecognized(t *testing.T) {
	if New(leader{unproven: true}).AllowCall(t.Context(), "a", "id", "shop.web", "shop") == nil {
		t.Error("a record without a proof allows a call")
	}
	g := New(leader{})
	for _, call := range []struct {
		node, name, app string
		allowed         bool
	}{
		{"a", "shop.web", "users", true},
		{"a", "shop.web", "shop", true},
		{"a", "shop.web", "bank", false},
		{"a", "bank.web", "bank", false},
		{"b", "shop.web", "users", false},
	} {
		if err := g.AllowCall(t.Context(), call.node, "id", call.name, call.app); (err == nil) != call.allowed {
			t.Errorf("%+v: got %v", call, err)
		}
	}
}

func TestRecordAllowsCallsOnlyForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New(leader{})
		call := func() error { return g.AllowCall(t.Context(), "a", "id", "shop.web", "users") }
		if err := call(); err != nil {
			t.Fatal(err)
		}
		g.leader = leader{unproven: true}
		if err := errors.Join(call(), g.AllowComponent(t.Context(), "a", "shop")); err != nil {
			t.Errorf("with a recent record: %v", err)
		}
		if g.AllowComponent(t.Context(), "b", "shop") == nil || g.AllowComponent(t.Context(), "a", "bank") == nil {
			t.Error("the record counts for another node or app")
		}
		time.Sleep(recordKept)
		if call() == nil || g.AllowComponent(t.Context(), "a", "shop") == nil {
			t.Error("an old record allows a call")
		}
	})
}

// guarded is a node that answers the calls that its guard allows.
type guarded struct {
	pb.UnimplementedNodeAgentServiceServer
}

func (guarded) InvokeCapability(ctx context.Context, req *pb.InvokeCapabilityRequest) (*pb.InvokeCapabilityResponse, error) {
	return &pb.InvokeCapabilityResponse{}, New(leader{}).Allow(ctx, req.GetCaller())
}

func TestOnlyItsOwnNodeAndVotersCallForAGuest(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	authority, err := identity.NewAuthority()
	must(err)
	admit := func(n identity.Node) *identity.Keeper {
		id, err := authority.Admit(n, time.Now())
		must(err)
		return identity.NewKeeper(id)
	}
	voter := identity.Node{ID: "v", Role: identity.Voter}
	port, err := rpc.Listen("127.0.0.1:0", admit(voter), nil)
	must(err)
	server := rpc.NewServer(rpc.ServerConfig{Access: &rpc.Access{Self: voter}})
	pb.RegisterNodeAgentServiceServer(server, guarded{})
	var work sync.WaitGroup
	work.Go(func() { _ = port.Run(t.Context()) }) // if one of them fails, the calls do
	work.Go(func() { _ = server.Serve(port.GRPC()) })
	t.Cleanup(work.Wait)
	defer server.Stop()

	req := &pb.InvokeCapabilityRequest{Caller: &pb.CapabilityCaller{InstanceId: "id", Name: "shop.web", Grant: webGrant}}
	for _, from := range []identity.Node{voter, {ID: "a", Role: identity.Agent}, {ID: "b", Role: identity.Agent}} {
		peers := rpc.NewPeers(admit(from))
		_, err := pb.NewNodeAgentServiceClient(peers.Conn(voter.ID, port.Addr().String())).InvokeCapability(t.Context(), req)
		if (err != nil) != (from.ID == "b") {
			t.Errorf("node %s: got %v", from.ID, err)
		}
		must(peers.Close())
	}
}

// copies knows an instance of shop.web on the node a, and has forgotten all other ids.
type copies struct{ pb.ControlPlaneServiceClient }

var runningCopy = &pb.Instance{
	InstanceId: "running", NodeId: "a", Status: pb.InstanceStatus_INSTANCE_STATUS_RUNNING, Grants: []*pb.Grant{webGrant},
	Spec: &pb.InstanceSpec{Name: "shop.web", App: "shop", Process: true, Volume: "/"},
}

func (copies) QueryInstance(
	_ context.Context, req *pb.QueryInstanceRequest, _ ...grpc.CallOption,
) (*pb.QueryInstanceResponse, error) {
	if req.GetRef() != runningCopy.GetInstanceId() {
		return nil, rpc.Errorf(rpc.InstanceNotFound, "it has ended")
	}
	return &pb.QueryInstanceResponse{Instance: runningCopy}, nil
}

func (copies) ListInstances(
	context.Context, *pb.ListInstancesRequest, ...grpc.CallOption,
) (grpc.ServerStreamingClient[pb.ListInstancesResponse], error) {
	return &onePage{}, nil
}

type onePage struct {
	grpc.ClientStream

	sent bool
}

func (p *onePage) Recv() (*pb.ListInstancesResponse, error) {
	if p.sent {
		return nil, io.EOF
	}
	p.sent = true
	return &pb.ListInstancesResponse{Instances: []*pb.Instance{runningCopy}}, nil
}

// The copy that has opened a volume may have ended long ago.
func TestVolumeIsOpenToANodeWhileAnyCopyRunsThere(t *testing.T) {
	for _, c := range []struct {
		node, name string
		forVolume  bool
		allowed    bool
	}{
		{"a", "shop.web", true, true},
		{"a", "shop.web", false, false},
		{"a", "shop.other", true, false},
		{"b", "shop.web", true, false},
	} {
		call := &pb.CapabilityCaller{InstanceId: "ended", Name: c.name, App: "shop", Process: true, Grant: webGrant}
		if process := (capability.Caller{Name: c.name, App: "shop", Process: true}); c.forVolume {
			call.Grant = process.DiskGrants()[0]
		}
		from := rpc.Caller{Node: &identity.Node{ID: c.node, Role: identity.Agent}}
		if err := New(copies{}).allowFor(t.Context(), from, call); (err == nil) != c.allowed {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
