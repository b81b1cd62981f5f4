package launch

import (
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestFailuresBecomeOneError(t *testing.T) {
	one := []*pb.StartFailure{{InstanceId: "a", ErrorCode: "INVALID_REQUEST", Message: "no _start"}}
	if err := FailureOf(one, 1); err.Error() != "no _start" || rpc.CodeOf(err) != rpc.InvalidRequest {
		t.Errorf("one of one: %v", err)
	}
	three := []*pb.StartFailure{
		one[0],
		{InstanceId: "b", ErrorCode: "RESOURCE_EXHAUSTED", Message: "full"},
		{InstanceId: "c", ErrorCode: "RESOURCE_EXHAUSTED", Message: "full"},
	}
	if err := FailureOf(three, 5); err.Error() != "3 of 5 instances did not start: full" ||
		rpc.CodeOf(err) != rpc.ResourceExhausted {
		t.Errorf("three of five: %v", err)
	}
	if details := rpc.FromError(FailureOf(three, 5)).Details; len(details) != 3 || details["b"] != "RESOURCE_EXHAUSTED: full" {
		t.Errorf("three of five, each: %v", details)
	}
	if err := FailureOf(nil, 3); err != nil {
		t.Errorf("none of three: %v", err)
	}
}

func TestInstanceThatCrashedAtOnceFailsTheRun(t *testing.T) {
	code := int32(7)
	running := &pb.Instance{InstanceId: "a", Status: pb.InstanceStatus_INSTANCE_STATUS_RUNNING}
	crashed := &pb.Instance{InstanceId: "b", Status: pb.InstanceStatus_INSTANCE_STATUS_CRASHED, ExitCode: &code}
	ended := &pb.Instance{InstanceId: "c", Status: pb.InstanceStatus_INSTANCE_STATUS_STOPPED}
	if err := CrashOf([]*pb.Instance{running, ended}); err != nil {
		t.Errorf("without a crash: %v", err)
	}
	if err := CrashOf([]*pb.Instance{crashed}); err == nil ||
		err.Error() != "instance b crashed immediately: exit code 7; run `wasmatrix logs b` to see its output" {
		t.Errorf("alone: %v", err)
	}
	if err := CrashOf([]*pb.Instance{running, crashed}); err == nil ||
		err.Error() != "1 of 2 instances crashed immediately; b: exit code 7; run `wasmatrix logs b` to see its output" {
		t.Errorf("among others: %v", err)
	}
}
