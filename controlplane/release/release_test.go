package release

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	starting = pb.InstanceStatus_INSTANCE_STATUS_STARTING
	running  = pb.InstanceStatus_INSTANCE_STATUS_RUNNING
	stopped  = pb.InstanceStatus_INSTANCE_STATUS_STOPPED
	crashed  = pb.InstanceStatus_INSTANCE_STATUS_CRASHED
)

// world is a cluster in which orders get lost, instances start in any order, and leaders change.
type world struct {
	*rapid.T

	history   History
	instances []*pb.Instance
	now       time.Time
	lucky     bool // everything happens at once, so that the release ends
}

func (w *world) records(name string) []*pb.Instance {
	return slices.DeleteFunc(slices.Clone(w.instances), func(i *pb.Instance) bool { return i.GetSpec().GetName() != name })
}

func (w *world) happens() bool { return w.lucky || rapid.Bool().Draw(w.T, "happens") }

// facts counts the live instances by their settings.
func (w *world) facts() map[string]int {
	facts := map[string]int{}
	for _, i := range w.instances {
		if fact.Live(i.GetStatus()) {
			facts[fmt.Sprint(i.GetStatus(), rollout.Current(i))]++
		}
	}
	return facts
}

// deploy carries out a release. Unless failAt is negative, it fails after this many rounds, or at
// its end. deploy reports whether the release was needed.
func (w *world) deploy(components []*pb.Component, failAt int) bool {
	r := &pb.Release{App: "a", ReleaseId: rollout.Derive(uuid.Nil.String(), fmt.Sprint(len(w.history))), Components: components}
	if !w.history.Plan(r, w.records) {
		return false
	}
	w.reach(r, failAt)
	if r.State = pb.UpdateState_UPDATE_STATE_SUCCEEDED; failAt >= 0 {
		r.State = pb.UpdateState_UPDATE_STATE_UNDOING
		w.reach(r, -1)
		r.State = pb.UpdateState_UPDATE_STATE_FAILED
	}
	w.history = append(History{r}, w.history...)
	return true
}

func (w *world) reach(r *pb.Release, rounds int) {
	progress := &rollout.Progress{Trial: time.Second}
	for round := 0; round != rounds; round++ {
		w.now, w.lucky = w.now.Add(time.Second), round > 10
		if !w.happens() {
			progress = &rollout.Progress{Trial: time.Second}
		}
		var parts []*rollout.Part
		for _, g := range Goals(r) {
			step := rollout.Reach(g, w.records(g.Name))
			if step.Failed != nil || round > 30 {
				w.Fatalf("round %d: %+v", round, step)
			}
			parts = append(parts, &rollout.Part{Goal: g, Step: step})
		}
		orders, done := progress.Next(parts, w.now)
		if done {
			return
		}
		w.advance()
		for _, o := range orders {
			w.obey(o)
		}
	}
}

func (w *world) obey(o rollout.Orders) {
	for _, i := range o.Stops {
		if w.happens() {
			i.Status = stopped
		}
	}
	for _, s := range o.Starts {
		for _, i := range w.records(s.Spec.GetName()) {
			exclusive := fact.StopsOnPartition(s.Spec) || fact.StopsOnPartition(i.GetSpec())
			if fact.HasSchedule(s.Spec) && fact.HasSchedule(i.GetSpec()) { // the new one gets no claim until the old one has ended
				exclusive = false
			}
			both := exclusive && fact.Live(i.GetStatus()) && !rollout.Runs(i, rollout.Current(&pb.Instance{Spec: s.Spec}))
			if both || i.GetInstanceId() == s.ID {
				w.Fatalf("%v starts next to %v", s, i)
			}
		}
		if w.happens() {
			w.instances = append(w.instances, &pb.Instance{
				InstanceId: s.ID, Spec: s.Spec, Status: starting, Revision: 1, NodeId: s.ID[:1], CreatedAt: timestamppb.New(w.now),
			})
		}
	}
}

// advance lets instances run, and stops those that they replace.
func (w *world) advance() {
	for _, i := range w.instances {
		if i.GetStatus() == starting && w.happens() {
			i.Status = running
		}
		for _, old := range w.instances {
			if i.GetStatus() == running && slices.Contains(i.GetSpec().GetReplaces(), old.GetInstanceId()) && w.happens() {
				old.Status = stopped
			}
		}
	}
}

