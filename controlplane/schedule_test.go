package controlplane

import (
	"testing"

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
