package controlplane

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// withProviders adds providers to a leader's cluster, and gives the nodes in knowing a version that
// supports capabilities.
func withProviders(t *testing.T, s *Server, knowing []string, providers ...*pb.Provider) {
	t.Helper()
	for _, p := range providers {
		write(t, s.fsm, &pb.Command{Op: &pb.Command_PutProvider{PutProvider: &pb.PutProvider{Provider: p}}})
	}
	for _, id := range knowing {
		n, _ := s.fsm.Node(id)
		n = proto.CloneOf(n)
		n.Capabilities = capability.Types()
		n.Labels = map[string]string{"node": id}
		write(t, s.fsm, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: n}}})
	}
}

func aProvider(id, kind, backend string) *pb.Provider {
	return &pb.Provider{ProviderId: id, ProviderType: kind, State: pb.ProviderState_PROVIDER_STATE_RUNNING,
		Config: map[string]string{capability.ConfigBackend: backend}}
}

func aGrant(id string, permissions ...string) *pb.Grant {
	return &pb.Grant{CapabilityId: id, Permissions: permissions}
}

func TestGrantsGetTheTypesOfTheirProviders(t *testing.T) {
	s, _, _ := leads(t)
	withProviders(t, s, nil, aProvider("cache", "kv", "memory:"))
	typed, err := s.registry.typed([]*pb.Grant{{CapabilityId: "cache", ProviderType: "http",
		Permissions: []string{"kv:write", "kv:read", "kv:read"}}})
	if err != nil || len(typed) != 1 || typed[0].GetProviderType() != "kv" ||
		!slices.Equal(typed[0].GetPermissions(), []string{"kv:read", "kv:write"}) {
		t.Fatalf("%v, %v", typed, err)
	}
	for _, one := range []struct {
		grant *pb.Grant
		want  rpc.Code
	}{
		{aGrant("nosuch", "kv:read"), rpc.CapabilityNotFound},
		{aGrant("cache", "http:request"), rpc.InvalidRequest},
		{aGrant("cache"), rpc.InvalidRequest},
	} {
		if _, err := s.registry.typed([]*pb.Grant{one.grant}); rpc.CodeOf(err) != one.want {
			t.Errorf("%v: got %v, want %s", one.grant, err, one.want)
		}
	}
}

// An instance must not start on a node whose version has no capabilities, nor if no node runs its
// provider.
func TestInstancesAreOnlyPlacedWhereTheirCapabilitiesWork(t *testing.T) {
	s, l, c := leads(t)
	cache := aProvider("cache", "kv", "memory:")
	cache.NodeId = "n1"
	stopped := aProvider("stopped", "kv", "memory:")
	stopped.State = pb.ProviderState_PROVIDER_STATE_STOPPED
	withProviders(t, s, []string{"n1", "n2"}, cache, stopped)
	spec := once("", 1, 0).GetSpec()
	spec.OnPartition = pb.OnPartition_ON_PARTITION_KEEP
	spec.Grants = []*pb.Grant{aGrant("cache", "kv:read")}
	if err := l.providers.readyGrants(t.Context(), spec, true); err != nil {
		t.Fatal(err)
	}
	var chosen []ledger.Node
	var err error
	s.ledger.Look(func(now ledger.Now) { chosen, err = l.placer.choose(&pb.Instance{Spec: spec})(now, 8) })
	if err != nil {
		t.Fatal(err)
	}
	for _, on := range chosen {
		if on.ID != "n1" && on.ID != "n2" {
			t.Fatalf("an instance was placed on %s, whose version has no capabilities", on.ID)
		}
	}
	c.members[1].State = "dead" // the provider's node
	if err := l.providers.readyGrants(t.Context(), spec, true); rpc.CodeOf(err) != rpc.ProviderUnavailable {
		t.Errorf("no node runs the provider, but a start returned %v", err)
	}
	if err := l.providers.readyGrants(t.Context(), spec, false); err != nil {
		t.Errorf("a retried start returned %v", err)
	}
	spec.Grants = []*pb.Grant{aGrant("stopped", "kv:read")}
	if err := l.providers.readyGrants(t.Context(), spec, true); rpc.CodeOf(err) != rpc.ProviderUnavailable {
		t.Errorf("the provider is stopped, but a start returned %v", err)
	}
}

