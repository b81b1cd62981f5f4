package placement

import (
	"cmp"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
)

// ForTrial returns the nodes that can try a release, the best first. These are voters, since only
// they have the data. need is the memory that the trial is expected to take, in bytes. homes are
// the nodes of the running instances, which will need the compiled modules anyway.
func ForTrial(candidates []Candidate, need uint64, homes []string) []Candidate {
	nodes := slices.DeleteFunc(slices.Clone(candidates), func(c Candidate) bool {
		return c.Data == nil || c.Refusal != "" && c.Refusal != Draining || !feature.Trials.In(c.Capabilities)
	})
	hasRoom := func(c Candidate) bool { return !c.Crowded && (c.MaxMemory == 0 || c.Memory+need <= c.MaxMemory) }
	leads := func(c Candidate) bool { return c.Data.Leaders[capability.DatabasesGroup] == c.NodeID }
	slices.SortFunc(nodes, func(a, b Candidate) int {
		return cmp.Or(
			trueFirst(a.Refusal == "", b.Refusal == ""),
			trueFirst(!a.Sick, !b.Sick),
			trueFirst(hasRoom(a), hasRoom(b)),
			trueFirst(hasRoom(a) && slices.Contains(homes, a.NodeID), hasRoom(b) && slices.Contains(homes, b.NodeID)),
			trueFirst(hasRoom(a) && leads(a), hasRoom(b) && leads(b)),
			cmp.Compare(a.Memory, b.Memory),
			cmp.Compare(a.NodeID, b.NodeID),
		)
	})
	return nodes
}
