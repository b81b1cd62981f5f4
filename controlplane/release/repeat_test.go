package release

import (
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestRepairLeavesOutWhatWasStoppedOrRevoked(t *testing.T) {
	spec := fact.WithDefaults(&pb.InstanceSpec{
		App: "shop", Name: "shop.web", Grants: []*pb.Grant{{CapabilityId: "kv", Permissions: []string{"kv:read", "kv:write"}}},
		RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS},
	})
	h := History{{
		App: "shop", Number: 1, State: pb.UpdateState_UPDATE_STATE_SUCCEEDED,
		Components: []*pb.Component{{Name: "web", Spec: spec, Count: 3}},
	}}
	narrowed := &pb.Instance{
		InstanceId: "a", Spec: spec, Grants: []*pb.Grant{{CapabilityId: "kv", Permissions: []string{"kv:read"}}},
	}
	for range 2 { // requests are repeated
		NoteStop(h[0], narrowed)
		NoteTaken(h[0], narrowed)
	}
	for _, forgotten := range []bool{false, true} {
		next := &pb.Release{App: "shop", Cause: Repair}
		h.Repeat(next, func(string) []*pb.Instance { return nil }, nil, forgotten)
		switch goals := Goals(next); {
		case forgotten != (len(goals) == 1):
			t.Errorf("forgotten %v: the goals are %v", forgotten, goals)
		case forgotten && (goals[0].Count != 2 || !slices.Equal(goals[0].Spec.GetGrants()[0].GetPermissions(), []string{"kv:read"})):
			t.Errorf("it starts %d with %v", goals[0].Count, goals[0].Spec.GetGrants())
		}
	}
}
