package rollout

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	updateID = "0198c0de-0000-7000-8000-000000000001"
	secondID = "0198c0de-0000-7000-8000-000000000002"
)

func toVersion(id, version string) *pb.Update {
	return &pb.Update{UpdateId: id, Name: "web", Spec: &pb.InstanceSpec{ModuleHash: version},
		Fields: &fieldmaskpb.FieldMask{Paths: []string{"module_hash"}}}
}

// cluster imitates what leaders and nodes do with the instances of a name.
type cluster struct {
	records []*pb.Instance
	clock   int64
}

func (c *cluster) start(s Start, status pb.InstanceStatus) {
	c.clock++
	c.records = append(c.records, &pb.Instance{InstanceId: s.ID, Spec: s.Spec, Grants: s.Spec.GetGrants(), Status: status,
		NodeId: fmt.Sprint(c.clock % 3), CreatedAt: &timestamppb.Timestamp{Seconds: c.clock}})
}

func (c *cluster) stop(i *pb.Instance) { i.Status = pb.InstanceStatus_INSTANCE_STATUS_STOPPED }

// finish stops what running instances have replaced.
func (c *cluster) finish() {
	for _, i := range c.records {
		if i.GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_RUNNING {
			continue
		}
		for _, old := range c.records {
			if slices.Contains(i.GetSpec().GetReplaces(), old.GetInstanceId()) && fact.Live(old.GetStatus()) {
				c.stop(old)
			}
		}
	}
}

func (c *cluster) versions() map[string]int {
	count := map[string]int{}
	newest, _ := Newest(c.records)
	for _, i := range newest {
		count[i.GetSpec().GetModuleHash()]++
	}
	return count
}

// An added instance got the old settings if the first replacement was still starting.
func TestAddedInstancesGetTheNewSettings(t *testing.T) {
	c := &cluster{}
	c.start(Start{ID: "old", Spec: &pb.InstanceSpec{Name: "web", ModuleHash: "v1"}}, pb.InstanceStatus_INSTANCE_STATUS_RUNNING)
	u := toVersion(updateID, "v2")
	u.Count = 2
	c.start(Next(u, c.records).Starts[0], pb.InstanceStatus_INSTANCE_STATUS_STARTING)
	if starts := Next(u, c.records).Starts; len(starts) != 1 || starts[0].Spec.GetModuleHash() != "v2" {
		t.Errorf("the update would start %v", starts)
	}
}

func TestUpdateWaitsForARunUntilItsTimeLimit(t *testing.T) {
	c := &cluster{}
	spec := &pb.InstanceSpec{Name: "web", ModuleHash: "v1", Schedule: "@daily", RunTimeout: durationpb.New(time.Hour)}
	c.start(Start{ID: "old", Spec: spec}, pb.InstanceStatus_INSTANCE_STATUS_RUNNING)
	for _, one := range []struct {
		result pb.RunResult
		waited time.Duration
		starts int
	}{
		{pb.RunResult_RUN_RESULT_RUNNING, time.Hour - 1, 0},
		{pb.RunResult_RUN_RESULT_RUNNING, time.Hour, 1},
		{pb.RunResult_RUN_RESULT_SUCCEEDED, 0, 1},
	} {
		c.records[0].ScheduledRuns = &pb.ScheduledRuns{LastResult: one.result}
		step := Next(toVersion(updateID, "v2"), c.records)
		step.AwaitRuns(one.waited)
		if len(step.Starts) != one.starts || len(step.Awaited) != 1-one.starts {
			t.Errorf("after %s of a run that is %s, the step is %+v", one.waited, one.result, step)
		}
	}
}

