package release

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Scale gives the next release the components of the current one, with another count for one of
// them. As in a rollback, steps don't run, and revoked permissions stay revoked.
func (h History) Scale(next *pb.Release, component string, count uint32) error {
	if err := h.checkComponent(component); err != nil {
		return err
	}
	current := proto.CloneOf(h.Current())
	scaled := componentOf(current, component)
	if spec := scaled.GetSpec(); fact.RunsOnce(spec) {
		return fmt.Errorf("%s is a step or a task, which runs once; change it in the app file", spec.GetName())
	}
	scaled.Count = count
	next.Components, next.RollbackTo, next.Provenance = current.GetComponents(), current.GetNumber(), current.GetProvenance()
	next.Scaled = component
	return nil
}

// beforeScaling returns the history up to the last deploy, if the app has been scaled since then.
func (h History) beforeScaling() History {
	n := slices.IndexFunc(h, func(r *pb.Release) bool { return succeeded(r) && setsCode(r) && r.GetScaled() == "" })
	if n > 0 && h[:n].first(func(r *pb.Release) bool { return succeeded(r) && r.GetScaled() != "" }) != nil {
		return h[n:]
	}
	return h
}
