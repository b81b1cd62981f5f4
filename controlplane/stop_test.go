package controlplane

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestStopDoesNotOvertakeAStartWhenTheTermEnds(t *testing.T) {
	r := servesShop(t)
	if _, err := r.reserve(rollout.Start{ID: rig.OnceID, Spec: rig.SpecOf("blog")}); err != nil {
		t.Fatal(err)
	}
	r.ShortTerm()()
	r.Refuses("is not the leader", &pb.StopInstanceRequest{Refs: []string{rig.OnceID}})
	r.HasNotCalled("StopInstance")
}

func TestStopOnADeadNodeIsAcknowledgedOnlyWithARecord(t *testing.T) {
	r, stop := servesShop(t), &pb.StopInstanceRequest{Refs: []string{rig.OnceID}}
	r.s.Ledger.Heard(rig.Instance(rig.OnceID, "dead", 1, 1, rig.Running))
	r.Refuses("did not report the result", stop)
	r.Others.Answer(&pb.NodeAgentServiceStartInstanceResponse{
		Instances: []*pb.Instance{rig.Instance(rig.OnceID, "me", 2, 1, rig.Stopped)},
	})
	r.Accepts(stop)
}