// Leaders come and go, and carry out any part of a plan. Some new instances fail. In the end, all
// instances run the same version, and there are as many as wanted.
func TestUpdatesEndWithOneVersion(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := &cluster{}
		many := rapid.IntRange(1, 6).Draw(t, "instances")
		for n := range many {
			first := Start{ID: fmt.Sprint("old", n), Spec: &pb.InstanceSpec{Name: "web", ModuleHash: "v1"}}
			c.start(first, pb.InstanceStatus_INSTANCE_STATUS_RUNNING)
		}
		u := toVersion(updateID, "v2")
		u.Count = uint32(rapid.IntRange(0, 6).Draw(t, "count"))
		fails := rapid.Bool().Draw(t, "fails")
		undoing, want, version := false, many, "v2"
		if u.GetCount() > 0 {
			want = int(u.GetCount())
		}
		for round := 0; ; round++ {
			if round > 100 {
				t.Fatalf("the update never ends: %v", c.records)
			}
			if rapid.Bool().Draw(t, "finish") {
				c.finish()
			}
			part := func(starts []Start) []Start {
				return starts[:rapid.IntRange(min(1, len(starts)), len(starts)).Draw(t, "part")]
			}
			if undoing {
				starts, stops := Undo(u, c.records)
				if len(starts)+len(stops) == 0 {
					break
				}
				for _, s := range part(starts) {
					c.start(s, pb.InstanceStatus_INSTANCE_STATUS_RUNNING)
				}
				for _, i := range stops {
					c.stop(i)
				}
				continue
			}
			plan := Next(u, c.records)
			if plan.Failed != nil {
				undoing, want, version = true, many, "v1"
				continue
			}
			if len(plan.Starts) == 0 {
				for _, i := range plan.Surplus {
					c.stop(i)
				}
				break
			}
			for _, s := range part(plan.Starts) {
				status := pb.InstanceStatus_INSTANCE_STATUS_RUNNING
				if fails && rapid.IntRange(0, 3).Draw(t, "crash") == 0 {
					status = pb.InstanceStatus_INSTANCE_STATUS_CRASHED
				}
				c.start(s, status)
			}
		}
		c.finish()
		if got := c.versions(); len(got) != 1 || got[version] != want {
			t.Fatalf("want %d instances of %s, got %v", want, version, got)
		}
		if again := Next(toVersion(secondID, version), c.records); len(again.Starts) > 0 {
			t.Fatalf("an update to the same version starts %v", again.Starts)
		}
	})
}

// A long response keeps the first version running while the second and the third one start.
func TestUpdateReplacesWhatTheLastOneHasNotYet(t *testing.T) {
	c := &cluster{}
	c.start(Start{ID: "first", Spec: &pb.InstanceSpec{Name: "web", ModuleHash: "v1"}}, pb.InstanceStatus_INSTANCE_STATUS_RUNNING)
	for n, id := range []string{updateID, secondID} {
		plan := Next(toVersion(id, fmt.Sprint("v", n+2)), c.records)
		if len(plan.Starts) != 1 || len(plan.Starts[0].Spec.GetReplaces()) != n+1 {
			t.Fatalf("update %d starts %v", n+1, plan.Starts)
		}
		c.start(plan.Starts[0], pb.InstanceStatus_INSTANCE_STATUS_RUNNING)
	}
	c.finish()
	if got := c.versions(); got["v3"] != 1 || len(got) != 1 {
		t.Errorf("got %v", got)
	}
	back := Next(&pb.Update{UpdateId: "0198c0de-0000-7000-8000-000000000003", Name: "web", Rollback: true}, c.records)
	if len(back.Starts) != 1 || back.Starts[0].Spec.GetModuleHash() != "v2" {
		t.Errorf("the rollback starts %v", back.Starts)
	}
}

// The node of the first version was lost before it could report that it had stopped it. Once, the
// next update replaced that one, too, and there was one instance more.
func TestUpdateIgnoresWhatWasReplacedBefore(t *testing.T) {
	c := &cluster{}
	c.start(Start{ID: "first", Spec: &pb.InstanceSpec{Name: "web", ModuleHash: "v1"}}, pb.InstanceStatus_INSTANCE_STATUS_RUNNING)
	for n, id := range []string{updateID, secondID} {
		c.start(Next(toVersion(id, fmt.Sprint("v", n+2)), c.records).Starts[0], pb.InstanceStatus_INSTANCE_STATUS_RUNNING)
		c.finish()
	}
	c.records[0].Status = pb.InstanceStatus_INSTANCE_STATUS_RUNNING
	if plan := Next(toVersion("0198c0de-0000-7000-8000-000000000003", "v4"), c.records); len(plan.Starts) != 1 {
		t.Errorf("an update of one instance starts %v", plan.Starts)
	}
}
