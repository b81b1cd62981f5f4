package ledger

import (
	"testing"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestProcessAndItsCommandsTakeTurnsWithTheVolume(t *testing.T) {
	record := func(id string, revision uint64, status pb.InstanceStatus) *pb.Instance {
		i := instance(id, "node of "+id, 1, revision, status)
		i.Spec = &pb.InstanceSpec{Name: "a." + id, Process: true, Volume: "/", OnPartition: pb.OnPartition_ON_PARTITION_STOP}
		if id != "web" {
			i.Spec.ActsFor, i.Spec.Exec, i.Spec.ReleaseStep = "a.web", id == "exec", id == "step"
			i.Spec.RestartPolicy = &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_NEVER}
		}
		return i
	}
	g := New("me")
	term, web, exec := g.Lead(), record("web", 1, running), record("exec", 1, running)
	var held, lost string
	var step *pb.Step
	asks := func(id string, want bool, why string) {
		t.Helper()
		cleared, _ := term.Judge(Waits{
			NodeID: "node of " + id, Generations: map[string]uint64{id: 1},
			Ended: func(node string, _ uint64) bool { return node == lost }, Hold: func(i *pb.Instance) { held = i.GetInstanceId() },
			Outdating: func(*pb.Instance) *pb.Step { return step },
		}, now)
		if len(cleared) > 0 != want {
			t.Fatalf("%s: cleared %v, but %s", id, cleared, why)
		}
	}
	if _, _, err := term.Start(Start{IDs: []string{"exec"}, Spec: exec.GetSpec(), Choose: onNode("node of exec")}, now); err != nil {
		t.Fatal(err)
	}
	g.Heard(web, exec)
	asks("web", true, "the command is not ready")
	if asks("exec", false, "the process runs"); held != "web" {
		t.Fatalf("held %q", held)
	}
	term.Held(web, now.Add(time.Second))
	asks("web", false, "the command is ready")
	asks("exec", true, "the process rests")
	g.Heard(record("step", 1, startingStatus))
	asks("step", false, "another command runs")

	term = g.Lead()
	asks("web", false, "an earlier leader has cleared a command")
	asks("step", false, "an earlier leader has cleared another command")
	g.Heard(record("exec", 2, stopped))
	asks("step", true, "the other command has ended")
	asks("web", false, "the step runs")
	lost = "node of step"
	asks("web", true, "the step is lost")

	lost, step = "", &pb.Step{InstanceId: "step"}
	g.Heard(record("step", 2, stopped))
	asks("web", false, "the step has just converted the files")
	term, step = g.Lead(), &pb.Step{InstanceId: "forgotten", Succeeded: true}
	asks("web", false, "the step has run under an earlier leader")
	step = nil
	asks("web", true, "the release has failed")
	step = &pb.Step{InstanceId: "next"}
	asks("web", true, "the step of the next release has not run")
}
