package controlplane

import (
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func told(id string, generation uint64, cpu time.Duration, memory uint64) *pb.InstanceUsage {
	return &pb.InstanceUsage{InstanceId: id, Generation: generation, Usage: &pb.Usage{
		CpuTime: durationpb.New(cpu), Fuel: uint64(cpu), MemoryBytes: memory, MemoryPeakBytes: memory,
	}}
}

func TestUsageDoesNotChangeRecords(t *testing.T) {
	s, _, _ := leads(t)
	s.Ledger.NodeListed("n1", ledger.Position{BootID: "boot", Seq: 7}, []*pb.Instance{rig.Instance("i", "n1", 1, 1, rig.Running)})
	before := s.Ledger.Get("i")
	_, changed := s.Ledger.Waiting()
	copied := proto.CloneOf(before)
	s.Usages.Hear([]*pb.InstanceUsage{told("i", 1, time.Second, 64)}, time.Now())
	page, _ := s.list(&source{Source: view.Source{Ledger: s.Ledger}}, &pb.ListInstancesRequest{}, "")
	if page[0].GetUsage().GetFuel() != uint64(time.Second) || page[0].GetRevision() != 1 {
		t.Errorf("listed is %v", page[0])
	}
	if s.Ledger.Get("i") != before || !proto.Equal(before, copied) || s.Ledger.Position("n1").Seq != 7 {
		t.Errorf("a usage report changed the records: %v", s.Ledger.Get("i"))
	}
	if at, all := s.Ledger.CopyOf("n1"); at.Seq != 7 || all[0] != before {
		t.Errorf("a usage report changed the copies for other voters: %v", all)
	}
	select {
	case <-changed:
		t.Error("somebody was woken")
	default:
	}
}

func TestSortByUsageIncludesTheLatestReports(t *testing.T) {
	s, _, _ := leads(t)
	for n, id := range []string{"a", "b", "c"} {
		s.Ledger.Heard(rig.Instance(id, "n1", 1, 1, rig.Running))
		s.Usages.Hear([]*pb.InstanceUsage{told(id, 1,
			[]time.Duration{5 * time.Second, 9 * time.Second, time.Second}[n], []uint64{64, 1, 128}[n])}, time.Now())
	}
	for sort, want := range map[pb.InstanceSort]string{pb.InstanceSort_INSTANCE_SORT_CPU: "b",
		pb.InstanceSort_INSTANCE_SORT_MEMORY: "c"} {
		page, total := s.list(&source{Source: view.Source{Ledger: s.Ledger}},
			&pb.ListInstancesRequest{Sort: sort, Descending: true, Limit: 1}, "")
		if total != 3 || len(page) != 1 || page[0].GetInstanceId() != want {
			t.Errorf("first by %s: %v", sort, page)
		}
	}
}

func TestUsageIsForgottenWithTheRecord(t *testing.T) {
	s, _, _ := leads(t)
	s.Ledger.NodeListed("n1", ledger.Position{BootID: "boot", Seq: 1},
		[]*pb.Instance{rig.Instance("i", "n1", 1, 1, rig.Running), rig.Instance("j", "n1", 1, 1, rig.Running)})
	s.Usages.Hear([]*pb.InstanceUsage{told("i", 1, time.Second, 1), told("j", 1, time.Second, 1),
		told("never-heard-of", 1, time.Second, 1)}, time.Now())
	s.Ledger.NodeChanged("n1", 1, ledger.Position{BootID: "boot", Seq: 2}, nil, []string{"j"})
	kept := func() (ids []string) {
		for _, id := range []string{"i", "j", "never-heard-of"} {
			if s.Usages.Join(&pb.Instance{InstanceId: id}).GetUsage().GetFuel() > 0 {
				ids = append(ids, id)
			}
		}
		return ids
	}
	s.forgetUsages(true)
	if ids := kept(); !slices.Equal(ids, []string{"i"}) {
		t.Errorf("kept: %v", ids)
	}
	s.forgetUsages(false)
	if ids := kept(); len(ids) != 0 {
		t.Errorf("a node that receives no reports keeps %v", ids)
	}
}

// A move passes these runs on to the next node.
func TestAnswerAboutAnotherGenerationDoesNotChangeTheRunsOfASchedule(t *testing.T) {
	r := servesShop(t)
	r.s.Reporters.Begin("n1")
	i := r.s.Ledger.Get(r.Runs(rig.SpecOf("blog", rig.Hourly)))
	for generation, want := range map[uint64]string{1: "told", 2: ""} {
		r.Others.Answer(&pb.NodeAgentServiceQueryInstanceResponse{
			Instance: &pb.Instance{Generation: generation, ScheduledRuns: &pb.ScheduledRuns{LastTriggerId: "told"}},
		})
		if now, _ := r.s.Usage.Now(t.Context(), i); now.GetScheduledRuns().GetLastTriggerId() != want {
			t.Errorf("after an answer about generation %d, the runs are %v", generation, now.GetScheduledRuns())
		}
	}
}
