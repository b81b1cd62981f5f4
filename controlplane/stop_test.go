package controlplane

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestStopDoesNotOvertakeAStartWhenTheTermEnds(t *testing.T) {
	r := servesShop(t)
	if _, err := r.reserve(rollout.Start{ID: onceID, Spec: specOf("blog")}); err != nil {
		t.Fatal(err)
	}
	r.shortTerm()()
	r.refuses("is not the leader", &pb.StopInstanceRequest{Refs: []string{onceID}})
	r.hasNotCalled("StopInstance")
}

func TestStopOnADeadNodeIsAcknowledgedOnlyWithARecord(t *testing.T) {
	r, stop := servesShop(t), &pb.StopInstanceRequest{Refs: []string{onceID}}
	r.s.ledger.Heard(instance(onceID, "dead", 1, 1, running))
	r.refuses("did not report the result", stop)
	r.others.answer(&pb.NodeAgentServiceStartInstanceResponse{Instances: []*pb.Instance{instance(onceID, "me", 2, 1, stopped)}})
	r.accepts(stop)
}