func TestProvidersRunOnSuitableNodesOnly(t *testing.T) {
	s, _, c := leads(t)
	labeled := aProvider("labeled", "http", "direct:")
	labeled.Constraints = map[string]string{"node": "n2"}
	bound := aProvider("bound", "kv", "memory:")
	bound.NodeId = "n1"
	withProviders(t, s, []string{"me", "n1", "n2"}, labeled, bound)
	for _, one := range []struct {
		p    *pb.Provider
		want []string
	}{
		{aProvider("any", "http", "direct:"), []string{"me", "n1", "n2"}},
		{labeled, []string{"n2"}},
		{bound, []string{"n1"}},
		{aProvider("kv", "kv", "raft:"), []string{"me"}}, // the only voter
	} {
		if got := namesOf(s.registry.placesOf(one.p)); !slices.Equal(got, one.want) {
			t.Errorf("%s runs on %v, want %v", one.p.GetProviderId(), got, one.want)
		}
	}
	c.members[2].State = "dead"
	if got := s.registry.placesOf(labeled); len(got) != 0 {
		t.Errorf("its node is dead, but it runs on %v", namesOf(got))
	}
	if _, err := s.registry.oneNodeFor(labeled, ""); rpc.CodeOf(err) != rpc.ProviderUnavailable {
		t.Errorf("no node has its labels, but: %v", err)
	}
	if id, err := s.registry.oneNodeFor(bound, "n1"); err != nil || id != "n1" {
		t.Errorf("it was bound to n1, but is now bound to %s, %v", id, err)
	}
}

func TestProviderStatusHidesSecretsAndShowsFailures(t *testing.T) {
	s, l, _ := leads(t)
	l.providers.failures = map[string]map[string]string{"n1": {"cache": "connection refused"}}
	cache := aProvider("cache", "kv", "redis://user:hunter2@10.0.0.9:6379")
	withProviders(t, s, []string{"n1", "n2"}, cache)
	shown := l.providers.providerStatus(cache)
	if backend := shown.GetProvider().GetConfig()["backend"]; backend != "redis://user:xxxxx@10.0.0.9:6379" {
		t.Errorf("the backend is shown as %q", backend)
	}
	if shown.GetProvider().GetState() != pb.ProviderState_PROVIDER_STATE_FAILING ||
		shown.GetFailures()["n1"] != "connection refused" {
		t.Errorf("it fails on n1, but its status is %v", shown)
	}
	if cache.GetState() != pb.ProviderState_PROVIDER_STATE_RUNNING ||
		cache.GetConfig()["backend"] != "redis://user:hunter2@10.0.0.9:6379" {
		t.Error("reading the status changed the provider")
	}
}

func TestReplicaGroupComesFromTheSettingAndTheVoters(t *testing.T) {
	s, _, _ := leads(t)
	if g := s.registry.replicas(); g != nil {
		t.Fatalf("no group was created, but there is %v", g)
	}
	for setting, want := range map[string]uint64{"2/n1": 2, "x/n1": 0, "7": 0} {
		write(t, s.fsm,
			&pb.Command{Op: &pb.Command_PutSetting{PutSetting: &pb.PutSetting{Key: raftfsm.SettingReplicas, Value: setting}}})
		if g := s.registry.replicas(); g.GetGeneration() != want {
			t.Errorf("setting %q gives %v", setting, g)
		}
	}
	write(t, s.fsm, &pb.Command{Op: &pb.Command_PutSetting{PutSetting: &pb.PutSetting{Key: raftfsm.SettingReplicas,
		Value: "2/n1"}}})
	if g := s.registry.replicas(); g.GetFounderId() != "n1" || len(g.GetVoters()) != 1 || g.GetVoters()[0].GetNodeId() != "me" {
		t.Errorf("the group is %v", g)
	}
}

// A user who was told that a permission is revoked must be able to rely on it.
func TestGrantsOfUnreachableInstancesAreNotChanged(t *testing.T) {
	s, l, c := leads(t)
	revoke := func() error {
		_, err := s.RevokeCapability(t.Context(), &pb.RevokeCapabilityRequest{Ref: onceID, CapabilityId: "cache"})
		return err
	}
	if err := revoke(); rpc.CodeOf(err) != rpc.InstanceNotFound {
		t.Errorf("of nothing: %v", err)
	}
	s.ledger.Heard(once("n1", 1, 10))
	c.members[1].State = "dead"
	if err := revoke(); rpc.CodeOf(err) != rpc.CommunicationFailure {
		t.Errorf("its node is dead, but: %v", err)
	}
	c.members[1].State = "alive"
	failMove(t, l, onceID, "n1")
	if err := revoke(); rpc.CodeOf(err) != rpc.CommunicationFailure {
		t.Errorf("a move of it was not answered, but: %v", err)
	}
	l.plans = s.ledger.Lead()
	lose(t, s, "n1")
	if err := revoke(); rpc.CodeOf(err) != rpc.CommunicationFailure {
		t.Errorf("it is on no node, but: %v", err)
	}
	if l.plans.Stopping(onceID) {
		t.Error("it can't be moved anymore")
	}
}

