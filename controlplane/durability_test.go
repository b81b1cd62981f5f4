package controlplane

import (
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestRetryIsAcknowledgedOnlyIfTheAgentConfirmsTheRecord(t *testing.T) {
	r := servesShop(t)
	id := r.runs(specOf("blog"))
	start := &pb.StartInstanceRequest{InstanceIds: []string{id}, Spec: specOf("blog")}
	r.accepts(start)
	r.others.dropped.Store(id, true)
	r.refuses("was just given up", start)

	r.s.ledger.Heard(instance(onceID, "n1", 1, 1, pb.InstanceStatus_INSTANCE_STATUS_STOPPED))
	r.others.down.Store(true)
	r.refuses("it is down", &pb.StopInstanceRequest{Refs: []string{onceID}})
}
