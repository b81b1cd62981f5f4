package provider

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestEveryTypeHasACompleteDriver(t *testing.T) {
	if got := slices.Sorted(maps.Keys(drivers)); !slices.Equal(got, capability.Types()) {
		t.Fatalf("the drivers are %q, but the types are %q", got, capability.Types())
	}
	for name, d := range drivers {
		if d.open == nil || d.local == nil {
			t.Errorf("the driver of %s needs open and local", name)
		}
		withGuest := capability.PlacementOf(&pb.Provider{ProviderType: name}) == capability.WithGuest
		if withGuest != (d.remote == nil) {
			t.Errorf("the driver of %s needs remote, unless its providers are placed WithGuest", name)
		}
	}
}

// A new cluster starts these providers without any configuration.
func TestDefaultProvidersAreFound(t *testing.T) {
	a := newSite(t, "a", nil)
	var all []*pb.Provider
	for _, name := range capability.Types() {
		all = append(all, running(name, name, capability.DefaultBackend(name)))
	}
	if wrong := a.Set(tableOf(1, all, a)); len(wrong) > 0 {
		t.Fatalf("providers fail: %v", wrong)
	}
	for _, name := range capability.Types() {
		call := capability.Call{Caller: &capability.Caller{Name: "guest"}, Grant: &pb.Grant{CapabilityId: name, ProviderType: name}}
		if found, err := a.Find(call); found == nil || err != nil {
			t.Errorf("%s: got %v, %v", name, found, err)
		}
	}
}

// The session rejects each of these calls, because their grant has an unknown type.
func TestEveryOperationBetweenNodesIsServed(t *testing.T) {
	a := newSite(t, "a", nil)
	caller := &pb.CapabilityCaller{InstanceId: "i", Name: "guest", Grant: &pb.Grant{CapabilityId: "x", ProviderType: "other"}}
	operations := (&pb.InvokeCapabilityRequest{}).ProtoReflect().Descriptor().Oneofs().ByName("operation").Fields()
	for n := range operations.Len() {
		req := &pb.InvokeCapabilityRequest{Caller: caller}
		req.ProtoReflect().Mutable(operations.Get(n))
		_, err := a.Invoke(t.Context(), req)
		if err == nil || !strings.Contains(err.Error(), "has type other, but the call needs type") {
			t.Errorf("%s: %v", operations.Get(n).Name(), err)
		}
	}
	_, err := a.Invoke(t.Context(), &pb.InvokeCapabilityRequest{Caller: caller})
	if err == nil || !strings.Contains(err.Error(), "doesn't know this operation") {
		t.Errorf("an operation of a newer version: %v", err)
	}
}
