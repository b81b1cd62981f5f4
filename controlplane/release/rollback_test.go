package release

import (
	"testing"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestRollbackKeepsOnlyTheVolumeThatRowsMayNeed(t *testing.T) {
	rows := []*pb.Grant{{CapabilityId: "sql", Permissions: []string{"sql:write"}}}
	with := func(spec *pb.InstanceSpec) *pb.Release {
		return &pb.Release{State: pb.UpdateState_UPDATE_STATE_SUCCEEDED, Components: []*pb.Component{{Name: "web", Spec: spec}}}
	}
	now := &pb.InstanceSpec{Process: true, Grants: rows, Volume: "/", VolumeBytes: 7, WritableFiles: true}
	for name, c := range map[string]struct{ earlier, want *pb.InstanceSpec }{
		"rows":           {&pb.InstanceSpec{Process: true, Grants: rows}, now},
		"no rows":        {&pb.InstanceSpec{Process: true}, &pb.InstanceSpec{Process: true}},
		"a pool":         {&pb.InstanceSpec{Grants: rows}, &pb.InstanceSpec{Grants: rows}},
		"its own volume": {&pb.InstanceSpec{Process: true, Volume: "/data"}, &pb.InstanceSpec{Process: true, Volume: "/data"}},
	} {
		target, next := with(proto.CloneOf(c.earlier)), &pb.Release{}
		History{with(now), target}.RollBack(next, target)
		if got := next.GetComponents()[0].GetSpec(); !proto.Equal(got, c.want) {
			t.Errorf("%s: the rollback has %v, want %v", name, got, c.want)
		}
		if !proto.Equal(target, with(c.earlier)) {
			t.Errorf("%s: the history has changed to %v", name, target)
		}
	}
}
