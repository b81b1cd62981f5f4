package ledger

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// sharing is a leader with the instances that use the disk of a.web.
type sharing struct {
	*testing.T

	term *Term
	lost string // a node
}

func newSharing(t *testing.T, all ...*pb.Instance) *sharing {
	t.Helper()
	g := New("me")
	s := &sharing{T: t, term: g.Lead()}
	g.Heard(all...)
	return s
}

func copyOn(id, node string, status pb.InstanceStatus, shares bool, replaces ...string) *pb.Instance {
	i := instance(id, node, 1, 1, status)
	i.Spec = &pb.InstanceSpec{
		Name: "a.web", Process: true, Volume: "/", OnPartition: pb.OnPartition_ON_PARTITION_STOP, SharesDisk: shares,
		Replaces: replaces,
	}
	return i
}

func jobOn(id, node string, last pb.RunResult) *pb.Instance {
	i := copyOn(id, node, running, false)
	i.Spec.Name, i.Spec.ActsFor, i.Spec.Schedule = "a."+id, "a.web", "@hourly"
	i.ScheduledRuns, i.StartedAt = &pb.ScheduledRuns{LastResult: last}, timestamppb.New(now)
	return i
}

func execOn(node string, shares bool) *pb.Instance {
	i := copyOn("exec", node, running, shares)
	i.Spec.Name, i.Spec.ActsFor, i.Spec.Exec, i.StartedAt = "a.web.exec", "a.web", true, timestamppb.New(now)
	i.Spec.RestartPolicy = &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_NEVER}
	return i
}

const inRun, betweenRuns = pb.RunResult_RUN_RESULT_RUNNING, pb.RunResult_RUN_RESULT_SUCCEEDED

// asks compares what the leader does for an instance that asks for permission. Each hold succeeds.
func (s *sharing) asks(i *pb.Instance, want string) {
	s.Helper()
	var held []*pb.Instance
	var did []string
	cleared, _ := s.term.Judge(Waits{
		NodeID: i.GetNodeId(), Generations: map[string]uint64{i.GetInstanceId(): 1},
		Outdating: func(*pb.Instance) *pb.Step { return nil },
		Ended:     func(node string, _ uint64) bool { return node == s.lost },
		Hold:      func(other *pb.Instance) { held, did = append(held, other), append(did, "hold "+other.GetInstanceId()) },
		Gather:    func(*pb.Instance) { did = append(did, "gather") },
	}, now)
	for _, other := range held {
		s.term.Held(other, now.Add(time.Second))
	}
	if len(cleared) > 0 {
		did = append(did, "clear")
	}
	if got := strings.Join(slices.Compact(slices.Sorted(slices.Values(did))), ", "); got != want {
		s.Fatalf("%s asks, and the leader does %q, want %q", i.GetInstanceId(), got, want)
	}
}

func TestUsersOfADiskRunBesideEachOtherOnOneNode(t *testing.T) {
	all := []*pb.Instance{
		copyOn("first", "n1", running, false), copyOn("second", "n1", running, true),
		copyOn("next", "n1", startingStatus, true, "first"), jobOn("job", "n1", inRun), execOn("n1", true),
	}
	s := newSharing(t, all...)
	for _, i := range slices.Concat(all, all) {
		s.asks(i, "clear")
	}
}

func TestSingleCopyTakesOverFromAllCopiesAndLeavesTheJob(t *testing.T) {
	first, next := copyOn("first", "n1", running, false), copyOn("next", "n1", startingStatus, false, "first", "second")
	s := newSharing(t, first, copyOn("second", "n1", running, true), next, jobOn("job", "n1", inRun))
	s.asks(next, "hold first, hold second")
	s.asks(first, "")
	s.asks(next, "clear")
}

func TestCopyOnAnotherNodeTakesTheDiskAlong(t *testing.T) {
	stray, job := copyOn("stray", "n2", running, false), jobOn("job", "n2", inRun)
	moved := copyOn("moved", "n1", startingStatus, true)
	s := newSharing(t, stray, job, moved)
	s.asks(moved, "hold job, hold stray")
	s.asks(stray, "")
	s.asks(moved, "clear")
	moved = copyOn("moved", "n1", running, true)
	moved.Revision++
	s.term.ledger.Heard(moved)
	s.asks(stray, "gather")
	s.asks(job, "gather")
}

// In the simulation 3105, the new copy stayed behind, and its release failed after a minute.
func TestNewCopyThatWasInterruptedKeepsTheDisk(t *testing.T) {
	next, other := copyOn("next", "n1", running, true, "first"), copyOn("second", "n2", running, true)
	s := newSharing(t, copyOn("first", "n2", running, false), other, next)
	s.asks(next, "hold first, hold second")
	s.asks(other, "gather")
	s.asks(next, "clear")
}

func TestCopyDoesNotWaitForALostNode(t *testing.T) {
	moved := copyOn("moved", "n1", startingStatus, true)
	s := newSharing(t, copyOn("lost", "n2", running, false), jobOn("job", "n2", inRun), moved)
	s.lost = "n2"
	s.asks(moved, "clear")
}

func TestCommandPausesAllCopiesAfterTheRunOfAJob(t *testing.T) {
	first, job, idle, command := copyOn("first", "n1", running, false), jobOn("job", "n1", inRun), jobOn("idle", "n1", betweenRuns),
		execOn("n2", false)
	s := newSharing(t, first, copyOn("second", "n1", running, true), job, idle, command)
	s.asks(command, "")
	s.asks(first, "clear") // after a crash
	s.asks(idle, "")
	job = jobOn("job", "n1", betweenRuns)
	job.Revision++
	s.term.ledger.Heard(job)
	s.asks(command, "hold first, hold job, hold second")
	s.asks(first, "")
	s.asks(command, "clear")
	s.asks(job, "")
}

func TestJobsWithoutAProcessTakeTurnsOnTwoNodes(t *testing.T) {
	due := jobOn("due", "n2", betweenRuns)
	s := newSharing(t, jobOn("busy", "n1", inRun), due)
	s.asks(due, "")
	s.lost = "n1"
	s.asks(due, "clear")
	s = newSharing(t, jobOn("idle", "n1", betweenRuns), due)
	s.asks(due, "hold idle")
	s.asks(due, "clear")
}
