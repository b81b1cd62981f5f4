package guard

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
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

// leader knows one instance.
type leader struct {
	pb.ControlPlaneServiceClient
	unproven bool
}

func (l leader) QueryInstance(context.Context, *pb.QueryInstanceRequest, ...grpc.CallOption) (*pb.QueryInstanceResponse, error) {
	return &pb.QueryInstanceResponse{Unproven: l.unproven, Instance: &pb.Instance{
		NodeId: "a", Spec: &pb.InstanceSpec{Name: "shop.web"},
		Grants: []*pb.Grant{{CapabilityId: "http", ProviderType: "http", Permissions: []string{"http:request", "http:app:users"}}},
	}}, nil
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
