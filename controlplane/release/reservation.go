package release

import (
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Unreserved reports whether the memory of a requested component is only a limit. spec has its
// defaults, and upgraded says that all nodes have [feature.MeasuredMemory].
//
// Deploying the same files must not restart an app or repeat its tasks, whatever the versions of
// the command line and the leader. Those up to 0.4 reserve the default, too. Their command lines
// send it like a stated limit, and their leaders take the mark in a stored spec for a change.
func (h History) Unreserved(c *pb.Component, spec *pb.InstanceSpec, records Records, upgraded bool) bool {
	if c.GetMemoryStated() {
		return false
	}
	known := []*pb.InstanceSpec{componentOf(h.Current(), c.GetName()).GetSpec()}
	live, _ := rollout.Newest(records(spec.GetName()))
	for _, i := range live { // an update may have made the same change already
		known = append(known, fact.WithDefaults(rollout.Current(i)))
	}
	next := proto.CloneOf(spec)
	for _, old := range known {
		if next.MemoryUnreserved = old.GetMemoryUnreserved(); proto.Equal(next, old) {
			return fact.IsMeasured(old)
		}
	}
	next.MemoryUnreserved = upgraded && (spec.GetMemoryUnreserved() || c.MemoryStated != nil)
	return fact.IsMeasured(next)
}
