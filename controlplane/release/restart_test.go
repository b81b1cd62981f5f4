package release

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// deployedProcess returns an app with one process, from which sql:write was revoked.
func deployedProcess() (History, *world) {
	spec := fact.WithDefaults(&pb.InstanceSpec{
		Name: "a.web", Process: true, Volume: "/", Args: []string{"serve"}, Http: []*pb.HTTPRoute{{Path: "/"}},
		Grants: []*pb.Grant{{CapabilityId: "sql", Permissions: []string{"sql:read", "sql:write"}}},
	})
	r := &pb.Release{App: "a", Number: 1, State: pb.UpdateState_UPDATE_STATE_SUCCEEDED}
	r.Components = []*pb.Component{{Name: "web", Spec: spec, Count: 1}}
	return History{r}, &world{instances: []*pb.Instance{{
		InstanceId: "old", Spec: spec, Status: running, Grants: []*pb.Grant{{CapabilityId: "sql", Permissions: []string{"sql:read"}}},
	}}}
}

func allProven(*pb.Instance) bool { return true }

func TestFailedRestartKeepsTheOldInstance(t *testing.T) {
	h, w := deployedProcess()
	next := &pb.Release{App: "a", ReleaseId: uuid.NewString(), Cause: Restart}
	if err := h.PlanRestart(next, "", w.records, allProven); err != nil {
		t.Fatal(err)
	}
	starts := rollout.Reach(Goals(next)[0], w.instances).Starts
	if len(starts) != 1 || len(starts[0].Spec.GetReplaces()) != 1 || len(starts[0].Spec.GetGrants()[0].GetPermissions()) != 1 {
		t.Fatalf("starts %v, want one replacement without the revoked permission", starts)
	}
	fresh := &pb.Instance{InstanceId: starts[0].ID, Spec: starts[0].Spec, Grants: starts[0].Spec.GetGrants(), Status: starting}
	w.instances = append(w.instances, fresh)
	Fail(next, "web", &pb.StartFailure{}, w.records)
	if undo := rollout.Reach(Goals(next)[0], w.instances); len(undo.First) != 1 || undo.First[0] != fresh || len(undo.Surplus) > 0 {
		t.Errorf("the undo does %+v, want it to stop only the new instance", undo)
	}
}

func TestRestartsPushOutNoOtherRelease(t *testing.T) {
	var h History
	for range Kept {
		h = append(h, &pb.Release{Cause: Restart}, &pb.Release{})
	}
	expired := History(h.Expired())
	if len(expired) != Kept-keptRestarts || expired.first(func(r *pb.Release) bool { return r.GetCause() != Restart }) != nil {
		t.Errorf("expired: %v", expired)
	}
}

func TestExecGetsNoRevokedPermission(t *testing.T) {
	h, w := deployedProcess()
	spec, err := h.ExecSpec(&pb.StartExecRequest{Component: "web"}, w.records, allProven)
	if err != nil || len(spec.GetGrants()[0].GetPermissions()) != 1 || spec.GetRunTimeout().AsDuration() != fact.ExecTimeout {
		t.Errorf("got %v, %v", spec, err)
	}
}

func TestExecHasNoSettingsOfRoutes(t *testing.T) {
	h, w := deployedProcess()
	w.instances[0].Spec.StartTimeout = durationpb.New(time.Hour)
	w.instances[0].Spec.HttpMaxBodyBytes = 1
	spec, err := h.ExecSpec(&pb.StartExecRequest{Component: "web"}, w.records, allProven)
	if err != nil || fact.HasStartTimeout(spec) || fact.HasMaxBody(spec) {
		t.Errorf("got %v, %v; a run without routes can't have these settings", spec, err)
	}
}

// Otherwise the step would read the shipped settings, and not those that the process has saved.
func TestStepGetsWritableFilesFromTheProcessWhoseVolumeItUses(t *testing.T) {
	step := &pb.InstanceSpec{Name: "shop.migrate", Volume: "/data", ReleaseStep: true}
	web := &pb.InstanceSpec{Name: "shop.web", Volume: "/data", WritableFiles: true}
	actFor(step, &pb.Release{Components: []*pb.Component{{Spec: step}, {Spec: web}}}, func(string) []*pb.Instance { return nil })
	if !step.GetWritableFiles() {
		t.Errorf("the step has the spec %v", step)
	}
}

func TestExecRunsBesideAnyProcessButAWASIServer(t *testing.T) {
	h, w := deployedProcess()
	beside := &pb.StartExecRequest{Component: "web", NoPause: true}
	if spec, err := h.ExecSpec(beside, w.records, allProven); err != nil || !fact.RunsBeside(spec) {
		t.Errorf("got %v, %v", spec, err)
	}
	w.instances[0].Spec.WasiProcess = true
	if _, err := h.ExecSpec(beside, w.records, allProven); err == nil {
		t.Error("a command may run beside a WASI server")
	}
}
