package controlplane

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestRetryIsAcknowledgedOnlyIfTheAgentConfirmsTheRecord(t *testing.T) {
	r := servesShop(t)
	id := r.Runs(rig.SpecOf("blog"))
	start := &pb.StartInstanceRequest{InstanceIds: []string{id}, Spec: rig.SpecOf("blog")}
	r.Accepts(start)
	r.Others.Dropped.Store(id, true)
	r.Refuses("was just given up", start)

	r.s.Ledger.Heard(rig.Instance(rig.OnceID, "n1", 1, 1, pb.InstanceStatus_INSTANCE_STATUS_STOPPED))
	r.Others.Down.Store(true)
	r.Refuses("it is down", &pb.StopInstanceRequest{Refs: []string{rig.OnceID}})
}
