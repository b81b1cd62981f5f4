package providers

import (
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestGrantsGetTheTypesOfTheirProviders(t *testing.T) {
	s, l, _ := leads(t)
	rig.WithProviders(t, s.View, nil, rig.Provider("cache", "kv", "memory:"))
	typed, err := l.providers.registry.Typed([]*pb.Grant{{CapabilityId: "cache", ProviderType: "http",
		Permissions: []string{"kv:write", "kv:read", "kv:read"}}})
	if err != nil || len(typed) != 1 || typed[0].GetProviderType() != "kv" ||
		!slices.Equal(typed[0].GetPermissions(), []string{"kv:read", "kv:write"}) {
		t.Fatalf("%v, %v", typed, err)
	}
	for _, one := range []struct {
		grant *pb.Grant
		want  rpc.Code
	}{
		{rig.Grant("nosuch", "kv:read"), rpc.CapabilityNotFound},
		{rig.Grant("cache", "http:request"), rpc.InvalidRequest},
		{rig.Grant("cache"), rpc.InvalidRequest},
	} {
		if _, err := l.providers.registry.Typed([]*pb.Grant{one.grant}); rpc.CodeOf(err) != one.want {
			t.Errorf("%v: got %v, want %s", one.grant, err, one.want)
		}
	}
}

func TestProvidersRunOnSuitableNodesOnly(t *testing.T) {
	s, l, c := leads(t)
	labeled := rig.Provider("labeled", "http", "direct:")
	labeled.Constraints = map[string]string{"node": "n2"}
	bound := rig.Provider("bound", "kv", "memory:")
	bound.NodeId = "n1"
	rig.WithProviders(t, s.View, []string{"me", "n1", "n2"}, labeled, bound)
	for _, one := range []struct {
		p    *pb.Provider
		want []string
	}{
		{rig.Provider("any", "http", "direct:"), []string{"me", "n1", "n2"}},
		{labeled, []string{"n2"}},
		{bound, []string{"n1"}},
		{rig.Provider("kv", "kv", "raft:"), []string{"me"}}, // the only voter
	} {
		if got := view.NamesOf(l.providers.registry.PlacesOf(one.p)); !slices.Equal(got, one.want) {
			t.Errorf("%s runs on %v, want %v", one.p.GetProviderId(), got, one.want)
		}
	}
	c.Nodes[2].State = "dead"
	if got := l.providers.registry.PlacesOf(labeled); len(got) != 0 {
		t.Errorf("its node is dead, but it runs on %v", view.NamesOf(got))
	}
	if _, err := l.providers.registry.oneNodeFor(labeled, ""); rpc.CodeOf(err) != rpc.ProviderUnavailable {
		t.Errorf("no node has its labels, but: %v", err)
	}
	if id, err := l.providers.registry.oneNodeFor(bound, "n1"); err != nil || id != "n1" {
		t.Errorf("it was bound to n1, but is now bound to %s, %v", id, err)
	}
}

func TestReplicaGroupComesFromTheSettingAndTheVoters(t *testing.T) {
	s, l, _ := leads(t)
	if g := l.providers.registry.replicas(); g != nil {
		t.Fatalf("no group was created, but there is %v", g)
	}
	for setting, want := range map[string]uint64{"2/n1": 2, "x/n1": 0, "7": 0} {
		rig.Write(t, s.FSM,
			&pb.Command{Op: &pb.Command_PutSetting{PutSetting: &pb.PutSetting{Key: raftfsm.SettingReplicas, Value: setting}}})
		if g := l.providers.registry.replicas(); g.GetGeneration() != want {
			t.Errorf("setting %q gives %v", setting, g)
		}
	}
	rig.Write(t, s.FSM, &pb.Command{Op: &pb.Command_PutSetting{PutSetting: &pb.PutSetting{Key: raftfsm.SettingReplicas,
		Value: "2/n1"}}})
	if g := l.providers.registry.replicas(); g.GetFounderId() != "n1" ||
		len(g.GetVoters()) != 1 || g.GetVoters()[0].GetNodeId() != "me" {
		t.Errorf("the group is %v", g)
	}
}

func TestPermissionsAreRevokedAfterTheirProviderIsGone(t *testing.T) {
	_, l, _ := leads(t)
	have := []*pb.Grant{{CapabilityId: "gone", ProviderType: "kv", Permissions: []string{"kv:read", "kv:write"}}}
	for permission, valid := range map[string]bool{"kv:write": true, "kv:wirte": false} {
		err := l.providers.registry.CheckRevoked(have, []*pb.Grant{{CapabilityId: "gone", Permissions: []string{permission}}})
		if (err == nil) != valid {
			t.Errorf("revoke %s: %v", permission, err)
		}
	}
}
