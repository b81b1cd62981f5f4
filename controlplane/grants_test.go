package controlplane

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// An instance must not start on a node whose version has no capabilities, nor if no node runs its
// provider.
func TestInstancesAreOnlyPlacedWhereTheirCapabilitiesWork(t *testing.T) {
	s, l, c := leads(t)
	cache := rig.Provider("cache", "kv", "memory:")
	cache.NodeId = "n1"
	stopped := rig.Provider("stopped", "kv", "memory:")
	stopped.State = pb.ProviderState_PROVIDER_STATE_STOPPED
	rig.WithProviders(t, s.View, []string{"n1", "n2"}, cache, stopped)
	spec := rig.Once("", 1, 0).GetSpec()
	spec.OnPartition = pb.OnPartition_ON_PARTITION_KEEP
	spec.Grants = []*pb.Grant{rig.Grant("cache", "kv:read")}
	if err := l.providers.ReadyGrants(t.Context(), spec, true); err != nil {
		t.Fatal(err)
	}
	var chosen []ledger.Node
	var err error
	s.Ledger.Look(func(now ledger.Now) { chosen, err = l.placer.Choose(&pb.Instance{Spec: spec})(now, 8) })
	if err != nil {
		t.Fatal(err)
	}
	for _, on := range chosen {
		if on.ID != "n1" && on.ID != "n2" {
			t.Fatalf("an instance was placed on %s, whose version has no capabilities", on.ID)
		}
	}
	c.Nodes[1].State = "dead" // the provider's node
	if err := l.providers.ReadyGrants(t.Context(), spec, true); rpc.CodeOf(err) != rpc.ProviderUnavailable {
		t.Errorf("no node runs the provider, but a start returned %v", err)
	}
	if err := l.providers.ReadyGrants(t.Context(), spec, false); err != nil {
		t.Errorf("a retried start returned %v", err)
	}
	spec.Grants = []*pb.Grant{rig.Grant("stopped", "kv:read")}
	if err := l.providers.ReadyGrants(t.Context(), spec, true); rpc.CodeOf(err) != rpc.ProviderUnavailable {
		t.Errorf("the provider is stopped, but a start returned %v", err)
	}
}

// A user who was told that a permission is revoked must be able to rely on it.
func TestGrantsOfUnreachableInstancesAreNotChanged(t *testing.T) {
	s, l, c := leads(t)
	revoke := func() error {
		_, err := s.RevokeCapability(t.Context(), &pb.RevokeCapabilityRequest{Ref: rig.OnceID, CapabilityId: "cache"})
		return err
	}
	if err := revoke(); rpc.CodeOf(err) != rpc.InstanceNotFound {
		t.Errorf("of nothing: %v", err)
	}
	s.Ledger.Heard(rig.Once("n1", 1, 10))
	c.Nodes[1].State = "dead"
	if err := revoke(); rpc.CodeOf(err) != rpc.CommunicationFailure {
		t.Errorf("its node is dead, but: %v", err)
	}
	c.Nodes[1].State = "alive"
	failMove(t, l, rig.OnceID, "n1")
	if err := revoke(); rpc.CodeOf(err) != rpc.CommunicationFailure {
		t.Errorf("a move of it was not answered, but: %v", err)
	}
	l.Plans = s.Ledger.Lead()
	rig.Lose(t, s.View, "n1")
	if err := revoke(); rpc.CodeOf(err) != rpc.CommunicationFailure {
		t.Errorf("it is on no node, but: %v", err)
	}
	if l.Plans.Stopping(rig.OnceID) {
		t.Error("it can't be moved anymore")
	}
}

func TestChangeOfGrantsIsAcknowledgedOnlyIfItLasts(t *testing.T) {
	r, grants := servesShop(t), []*pb.Grant{rig.Grant("kv", "kv:read")}
	rig.WithProviders(t, r.s.View, nil, rig.Provider("kv", "kv", "memory"))
	id := r.Runs(rig.SpecOf("shop"))
	r.s.Ledger.Heard(rig.Web("ended", "n1", rig.Stopped))
	r.Refuses("has ended", &pb.AssignCapabilityRequest{Ref: "ended", Grants: grants})
	r.Refuses("kv:raed", &pb.RevokeCapabilityRequest{Ref: id, CapabilityId: "kv", Permissions: []string{"kv:raed"}})
	r.HasNotCalled("ChangeGrants")

	r.Others.Answer(&pb.ChangeGrantsResponse{Instance: r.s.Ledger.Get(id)})
	assign := &pb.AssignCapabilityRequest{Ref: id, Grants: grants}
	revoke := &pb.RevokeCapabilityRequest{Ref: id, CapabilityId: "kv"}
	r.Accepts(assign)
	r.Accepts(revoke)
	r.Put(raftfsm.PutRelease(&pb.Release{
		App: "shop", Number: 2, Cause: release.Restart, State: pb.UpdateState_UPDATE_STATE_RUNNING,
		Changes: []*pb.Change{{SpecBefore: rig.SpecOf("shop", &pb.InstanceSpec{Grants: grants})}},
	}))
	r.Fails("grant it again", assign)
	r.Fails("revoke it again", revoke)
}

func TestStartOfAProviderDoesNotReplaceAnotherOne(t *testing.T) {
	r, cache := servesShop(t), rig.Provider("cache", "kv", "memory:")
	rig.WithProviders(t, r.s.View, nil, cache)
	r.Refuses("exists with type kv", &pb.StartProviderRequest{Provider: &pb.Provider{ProviderId: "cache", ProviderType: "sql"}})
	r.Refuses("another configuration", &pb.StartProviderRequest{Provider: rig.Provider("cache", "kv", "raft:")})
	r.Accepts(&pb.StartProviderRequest{Provider: cache})
}
