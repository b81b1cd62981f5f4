package agent

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// user returns an instance whose record has some usage.
func user(t *testing.T, id string, fuel uint64, used *pb.Usage) *instance {
	t.Helper()
	return newInstance(t.Context(), &pb.Instance{InstanceId: id, Generation: 3, Usage: used,
		Spec: &pb.InstanceSpec{Fuel: fuel}}, &order{}, nil)
}

// uses sets the total usage of the instance.
func (i *instance) uses(cpu time.Duration, fuel, memory uint64) {
	i.spent.mu.Lock()
	defer i.spent.mu.Unlock()
	i.spent.ended = &pb.Usage{CpuTime: durationpb.New(cpu), Fuel: fuel, MemoryBytes: memory}
}

func TestOnlyRelevantChangesOfUsageAreReported(t *testing.T) {
	i := user(t, "i", 0, &pb.Usage{CpuTime: durationpb.New(time.Second), Fuel: 5, MemoryBytes: 64})
	budgeted := user(t, "budgeted", 1000, nil)
	live := []*instance{i, budgeted}
	sent := sentUsages{}
	step := func(what string, want ...string) {
		t.Helper()
		var got []string
		for _, n := range sent.news(live) {
			got = append(got, fmt.Sprintf("%s/%d:%d", n.GetInstanceId(), n.GetGeneration(), n.GetUsage().GetFuel()))
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: reported %v, want %v", what, got, want)
		}
	}
	step("what its record says")
	i.uses(time.Second+time.Millisecond, 6, 64)
	step("too little to see")
	i.uses(time.Second+leastUse, 7, 64)
	step("what one can see", "i/3:7")
	step("the same again")
	i.uses(time.Second+leastUse, 8, 128)
	step("memory", "i/3:8")
	budgeted.uses(0, 1, 0)
	step("any fuel of a budget", "budgeted/3:1")
	i.uses(time.Hour, 9, 128)
	close(i.done)
	live = live[1:]
	step("one that has ended")
	if len(sent) != 1 {
		t.Errorf("of %d live instances, %d are remembered", len(live), len(sent))
	}
	again := sentUsages{}
	if n := len(again.news(live)); n != 1 {
		t.Errorf("another stream reports %d instances", n)
	}
}

func TestLongHeartbeatsAreSplit(t *testing.T) {
	s := &session{nodeID: "n", bootID: "b", most: maxReportRecords, sent: 9}
	msgs := s.heartbeat(&pb.NodeLoad{Instances: 1}, make([]*pb.InstanceUsage, 2*maxReportRecords+1))
	if len(msgs) != 3 || len(msgs[2].GetUsages()) != 1 || msgs[0].GetLoad() == nil || msgs[1].GetLoad() != nil {
		t.Fatalf("%d messages", len(msgs))
	}
	for _, m := range msgs {
		if m.GetAfterSeq() != 9 || m.GetSeq() != 9 || m.GetBootId() != "b" {
			t.Errorf("a message is of %d to %d of %q", m.GetAfterSeq(), m.GetSeq(), m.GetBootId())
		}
	}
	if msgs := s.heartbeat(nil, nil); len(msgs) != 1 {
		t.Errorf("%d messages of nothing", len(msgs))
	}
}
