package release

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Steps returns the steps of a release whose components still have the order of the app file. A
// rollback has none.
func Steps(r *pb.Release) (all []*pb.Step) {
	for _, c := range r.GetComponents() {
		if c.GetSpec().GetReleaseStep() && c.GetCount() > 0 && r.GetRollbackTo() == 0 {
			all = append(all, stepOf(r, c))
		}
	}
	return all
}

// AddSetUps gives a restart or a resume the steps with unless-exists for the volumes of the
// processes that it starts. A restore or a deletion may have taken their files away.
func (h History) AddSetUps(next *pb.Release) {
	for _, c := range next.GetComponents() {
		if c.GetSpec().GetUnlessExists() == "" || c.GetCount() == 0 {
			continue
		}
		owner, _ := fact.VolumeOwner(c.GetSpec(), next.GetComponents()) // checked when it was deployed
		if slices.ContainsFunc(Goals(next), func(g rollout.Goal) bool { return g.Name == owner.GetName() && g.Count > 0 }) {
			next.Steps = append(next.Steps, stepOf(next, c))
		}
	}
	// Only the steps of a release have the order of its app file.
	deployed := h.first(func(r *pb.Release) bool { return len(r.GetSteps()) > 0 && r.GetCause() == 0 && alike(r, next) })
	if deployed == nil {
		deployed = h.first(func(r *pb.Release) bool { return len(r.GetSteps()) > 0 && succeeded(r) })
	}
	place := func(s *pb.Step) int {
		return slices.IndexFunc(deployed.GetSteps(), func(other *pb.Step) bool { return other.GetComponent() == s.GetComponent() })
	}
	slices.SortStableFunc(next.Steps, func(a, b *pb.Step) int { return place(a) - place(b) })
}

func stepOf(r *pb.Release, c *pb.Component) *pb.Step {
	return &pb.Step{Component: c.GetName(), InstanceId: rollout.Derive(r.GetReleaseId(), "step "+c.GetName())}
}

// StepStart returns the instance of a step.
func StepStart(r *pb.Release, step *pb.Step, records Records) rollout.Start {
	spec := proto.CloneOf(componentOf(r, step.GetComponent()).GetSpec())
	spec.UpdateId = r.GetReleaseId()
	if fact.PausesProcess(spec) {
		actFor(spec, r, records)
	}
	at := slices.IndexFunc(r.GetSteps(), func(s *pb.Step) bool { return s.GetComponent() == step.GetComponent() })
	earlier := r.GetSteps()[:max(0, at)]
	if spec.GetRunTimeout().AsDuration() == 0 && slices.ContainsFunc(earlier, func(s *pb.Step) bool {
		return fact.PausesProcess(componentOf(r, s.GetComponent()).GetSpec())
	}) { // the old process may still be paused
		spec.RunTimeout = durationpb.New(fact.ExecTimeout)
	}
	return rollout.Start{ID: step.GetInstanceId(), Spec: spec}
}

// Outdating returns the first step of a running release that has the volume of an older process
// or cron job.
// After that step, the process must not write. It returns nil once a process that the release keeps
// has no such step left, because other components may need that process in order to start.
func Outdating(r *pb.Release, process *pb.Instance) (first *pb.Step) {
	if r.GetState() != pb.UpdateState_UPDATE_STATE_RUNNING || process.GetSpec().GetUpdateId() == r.GetReleaseId() {
		return nil
	}
	name, own := fact.DataName(process.GetSpec()), process.GetSpec().GetName()
	waits := slices.ContainsFunc(Goals(r), func(g rollout.Goal) bool { return g.Name == name || g.Name == own })
	for _, step := range r.GetSteps() {
		spec := componentOf(r, step.GetComponent()).GetSpec()
		if !fact.PausesProcess(spec) {
			continue
		}
		if owner, _ := fact.VolumeOwner(spec, r.GetComponents()); owner.GetName() == name { // checked when the release began
			first, waits = cmp.Or(first, step), waits || !step.GetSucceeded()
		}
	}
	if !waits {
		return nil
	}
	return first
}

// UnknownOutcome begins the failure of a step or task of which nobody knows how far it came.
const UnknownOutcome = "its outcome is unknown"

// WhyFailed returns why a step or a task that has ended has failed, or "" if it has completed.
func WhyFailed(i *pb.Instance) string {
	switch why := i.GetLastError(); {
	case rollout.Completed(i):
		return ""
	case i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_LOST:
		return UnknownOutcome + ", because node " + i.GetNodeName() + " was lost"
	case strings.HasPrefix(why, fact.NodeDown), i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_STOPPED && why != "":
		return UnknownOutcome + ", because node " + i.GetNodeName() + " went down"
	default:
		return cmp.Or(why, "it was stopped")
	}
}

// Tasks returns the commands that a release has started to run once, and that have not completed.
// They follow the failed step of a resume.
func Tasks(r *pb.Release, records Records) (all []*pb.Task) {
	all = r.GetTasks()
	for _, c := range r.GetComponents() {
		if !fact.RunsOnce(c.GetSpec()) || c.GetSpec().GetReleaseStep() {
			continue
		}
		for _, i := range records(c.GetSpec().GetName()) {
			if i.GetSpec().GetUpdateId() == r.GetReleaseId() && !rollout.Completed(i) {
				all = append(all, &pb.Task{Component: c.GetName(), InstanceId: i.GetInstanceId()})
			}
		}
	}
	return all
}

// SettleTasks records what has become of the tasks of a release. It returns those that have just
// failed, and reports whether anything has changed. A task that somebody has stopped hasn't failed.
func SettleTasks(r *pb.Release, find func(id string) *pb.Instance) (failed []*pb.Task, changed bool) {
	var left []*pb.Task
	for _, task := range r.GetTasks() {
		switch i := find(task.GetInstanceId()); {
		case task.GetError() != "" || fact.Live(i.GetStatus()):
			left = append(left, task)
		case i == nil || i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_STOPPED && i.GetLastError() == "":
			changed = true
		default:
			task.Error = strings.ToValidUTF8(WhyFailed(i), "\uFFFD")
			left, failed, changed = append(left, task), append(failed, task), true
		}
	}
	r.Tasks = left
	return failed, changed
}
