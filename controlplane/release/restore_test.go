package release

import (
	"cmp"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestRestoresPushOutNoOtherRelease(t *testing.T) {
	var h History
	for range Kept {
		h = append(h, &pb.Release{Cause: Resume}, &pb.Release{Cause: Pause}, &pb.Release{})
	}
	if expired := History(h.Expired()); len(expired) != 2*(Kept-keptRestores) || expired.first(setsCode) != nil {
		t.Errorf("expired: %v", expired)
	}
}

// The second pause saw only what the failed resume had started, so the undo left the API down.
func TestRestoreAfterAFailedResumeStartsWhatRanAtFirst(t *testing.T) {
	h, w := deployedProcess()
	repeat := func(cause pb.ReleaseCause, state pb.UpdateState) *pb.Release {
		next := &pb.Release{App: "a", Cause: cause, State: state}
		append(History{proto.CloneOf(h[0])}, h[1:]...).Repeat(next, w.records, allProven, false)
		h, w.instances = append(History{next}, h...), nil
		return next
	}
	old := &pb.Component{Name: "old", Spec: &pb.InstanceSpec{Name: "a.old", Process: true}, Count: 1}
	earlier := &pb.Release{Components: []*pb.Component{old, componentOf(h[0], "web")}}
	repeat(Pause, pb.UpdateState_UPDATE_STATE_SUCCEEDED)
	ResumeWith(repeat(Resume, pb.UpdateState_UPDATE_STATE_FAILED), earlier)
	if goals := Goals(h[0]); len(goals[len(goals)-1].Spec.GetGrants()[0].GetPermissions()) != 1 {
		t.Errorf("the earlier release gets a revoked permission: %v", goals)
	}
	w.instances = []*pb.Instance{{InstanceId: "left", Spec: old.GetSpec(), Status: running}}
	if goals := Goals(repeat(Pause, pb.UpdateState_UPDATE_STATE_SUCCEEDED)); len(goals) != 2 {
		t.Errorf("the pause stops %v, want also the component of the earlier release", goals)
	}
	repeat(Resume, pb.UpdateState_UPDATE_STATE_FAILED)
	goals := Goals(repeat(Resume, pb.UpdateState_UPDATE_STATE_RUNNING))
	if len(goals) != 1 || goals[0].Name != "a.web" || goals[0].Count != 1 {
		t.Errorf("the resume starts %v", goals)
	}
}

func TestReleaseOfAMomentIsTheLastThatHadBegun(t *testing.T) {
	var h History
	add := func(second int64, code string, r *pb.Release) {
		r.Number, r.StartedAt, r.Components = uint32(len(h)+1), timestamppb.New(time.Unix(second, 0)), []*pb.Component{{Name: code}}
		r.State = cmp.Or(r.GetState(), pb.UpdateState_UPDATE_STATE_SUCCEEDED)
		h = append(History{r}, h...)
	}
	add(10, "one", &pb.Release{})
	add(20, "two", &pb.Release{})
	add(30, "bad", &pb.Release{State: pb.UpdateState_UPDATE_STATE_FAILED})
	add(40, "two", &pb.Release{Cause: Pause, PausedAt: timestamppb.New(time.Unix(55, 999))}) // by a clock that is ahead
	add(50, "one", &pb.Release{Cause: Resume, WithRelease: true})
	for second, want := range map[int64]uint32{10: 0, 20: 0, 21: 2, 35: 2, 55: 2, 60: 0} {
		if r, err := h.CodeAt(time.Unix(second, 0)); r.GetNumber() != want || (err != nil) != (second == 10) {
			t.Errorf("at %d: release %d, %v; want %d", second, r.GetNumber(), err, want)
		}
	}
}

func TestFailedReleaseCanLeaveAnAppWithoutItsCode(t *testing.T) {
	h, w := deployedProcess()
	w.instances[0].Grants = w.instances[0].GetSpec().GetGrants()
	failed := append(History{{State: pb.UpdateState_UPDATE_STATE_FAILED, Failure: &pb.StartFailure{}}}, h...)
	if failed.Disrupted(w.records) != nil {
		t.Error("a release that was undone counts")
	}
	w.instances = nil
	if failed.Disrupted(w.records) != h[0] || h.Disrupted(w.records) != nil {
		t.Error("missing instances must count after a failed release, and only then")
	}
}

func TestMomentsAroundStepsAndPauses(t *testing.T) {
	at := func(second int64) *timestamppb.Timestamp { return &timestamppb.Timestamp{Seconds: second} }
	h := History{
		{Number: 3, Cause: Resume, RestoredTo: at(5)},
		{Number: 2, Cause: Pause, StartedAt: at(30), PausedAt: at(35)},
		{Number: 1, State: pb.UpdateState_UPDATE_STATE_SUCCEEDED, StartedAt: at(10), EndedAt: at(20), Steps: []*pb.Step{{}}},
	}
	if before, err := h.Before("a", 3); err != nil || before.Unix() != 35 {
		t.Errorf("before the restore is %d, %v; want the end of its pause", before.Unix(), err)
	}
	for second, want := range map[int64]uint32{10: 0, 15: 1, 20: 0} {
		if got := h.StepsAt(time.Unix(second, 0)).GetNumber(); got != want {
			t.Errorf("at %d: the steps of release %d, want %d", second, got, want)
		}
	}
}

func TestAppReturnsOnlyToAReleaseThatIsKeptAndHasSucceeded(t *testing.T) {
	h := History{
		{Number: 3, State: pb.UpdateState_UPDATE_STATE_FAILED}, {Number: 2, State: pb.UpdateState_UPDATE_STATE_SUCCEEDED},
	}
	for number := range uint32(4) {
		if r, err := h.Target(number); (err == nil) != (number == 2) {
			t.Errorf("a rollback to %d gets %v, %v", number, r, err)
		}
		if at, err := h.Before("shop", number); (err == nil) != (number >= 2) {
			t.Errorf("the time before release %d is %v, %v", number, at, err)
		}
	}
}
