package instances

import (
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestOrphansKeepTheirGrants(t *testing.T) {
	s, l, _ := leads(t)
	i := rig.Once("n1", 1, 10)
	i.Spec.OnPartition = pb.OnPartition_ON_PARTITION_KEEP
	i.Spec.Grants = []*pb.Grant{{CapabilityId: "cache", ProviderType: "kv", Permissions: []string{"kv:read"}}}
	i.Grants = []*pb.Grant{{CapabilityId: "cache", ProviderType: "kv", Permissions: []string{"kv:write"}}}
	rig.WithProviders(t, s.View, []string{"n2"}, rig.Provider("cache", "kv", "memory:"))
	s.Ledger.Heard(i)
	rig.Lose(t, s.View, "n1")
	o := s.Ledger.Get(rig.OnceID)
	call, _ := l.Mover.reserveRelocation(o)
	if call == nil || call.Reserved().GetNodeId() != "n2" {
		t.Fatalf("%v becomes %v", o, call)
	}
	for _, one := range []*pb.Instance{o, call.Reserved()} {
		if len(one.GetGrants()) != 1 || !slices.Equal(one.GetGrants()[0].GetPermissions(), []string{"kv:write"}) {
			t.Errorf("it has %v", one.GetGrants())
		}
	}
}
