package release

import (
	"slices"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestScalingNeitherHidesNorExpiresEarlierCode(t *testing.T) {
	var h History
	once := &pb.InstanceSpec{RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_NEVER}}
	add := func(r *pb.Release) {
		r.Number, r.State = uint32(len(h)+1), pb.UpdateState_UPDATE_STATE_SUCCEEDED
		h = slices.Insert(h, 0, r)
	}
	for _, module := range []string{"good", "bad"} {
		add(&pb.Release{Components: []*pb.Component{
			{Name: "web", Count: 1, Spec: &pb.InstanceSpec{ModuleHash: module}}, {Name: "step", Spec: once},
		}})
	}
	for count := range uint32(2 * Kept) {
		next := &pb.Release{}
		if err := h.Scale(next, "web", count+2); err != nil || componentOf(next, "web").GetCount() != count+2 {
			t.Fatal(next, err)
		}
		add(next)
	}
	if r, err := h.Target(0); r.GetNumber() != 1 || h.Stored()["good"] != 1 || slices.Contains(h.Expired(), r) {
		t.Errorf("a rollback gets %v, %v; stored: %v", r, err, h.Stored())
	}
	for _, name := range []string{"step", "absent"} {
		if h.Scale(&pb.Release{}, name, 2) == nil {
			t.Errorf("%s was scaled", name)
		}
	}
}
