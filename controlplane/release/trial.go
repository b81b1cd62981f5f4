package release

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Trial returns what to start in the trial of the next release, whose changes are planned. The
// versions only have their specs. migrates says that migrations come with the release.
//
// It returns nothing if a failure of the real start would harm nobody: the old instances then serve
// until the new ones have passed their checks, and the data is unchanged.
func (h History) Trial(next *pb.Release, migrates bool, records Records) (runs []*pb.TrialRun) {
	current := h.Current()
	add := func(name string, unchanged bool) {
		runs = append(runs, &pb.TrialRun{
			Component: name, Unchanged: unchanged, Next: versionOf(next, name, records), Running: versionOf(current, name, records),
		})
	}
	for _, step := range next.GetSteps() {
		add(step.GetComponent(), false)
	}
	changesData, stopsProcess := migrates || len(runs) > 0, false
	for _, c := range next.GetComponents() {
		spec := c.GetSpec()
		if c.GetCount() == 0 || !fact.Lasts(spec) && fact.KindOf(spec) != fact.Handler {
			continue
		}
		switch at := slices.IndexFunc(next.GetChanges(), func(is *pb.Change) bool { return is.GetComponent() == c.GetName() }); {
		case at >= 0 && isNewVersion(next.GetChanges()[at]):
			add(c.GetName(), false)
			stopsProcess = stopsProcess || fact.Lasts(spec) || fact.Lasts(next.GetChanges()[at].GetSpecBefore())
		case changesData && hasData(spec):
			add(c.GetName(), true)
		}
	}
	if migrates || current != nil && (changesData || stopsProcess) {
		return runs
	}
	return nil
}

func isNewVersion(c *pb.Change) bool {
	return c.GetKind() == pb.Change_KIND_ADDED || len(c.GetFields())+len(c.GetSecrets()) > 0
}

func hasData(spec *pb.InstanceSpec) bool { return len(spec.GetGrants()) > 0 || spec.GetVolume() != "" }

// versionOf returns a component as a release starts it, or nil if the release starts no such guest.
func versionOf(r *pb.Release, component string, records Records) *pb.TrialVersion {
	c := componentOf(r, component)
	if c.GetCount() == 0 || !fact.TraitsOf(c.GetSpec()).Guests {
		return nil
	}
	spec := proto.CloneOf(c.GetSpec())
	if spec.GetReleaseStep() {
		spec = StepStart(r, &pb.Step{Component: component}, records).Spec
	}
	spec.App, spec.Release, spec.UpdateId = r.GetApp(), r.GetNumber(), r.GetReleaseId()
	return &pb.TrialVersion{Spec: spec}
}
