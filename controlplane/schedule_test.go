package controlplane

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestRunIsClaimedOnlyByItsInstanceAndWithMostVoters(t *testing.T) {
	r := servesShop(t)
	claim := func(instanceID, scheduleID string) *pb.ClaimRunRequest {
		return &pb.ClaimRunRequest{InstanceId: instanceID, Claim: &pb.Claim{ScheduleId: scheduleID, Holder: rig.OnceID}}
	}
	old := r.Runs(rig.SpecOf("shop"))
	next := r.Runs(rig.SpecOf("shop", &pb.InstanceSpec{Replaces: []string{old}}))
	r.Refuses("has this schedule", claim(old, rig.OnceID))
	r.Refuses("has not ended yet", claim(next, next))
	r.Raft.VoterIDs = []string{"me", "dead", "gone"}
	r.Refuses("only 1 of 3 voters", claim(old, old))
	r.Raft.VoterIDs[1] = "n1"
	r.Accepts(claim(old, old))
}

func TestUpdateGivesAScheduleToOneInstanceOnly(t *testing.T) {
	r, req := servesShop(t), rig.ScalingOf("blog.web")
	r.Runs(rig.SpecOf("blog"))
	req.Update.Spec, req.Update.Fields = rig.Hourly, &fieldmaskpb.FieldMask{Paths: []string{"schedule"}}
	r.Refuses("one guest at a time", req)
}

func TestTriggerReachesOnlyTheOneLiveInstanceOfASchedule(t *testing.T) {
	trigger := &pb.TriggerRunRequest{Ref: "web", TriggerId: rig.OnceID}
	for reason, records := range map[string][]*pb.Instance{
		"is stopped":        {rig.Web("a", "n1", rig.Stopped)},
		"is being replaced": {rig.Web("a", "n1", rig.Running), rig.Web("b", "n1", rig.Running, "a")},
		"2 instances":       {rig.Web("a", "n1", rig.Running), rig.Web("b", "n1", rig.Running)},
		"can't be reached":  {rig.Web("a", "dead", rig.Running)},
	} {
		r := servesShop(t)
		for _, i := range records {
			proto.Merge(i.GetSpec(), rig.Hourly)
		}
		r.s.Ledger.Heard(records...)
		r.Refuses(reason, trigger)
		r.HasNotCalled("StartRun")
		r.Accepts(&pb.TriggerRunRequest{Ref: r.Runs(rig.SpecOf("blog", rig.Hourly)), TriggerId: rig.OnceID})
	}
}
