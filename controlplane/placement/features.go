package placement

import (
	"slices"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// needs lists the settings that earlier versions don't know.
var needs = []struct {
	feature feature.Feature
	usedBy  func(*pb.InstanceSpec) bool
	// host is set if the instance's node needs the feature. all is set if the command line must check
	// every node, because an old leader would ignore the setting.
	host, all bool
}{
	{feature: feature.Dependencies, usedBy: (*pb.InstanceSpec).GetHasDependencies, host: true, all: true},
	{feature: feature.WASIProcesses, usedBy: (*pb.InstanceSpec).GetWasiProcess, host: true, all: true},
	{feature: feature.UnlessExists, usedBy: mayBeSkipped, host: true, all: true},
	{feature: feature.WritableFiles, usedBy: (*pb.InstanceSpec).GetWritableFiles, host: true, all: true},
	{feature: feature.MaxBody, usedBy: fact.HasMaxBody, all: true},
	{feature: feature.StartTimeout, usedBy: fact.HasStartTimeout, host: true, all: true},
	{feature: feature.EarlyCommits, usedBy: (*pb.InstanceSpec).GetEarlyCommits, all: true},
	{feature: feature.DatabaseFile, usedBy: hasDatabaseFile, host: true, all: true},
	{feature: feature.Projects, usedBy: HasProject, host: true, all: true},
	{feature: feature.Previews, usedBy: func(s *pb.InstanceSpec) bool { return s.GetPreviewOf() != "" }, host: true},
	{feature: feature.Exec, usedBy: func(s *pb.InstanceSpec) bool { return s.GetActsFor() != "" }, host: true},
	{feature: feature.Exec, usedBy: fact.PausesProcess, all: true},
	{feature: feature.Objects, usedBy: fact.NeedsObjects, host: true, all: true},
	{feature: feature.Processes, usedBy: (*pb.InstanceSpec).GetProcess, host: true, all: true},
	{feature: feature.PrivateSubjects, usedBy: (*pb.InstanceSpec).GetPrivateSubjects, host: true, all: true},
	{feature: feature.Workers, usedBy: fact.IsWorker, host: true, all: true},
	{feature: feature.Spin, usedBy: fact.IsSpin, host: true, all: true},
	{feature: feature.ExactRoutes, usedBy: fact.HasExactRoutes, all: true},
	{feature: feature.ReleaseSteps, usedBy: (*pb.InstanceSpec).GetReleaseStep, all: true},
	{feature: feature.RouteRules, usedBy: fact.HasRouteRules, host: true, all: true},
	{feature: feature.Secrets, usedBy: func(s *pb.InstanceSpec) bool { return len(s.GetSecrets()) > 0 }, host: true},
	{feature: feature.StaticFiles, usedBy: (*pb.InstanceSpec).GetStatic, host: true},
	{feature: feature.Schedules, usedBy: fact.HasSchedule, host: true},
}

// lacks describes a feature that a spec needs and that a node is too old for, or returns "".
func lacks(c Candidate, spec *pb.InstanceSpec) string {
	for _, n := range needs {
		if n.host && n.usedBy(spec) && !n.feature.In(c.Capabilities) {
			return n.feature.Text
		}
	}
	return ""
}

// NeededByAll returns the features that every node must have before some specs are sent.
func NeededByAll(specs ...*pb.InstanceSpec) (features []feature.Feature) {
	for _, n := range needs {
		if n.all && slices.ContainsFunc(specs, n.usedBy) {
			features = append(features, n.feature)
		}
	}
	return features
}

// HasProject reports whether a spec mounts the translated modules that each project has. A field
// of its own would get lost on the way through an older leader.
func HasProject(spec *pb.InstanceSpec) bool {
	return slices.ContainsFunc(spec.GetFiles(), func(m *pb.FileMount) bool { return m.GetPath() == "/.translations" })
}

func mayBeSkipped(s *pb.InstanceSpec) bool { return s.GetUnlessExists() != "" }

func hasDatabaseFile(s *pb.InstanceSpec) bool { return s.GetDatabaseFile() != "" }
