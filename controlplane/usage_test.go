package controlplane

import (
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/fact/vitals"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func told(id string, generation uint64, cpu time.Duration, memory uint64) *pb.InstanceUsage {
	return &pb.InstanceUsage{InstanceId: id, Generation: generation, Usage: &pb.Usage{
		CpuTime: durationpb.New(cpu), Fuel: uint64(cpu), MemoryBytes: memory, MemoryPeakBytes: memory,
	}}
}

func TestUsageDoesNotChangeRecords(t *testing.T) {
	s, _, _ := leads(t)
	s.ledger.NodeListed("n1", ledger.Position{BootID: "boot", Seq: 7}, []*pb.Instance{instance("i", "n1", 1, 1, running)})
	before := s.ledger.Get("i")
	_, changed := s.ledger.Waiting()
	copied := proto.CloneOf(before)
	s.usages.hear([]*pb.InstanceUsage{told("i", 1, time.Second, 64)}, time.Now())
	page, _ := s.list(&source{Source: Source{ledger: s.ledger}}, &pb.ListInstancesRequest{}, "")
	if page[0].GetUsage().GetFuel() != uint64(time.Second) || page[0].GetRevision() != 1 {
		t.Errorf("listed is %v", page[0])
	}
	if s.ledger.Get("i") != before || !proto.Equal(before, copied) || s.ledger.Position("n1").Seq != 7 {
		t.Errorf("a usage report changed the records: %v", s.ledger.Get("i"))
	}
	if at, all := s.ledger.CopyOf("n1"); at.Seq != 7 || all[0] != before {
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
		s.ledger.Heard(instance(id, "n1", 1, 1, running))
		s.usages.hear([]*pb.InstanceUsage{told(id, 1,
			[]time.Duration{5 * time.Second, 9 * time.Second, time.Second}[n], []uint64{64, 1, 128}[n])}, time.Now())
	}
	for sort, want := range map[pb.InstanceSort]string{pb.InstanceSort_INSTANCE_SORT_CPU: "b",
		pb.InstanceSort_INSTANCE_SORT_MEMORY: "c"} {
		page, total := s.list(&source{Source: Source{ledger: s.ledger}}, &pb.ListInstancesRequest{Sort: sort, Descending: true, Limit: 1}, "")
		if total != 3 || len(page) != 1 || page[0].GetInstanceId() != want {
			t.Errorf("first by %s: %v", sort, page)
		}
	}
}

func TestCurrentCPUUsageIsThatOfTheLastSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u, i := newUsages(), instance("i", "n1", 1, 1, running)
		cpu := time.Duration(0)
		tell := func(used time.Duration) {
			cpu += used
			u.hear([]*pb.InstanceUsage{told("i", 1, cpu, 64)}, time.Now())
		}
		cores := func() float64 { return u.join(i).GetUsage().GetCpuUsedCores() }
		tell(time.Hour)
		if c := cores(); c != 0 {
			t.Errorf("of one figure: %v", c)
		}
		time.Sleep(vitals.Period)
		tell(2 * time.Second)
		if c := cores(); c != 0.4 {
			t.Errorf("after 2 s of CPU time in 5 s: %v", c)
		}
		time.Sleep(time.Millisecond)
		tell(time.Millisecond) // a new stream reports immediately
		if c := cores(); c != 0.4 {
			t.Errorf("after one more millisecond: %v", c)
		}
		time.Sleep(time.Hour) // it was idle, so nothing was reported
		if c := cores(); c != 0 {
			t.Errorf("while idle: %v", c)
		}
		tell(time.Second)
		if c := cores(); c < 0.2 || c > 0.21 {
			t.Errorf("after one second of CPU time following an idle period: %v", c)
		}
		time.Sleep(vitals.Period)
		tell(time.Minute) // the report was late
		if c := cores(); c != 1 {
			t.Errorf("after a minute of CPU time in 5 s: %v", c)
		}
	})
}

func TestMovedInstanceKeepsItsUsage(t *testing.T) {
	u, now := newUsages(), time.Now()
	u.hear([]*pb.InstanceUsage{told("i", 1, 10*time.Second, 64)}, now)
	moved := instance("i", "n2", 2, 1, running)
	if got := u.join(moved).GetUsage(); got.GetFuel() != uint64(10*time.Second) || got.GetMemoryBytes() != 0 ||
		got.GetMemoryPeakBytes() != 64 {
		t.Errorf("before the new node has reported: %v", got)
	}
	u.hear([]*pb.InstanceUsage{told("i", 2, 11*time.Second, 32)}, now)
	u.hear([]*pb.InstanceUsage{told("i", 1, 12*time.Second, 64)}, now) // a late report of the old node
	if got := u.join(moved).GetUsage(); got.GetFuel() != uint64(11*time.Second) || got.GetMemoryBytes() != 32 {
		t.Errorf("after it: %v", got)
	}
}

func TestUsageIsForgottenWithTheRecord(t *testing.T) {
	s, _, _ := leads(t)
	s.ledger.NodeListed("n1", ledger.Position{BootID: "boot", Seq: 1},
		[]*pb.Instance{instance("i", "n1", 1, 1, running), instance("j", "n1", 1, 1, running)})
	s.usages.hear([]*pb.InstanceUsage{told("i", 1, time.Second, 1), told("j", 1, time.Second, 1),
		told("never-heard-of", 1, time.Second, 1)}, time.Now())
	s.ledger.NodeChanged("n1", 1, ledger.Position{BootID: "boot", Seq: 2}, nil, []string{"j"})
	s.forgetUsages(true)
	if _, still := s.usages.newest["i"]; !still || len(s.usages.newest) != 1 {
		t.Errorf("kept: %v", s.usages.newest)
	}
	if s.forgetUsages(false); len(s.usages.newest) != 0 {
		t.Errorf("a node that receives no reports keeps %v", s.usages.newest)
	}
}

// A start holds the ledger's lock, and then reads the usage. Forgetting took the two locks in the
// other order, which could block the leader for good.
func TestUsageCanBeReadWhileForgettingWaitsForTheLedger(t *testing.T) {
	u := newUsages()
	u.hear([]*pb.InstanceUsage{told("i", 1, time.Second, 1)}, time.Now())
	u.keep(func(string) bool {
		if !u.mu.TryLock() {
			t.Fatal("the usage is locked while the ledger is asked")
		}
		u.mu.Unlock()
		return true
	})
}

// A move passes these runs on to the next node.
func TestAnswerAboutAnotherGenerationDoesNotChangeTheRunsOfASchedule(t *testing.T) {
	r := servesShop(t)
	r.s.reporters.begin("n1")
	i := r.s.ledger.Get(r.runs(specOf("blog", hourly)))
	for generation, want := range map[uint64]string{1: "told", 2: ""} {
		r.others.answer(&pb.NodeAgentServiceQueryInstanceResponse{
			Instance: &pb.Instance{Generation: generation, ScheduledRuns: &pb.ScheduledRuns{LastTriggerId: "told"}},
		})
		if now, _ := r.s.usage.now(t.Context(), i); now.GetScheduledRuns().GetLastTriggerId() != want {
			t.Errorf("after an answer about generation %d, the runs are %v", generation, now.GetScheduledRuns())
		}
	}
}
