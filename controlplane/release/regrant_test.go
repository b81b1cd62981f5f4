package release

import (
	"slices"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// restartAll carries out a restart, and checks the permissions that it and `exec` give.
func restartAll(t *testing.T, h History, w *world, want ...string) History {
	t.Helper()
	next := &pb.Release{App: "a", Cause: Restart, State: pb.UpdateState_UPDATE_STATE_SUCCEEDED}
	exec, err := h.ExecSpec(&pb.StartExecRequest{Component: "web"}, w.records, allProven)
	if err == nil {
		err = h.PlanRestart(next, "", w.records, allProven)
	}
	if err != nil {
		t.Fatal(err)
	}
	spec := Goals(next)[0].Spec
	for _, s := range []*pb.InstanceSpec{exec, spec} {
		var got []string
		for _, g := range s.GetGrants() {
			got = append(got, g.GetPermissions()...)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%s gets %q, want %q", s.GetName(), got, want)
		}
	}
	for _, i := range w.instances {
		i.Spec, i.Grants = spec, spec.GetGrants()
	}
	return append(History{next}, h...)
}

func TestPermissionReturnsWhenAllInstancesHaveItAgain(t *testing.T) {
	h, w := deployedProcess()
	old := w.instances[0]
	all := old.GetSpec().GetGrants()
	w.instances = append(w.instances, &pb.Instance{InstanceId: "other", Spec: old.GetSpec(), Status: running, Grants: all})
	NoteTaken(h[0], old)
	h = restartAll(t, h, w, "sql:read")
	for _, i := range w.instances {
		if len(h[0].GetTaken()) != 1 {
			t.Fatalf("taken: %q, although %s lacks the permission", h[0].GetTaken(), i.GetInstanceId())
		}
		i.Grants = all
		NoteGiven(h[0], i, all, w.records)
	}
	h = restartAll(t, h, w, "sql:read", "sql:write")

	h[0].State = pb.UpdateState_UPDATE_STATE_RUNNING
	if old.Grants = nil; !h.RestartRegrants(old) || h.RestartRegrants(w.instances[1]) {
		t.Error("want a report of only the instance that has lost permissions during the restart")
	}
}

func TestRestartWidensNoGrant(t *testing.T) {
	h, w := deployedProcess()
	w.instances = append(w.instances, &pb.Instance{InstanceId: "other", Spec: w.instances[0].GetSpec(), Status: running})
	for _, i := range w.instances {
		i.Grants = []*pb.Grant{{CapabilityId: "http", Permissions: []string{"http:domain:" + i.GetInstanceId(), "http:request"}}}
	}
	restartAll(t, h, w)
}
