package controlplane

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestRunIsClaimedOnlyByItsInstanceAndWithMostVoters(t *testing.T) {
	r := servesShop(t)
	claim := func(instanceID, scheduleID string) *pb.ClaimRunRequest {
		return &pb.ClaimRunRequest{InstanceId: instanceID, Claim: &pb.Claim{ScheduleId: scheduleID, Holder: onceID}}
	}
	old := r.runs(specOf("shop"))
	next := r.runs(specOf("shop", &pb.InstanceSpec{Replaces: []string{old}}))
	r.refuses("has this schedule", claim(old, onceID))
	r.refuses("has not ended yet", claim(next, next))
	r.raft.voters = []string{"me", "dead", "gone"}
	r.refuses("only 1 of 3 voters", claim(old, old))
	r.raft.voters[1] = "n1"
	r.accepts(claim(old, old))
}

func TestUpdateGivesAScheduleToOneInstanceOnly(t *testing.T) {
	r, req := servesShop(t), scalingOf("blog.web")
	r.runs(specOf("blog"))
	req.Update.Spec, req.Update.Fields = hourly, &fieldmaskpb.FieldMask{Paths: []string{"schedule"}}
	r.refuses("one guest at a time", req)
}

func TestTriggerReachesOnlyTheOneLiveInstanceOfASchedule(t *testing.T) {
	trigger := &pb.TriggerRunRequest{Ref: "web", TriggerId: onceID}
	for reason, records := range map[string][]*pb.Instance{
		"is stopped":        {web("a", "n1", stopped)},
		"is being replaced": {web("a", "n1", running), web("b", "n1", running, "a")},
		"2 instances":       {web("a", "n1", running), web("b", "n1", running)},
		"can't be reached":  {web("a", "dead", running)},
	} {
		r := servesShop(t)
		for _, i := range records {
			proto.Merge(i.GetSpec(), hourly)
		}
		r.s.ledger.Heard(records...)
		r.refuses(reason, trigger)
		r.hasNotCalled("StartRun")
		r.accepts(&pb.TriggerRunRequest{Ref: r.runs(specOf("blog", hourly)), TriggerId: onceID})
	}
}

func TestMoveFailsIfItsCallerLeavesDuringARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, job := servesShop(t), web("a", "n1", running)
		defer r.shortTerm()()
		proto.Merge(job.GetSpec(), hourly)
		job.ScheduledRuns = &pb.ScheduledRuns{LastResult: pb.RunResult_RUN_RESULT_RUNNING}
		r.s.ledger.Heard(job)
		r.others.down.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if err := r.mover.awaitRun(ctx, job); err == nil || !strings.Contains(err.Error(), "is still in progress") {
			t.Errorf("got %v", err)
		}
	})
}
