package view

import (
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/fact/vitals"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestCurrentCPUUsageIsThatOfTheLastSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u, i := newUsages(), &pb.Instance{
			InstanceId: "i", NodeId: "n1", Generation: 1, Status: pb.InstanceStatus_INSTANCE_STATUS_RUNNING,
		}
		cpu := time.Duration(0)
		tell := func(used time.Duration) {
			cpu += used
			u.Hear([]*pb.InstanceUsage{told("i", 1, cpu, 64)}, time.Now())
		}
		cores := func() float64 { return u.Join(i).GetUsage().GetCpuUsedCores() }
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
	u.Hear([]*pb.InstanceUsage{told("i", 1, 10*time.Second, 64)}, now)
	moved := &pb.Instance{InstanceId: "i", NodeId: "n2", Generation: 2, Status: pb.InstanceStatus_INSTANCE_STATUS_RUNNING}
	if got := u.Join(moved).GetUsage(); got.GetFuel() != uint64(10*time.Second) || got.GetMemoryBytes() != 0 ||
		got.GetMemoryPeakBytes() != 64 {
		t.Errorf("before the new node has reported: %v", got)
	}
	u.Hear([]*pb.InstanceUsage{told("i", 2, 11*time.Second, 32)}, now)
	u.Hear([]*pb.InstanceUsage{told("i", 1, 12*time.Second, 64)}, now) // a late report of the old node
	if got := u.Join(moved).GetUsage(); got.GetFuel() != uint64(11*time.Second) || got.GetMemoryBytes() != 32 {
		t.Errorf("after it: %v", got)
	}
}

// A start holds the ledger's lock, and then reads the usage. Forgetting took the two locks in the
// other order, which could block the leader for good.
func TestUsageCanBeReadWhileForgettingWaitsForTheLedger(t *testing.T) {
	u := newUsages()
	u.Hear([]*pb.InstanceUsage{told("i", 1, time.Second, 1)}, time.Now())
	u.Keep(func(string) bool {
		if !u.mu.TryLock() {
			t.Fatal("the usage is locked while the ledger is asked")
		}
		u.mu.Unlock()
		return true
	})
}

func told(id string, generation uint64, cpu time.Duration, memory uint64) *pb.InstanceUsage {
	return &pb.InstanceUsage{InstanceId: id, Generation: generation, Usage: &pb.Usage{
		CpuTime: durationpb.New(cpu), Fuel: uint64(cpu), MemoryBytes: memory, MemoryPeakBytes: memory,
	}}
}
