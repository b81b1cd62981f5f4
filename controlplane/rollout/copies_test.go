package rollout

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// reach carries out a release, and describes its steps. A start is the number of its copy, a plus
// if it runs beside others, and how many instances it replaces. A stop has a minus.
func (c *cluster) reach(t *testing.T, version, volume string, count int) string {
	t.Helper()
	spec := fact.WithDefaults(&pb.InstanceSpec{
		Name: "a.web", Process: true, ModuleHash: version, Volume: volume, Http: []*pb.HTTPRoute{{Path: "/"}},
	})
	goal := Goal{ID: Derive(updateID, fmt.Sprint(c.clock)), Name: "a.web", Spec: spec, Count: count}
	var steps []string
	for range 20 {
		s := Reach(goal, c.records)
		var words []string
		for _, start := range s.Starts {
			c.start(start, pb.InstanceStatus_INSTANCE_STATUS_STARTING)
			words = append(words, fmt.Sprint(start.Spec.GetCopy(), map[bool]string{true: "+"}[start.Spec.GetSharesDisk()],
				strings.Repeat("r", len(start.Spec.GetReplaces()))))
		}
		if again := Reach(goal, c.records); len(again.Starts) > 0 || again.Unready() != s.Unready() {
			t.Fatalf("while %v start, the next step is %+v", words, again)
		}
		for _, i := range c.records[len(c.records)-len(s.Starts):] {
			i.Status = pb.InstanceStatus_INSTANCE_STATUS_RUNNING
		}
		if early := Reach(goal, c.records); volume != "" && len(early.Starts) > 0 && strings.Contains(fmt.Sprint(words), "r") {
			t.Fatalf("before %v have replaced the old copies, the next step is %+v", words, early)
		}
		c.finish()
		if s.Unready() == 0 {
			for _, i := range s.Surplus {
				c.stop(i)
				words = append(words, fmt.Sprint("-", i.GetSpec().GetCopy()))
			}
		}
		if words == nil {
			break
		}
		steps = append(steps, strings.Join(words, " "))
	}
	return strings.Join(steps, ", ")
}

func TestFirstCopyStartsAloneAndReplacementsGoOneAtATime(t *testing.T) {
	c := &cluster{}
	for _, r := range []struct {
		version, volume string
		count           int
		want            string
	}{
		{"1", "/", 3, "0, 1+ 2+"},
		{"2", "/", 3, "0+r, 1+r, 2+r"},
		{"2", "/", 2, "-2"},
		{"3", "/", 4, "0+r, 1+r, 2+ 3+"},
		{"4", "/", 2, "0+r, 1+r, -2 -3"},
		{"5", "/data", 2, "0rr, 1+"},
		{"6", "/data", 1, "0rr"},
		{"6", "/data", 2, "1+"},
		{"7", "", 1, "0rr"},
		{"8", "/", 1, "0r"},
		{"9", "/", 2, "0r, 1+"},
	} {
		if got := c.reach(t, r.version, r.volume, r.count); got != r.want {
			t.Fatalf("%+v: got %q", r, got)
		}
		for _, i := range slices.DeleteFunc(slices.Clone(c.records), func(i *pb.Instance) bool { return !fact.Live(i.GetStatus()) }) {
			if i.GetSpec().GetModuleHash() != r.version {
				t.Fatalf("%+v leaves %v", r, i)
			}
		}
	}
	for _, i := range c.records {
		i.NodeId = ""
	}
	if got := c.reach(t, "10", "/", 2); got != "0rr, 1+" {
		t.Errorf("copies without a node are replaced with %q", got)
	}
}

// In the simulation 5042, two copies kept the number 0.
func TestCopiesEndUpWithTheNumbersBelowTheirCount(t *testing.T) {
	for number, want := range map[uint32]string{0: "1+r", 2: "1+r", 1: ""} {
		c := &cluster{}
		c.reach(t, "1", "/", 2)
		c.records[1].Spec.Copy = number
		if got := c.reach(t, "1", "/", 2); got != want {
			t.Errorf("beside 0, the number %d leads to %q", number, got)
		}
	}
}

func TestEndOfACopyWithATakenNumberDoesNotCountForItsRelease(t *testing.T) {
	for _, exitCode := range []*int32{nil, new(int32(0))} {
		c := &cluster{}
		c.reach(t, "1", "/", 3)
		duplicate := c.records[2]
		duplicate.Spec.Copy, duplicate.ExitCode = 0, exitCode
		c.stop(duplicate)
		duplicate.Spec.RestartPolicy.PolicyType = pb.PolicyType_POLICY_TYPE_ON_FAILURE
		first := c.records[0]
		s := Reach(Goal{ID: first.GetSpec().GetUpdateId(), Name: "a.web", Spec: Current(first), Count: 3}, c.records)
		if s.Failed != nil || len(s.Starts) != 1 {
			t.Errorf("with the exit code %v, the next step is %+v", exitCode, s)
		}
	}
}
