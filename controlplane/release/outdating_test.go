package release

import (
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestOldProcessWaitsFromTheFirstStepWithItsVolume(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*pb.Release, *pb.InstanceSpec)
		want   string
	}{
		"the old version": {func(*pb.Release, *pb.InstanceSpec) {}, "one"},
		"the new version": {func(_ *pb.Release, s *pb.InstanceSpec) { s.UpdateId = "release" }, ""},
		"another volume":  {func(_ *pb.Release, s *pb.InstanceSpec) { s.Volume = "/other" }, ""},
		"a failure":       {func(r *pb.Release, _ *pb.InstanceSpec) { r.State = pb.UpdateState_UPDATE_STATE_UNDOING }, ""},
		"the end":         {func(r *pb.Release, _ *pb.InstanceSpec) { r.State = pb.UpdateState_UPDATE_STATE_SUCCEEDED }, ""},
		"kept, between":   {func(r *pb.Release, _ *pb.InstanceSpec) { r.Changes, r.Steps[2].Succeeded = nil, false }, "one"},
		"kept, after":     {func(r *pb.Release, _ *pb.InstanceSpec) { r.Changes = nil }, ""},
	} {
		h, w := deployedProcess()
		r := h[0]
		r.ReleaseId, r.State, r.Changes = "release", pb.UpdateState_UPDATE_STATE_RUNNING, []*pb.Change{{Component: "web"}}
		for _, step := range [][2]string{{"plain", ""}, {"one", "/"}, {"two", "/"}} {
			r.Components = append(r.Components, &pb.Component{Name: step[0], Spec: &pb.InstanceSpec{ReleaseStep: true, Volume: step[1]}})
			r.Steps = append(r.Steps, &pb.Step{Component: step[0], Succeeded: true})
		}
		c.change(r, w.instances[0].GetSpec())
		if got := Outdating(r, w.instances[0]).GetComponent(); got != c.want {
			t.Errorf("%s: got the step %q, want %q", name, got, c.want)
		}
	}
}