func anyApp(t *rapid.T) (all []*pb.Component) {
	routes := rapid.Permutation([]string{"/1", "/2", "/3"}).Draw(t, "routes")
	for n, name := range []string{"x", "y", "z"} {
		spec := &pb.InstanceSpec{Name: "a." + name, ModuleHash: rapid.SampledFrom([]string{"1", "2"}).Draw(t, "module")}
		count := rapid.Uint32Range(0, 3).Draw(t, "count")
		switch rapid.SampledFrom([]string{"http", "command", "job", "exclusive", "none"}).Draw(t, "kind") {
		case "none":
			continue
		case "http":
			spec.Http = []*pb.HTTPRoute{{Path: routes[n]}}
		case "job":
			spec.Schedule, count = "@daily", 1
		case "exclusive":
			spec.OnPartition = pb.OnPartition_ON_PARTITION_STOP
		}
		all = append(all, &pb.Component{Name: name, Spec: fact.WithDefaults(spec), Count: count})
	}
	return all
}

func TestResultDependsOnlyOnTheLastSuccessfulRelease(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		both, alone, second := &world{T: t}, &world{T: t}, anyApp(t)
		both.deploy(anyApp(t), -1)
		before := both.facts()
		if both.deploy(anyApp(t), rapid.IntRange(0, 12).Draw(t, "failAt")); !maps.Equal(both.facts(), before) {
			t.Fatalf("after a failed release: %v\nbefore: %v", both.facts(), before)
		}
		both.deploy(second, -1)
		if alone.deploy(second, -1); !maps.Equal(both.facts(), alone.facts()) {
			t.Fatalf("after another app: %v\nalone: %v", both.facts(), alone.facts())
		}
		if both.deploy(second, -1) {
			t.Fatal("the same app needs another release")
		}
	})
}

func TestWhichEndedCommandsRunAgain(t *testing.T) {
	const never, onFailure = pb.PolicyType_POLICY_TYPE_NEVER, pb.PolicyType_POLICY_TYPE_ON_FAILURE
	for _, c := range []struct {
		policy  pb.PolicyType
		records []*pb.Instance
		again   bool
	}{
		{never, nil, false},
		{never, []*pb.Instance{{Status: crashed}}, true},
		{never, []*pb.Instance{{Status: crashed}, {Status: stopped, ExitCode: new(int32), CreatedAt: timestamppb.Now()}}, false},
		{onFailure, []*pb.Instance{{Status: stopped, ExitCode: new(int32)}}, false},
		{onFailure, []*pb.Instance{{Status: stopped}}, true},
		{onFailure, nil, true},
	} {
		task := &pb.Component{Count: 1, Spec: &pb.InstanceSpec{RestartPolicy: &pb.RestartPolicy{PolicyType: c.policy}}}
		for _, i := range c.records {
			i.Spec = task.GetSpec()
		}
		if change := compare(task, task, c.records); (change != nil) != c.again {
			t.Errorf("%v: the change is %v", c, change)
		}
	}
}

func TestFailedReleasesDontDisplaceTheCurrentOne(t *testing.T) {
	var h History
	for n := uint32(30); n > 0; n-- {
		r := &pb.Release{Number: n, Components: []*pb.Component{{Spec: &pb.InstanceSpec{ModuleHash: fmt.Sprint(n)}}}}
		if r.State = pb.UpdateState_UPDATE_STATE_FAILED; n <= 7 {
			r.State = pb.UpdateState_UPDATE_STATE_SUCCEEDED
		}
		h = append(h, r)
	}
	if got := slices.Sorted(maps.Keys(h.Stored())); !slices.Equal(got, []string{"3", "4", "5", "6", "7"}) {
		t.Errorf("modules are kept for the releases %v", got)
	}
	if expired := h.Expired(); len(expired) != 9 || slices.Contains(expired, h.Current()) {
		t.Errorf("expired: %v", expired)
	}
	if r, err := h.Target(0); r.GetNumber() != 6 {
		t.Errorf("a rollback returns to %v, %v", r, err)
	}
}
