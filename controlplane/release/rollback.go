package release

import (
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// RollBack gives the next release the components of an earlier one. A process with rows keeps the
// volume that it has got since then, because those rows may name its files.
func (h History) RollBack(next, target *pb.Release) {
	target = proto.CloneOf(target)
	for _, c := range target.GetComponents() {
		spec, now := c.GetSpec(), componentOf(h.Current(), c.GetName()).GetSpec()
		if spec.GetVolume() == "" && fact.WritesAlone(spec) && fact.Lasts(now) {
			spec.Volume, spec.VolumeBytes, spec.WritableFiles = now.GetVolume(), now.GetVolumeBytes(), now.GetWritableFiles()
		}
	}
	next.Components, next.RollbackTo, next.Provenance = target.GetComponents(), target.GetNumber(), target.GetProvenance()
}
