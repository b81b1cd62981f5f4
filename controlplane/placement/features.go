package placement

import (
	"slices"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// needs lists the settings that the previous release doesn't know. A test fails if one is missing.
var needs = []struct {
	feature feature.Feature
	usedBy  func(*pb.InstanceSpec) bool
	// host is set if the instance's node needs the feature. all is set if the command line must check
	// every node, because an old leader would ignore the setting.
	host, all bool
}{
	{feature.Copies, func(s *pb.InstanceSpec) bool { return fact.SharesDisk(s) || s.GetCopy()+s.GetCopies() > 0 }, true, true},
	{feature.StopSignals, func(s *pb.InstanceSpec) bool { return s.GetStopSignal() != "" || s.GetStopTimeout() != nil }, true, true},
	{feature.FileLocks, (*pb.InstanceSpec).GetLocksFiles, true, true},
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