func TestOrphansKeepTheirGrants(t *testing.T) {
	s, l, _ := leads(t)
	i := once("n1", 1, 10)
	i.Spec.OnPartition = pb.OnPartition_ON_PARTITION_KEEP
	i.Spec.Grants = []*pb.Grant{{CapabilityId: "cache", ProviderType: "kv", Permissions: []string{"kv:read"}}}
	i.Grants = []*pb.Grant{{CapabilityId: "cache", ProviderType: "kv", Permissions: []string{"kv:write"}}}
	withProviders(t, s, []string{"n2"}, aProvider("cache", "kv", "memory:"))
	s.ledger.Heard(i)
	lose(t, s, "n1")
	o := s.ledger.Get(onceID)
	call, _ := l.mover.reserveRelocation(o)
	if call == nil || call.Reserved().GetNodeId() != "n2" {
		t.Fatalf("%v becomes %v", o, call)
	}
	for _, one := range []*pb.Instance{o, call.Reserved()} {
		if len(one.GetGrants()) != 1 || !slices.Equal(one.GetGrants()[0].GetPermissions(), []string{"kv:write"}) {
			t.Errorf("it has %v", one.GetGrants())
		}
	}
}

func TestPermissionsAreRevokedAfterTheirProviderIsGone(t *testing.T) {
	s, _, _ := leads(t)
	have := []*pb.Grant{{CapabilityId: "gone", ProviderType: "kv", Permissions: []string{"kv:read", "kv:write"}}}
	for permission, valid := range map[string]bool{"kv:write": true, "kv:wirte": false} {
		err := s.registry.checkRevoked(have, []*pb.Grant{{CapabilityId: "gone", Permissions: []string{permission}}})
		if (err == nil) != valid {
			t.Errorf("revoke %s: %v", permission, err)
		}
	}
}

func TestChangeOfGrantsIsAcknowledgedOnlyIfItLasts(t *testing.T) {
	r, grants := servesShop(t), []*pb.Grant{aGrant("kv", "kv:read")}
	withProviders(t, r.s, nil, aProvider("kv", "kv", "memory"))
	id := r.runs(specOf("shop"))
	r.s.ledger.Heard(web("ended", "n1", stopped))
	r.refuses("has ended", &pb.AssignCapabilityRequest{Ref: "ended", Grants: grants})
	r.refuses("kv:raed", &pb.RevokeCapabilityRequest{Ref: id, CapabilityId: "kv", Permissions: []string{"kv:raed"}})
	r.hasNotCalled("ChangeGrants")

	r.others.answer(&pb.ChangeGrantsResponse{Instance: r.s.ledger.Get(id)})
	assign := &pb.AssignCapabilityRequest{Ref: id, Grants: grants}
	revoke := &pb.RevokeCapabilityRequest{Ref: id, CapabilityId: "kv"}
	r.accepts(assign)
	r.accepts(revoke)
	r.put(raftfsm.PutRelease(&pb.Release{
		App: "shop", Number: 2, Cause: release.Restart, State: pb.UpdateState_UPDATE_STATE_RUNNING,
		Changes: []*pb.Change{{SpecBefore: specOf("shop", &pb.InstanceSpec{Grants: grants})}},
	}))
	r.fails("grant it again", assign)
	r.fails("revoke it again", revoke)
}

func TestStartOfAProviderDoesNotReplaceAnotherOne(t *testing.T) {
	r, cache := servesShop(t), aProvider("cache", "kv", "memory:")
	withProviders(t, r.s, nil, cache)
	r.refuses("exists with type kv", &pb.StartProviderRequest{Provider: &pb.Provider{ProviderId: "cache", ProviderType: "sql"}})
	r.refuses("another configuration", &pb.StartProviderRequest{Provider: aProvider("cache", "kv", "raft:")})
	r.accepts(&pb.StartProviderRequest{Provider: cache})
}
