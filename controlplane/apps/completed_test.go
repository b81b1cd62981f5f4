package apps

import (
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestCommandStaysCompletedAfterItsRecordHasExpired(t *testing.T) {
	spec := &pb.InstanceSpec{Name: "shop.seed", RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ON_FAILURE}}
	c := &pb.Component{Spec: spec, Count: 1}
	record := func(status pb.InstanceStatus, code int32) []*pb.Instance {
		return []*pb.Instance{{Spec: spec, Status: status, ExitCode: &code}}
	}
	noted := completedOf(c, record(pb.InstanceStatus_INSTANCE_STATUS_STOPPED, 0), "")
	if noted == "" || completedOf(c, nil, noted) != noted || completedOf(c, nil, "") != "" {
		t.Errorf("the note %q doesn't replace the record", noted)
	}
	for _, status := range []pb.InstanceStatus{
		pb.InstanceStatus_INSTANCE_STATUS_RUNNING, pb.InstanceStatus_INSTANCE_STATUS_CRASHED,
	} {
		if completedOf(c, record(status, 1), noted) != "" {
			t.Errorf("the note outlasts an instance with the status %s", status)
		}
	}
}
