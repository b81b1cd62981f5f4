package release

import (
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Unreserved reports whether the memory of a requested component is only a limit. spec has its
// defaults.
//
// Deploying the same files must not restart an app or repeat its tasks. So a component keeps what
// its stored spec says, and releases of data format 4 and before reserve the default, too.
func (h History) Unreserved(c *pb.Component, spec *pb.InstanceSpec, records Records) bool {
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
	next.MemoryUnreserved = spec.GetMemoryUnreserved() || c.MemoryStated != nil
	return fact.IsMeasured(next)
}
