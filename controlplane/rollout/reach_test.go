package rollout

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Each short run counted as progress, so the release of such a server never ended.
func TestServerThatKeepsExitingFailsItsRelease(t *testing.T) {
	spec := fact.WithDefaults(&pb.InstanceSpec{Name: "shop.web", Process: true, Http: []*pb.HTTPRoute{{Path: "/"}}})
	started := proto.CloneOf(spec)
	started.UpdateId = "new"
	for _, c := range []struct {
		restarts    uint32
		undo, fails bool
	}{{restarts: 1}, {restarts: 2, fails: true}, {restarts: 2, undo: true}} {
		server := &pb.Instance{
			InstanceId: "a", NodeId: "n", Spec: started, Status: pb.InstanceStatus_INSTANCE_STATUS_RESTARTING,
			Restarts: c.restarts, RestartAt: timestamppb.Now(), ExitCode: new(int32(0)),
		}
		step := Reach(Goal{ID: "new", Name: "shop.web", Spec: spec, Count: 1, Undo: c.undo}, []*pb.Instance{server})
		if (step.Failed != nil) != c.fails {
			t.Errorf("%+v: got %+v", c, step)
		}
	}
}
