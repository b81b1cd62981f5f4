package placement

import (
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Fit places the instances of goals on the nodes, which it changes. Like a release, it stops
// surplus instances to make room, and those that are replaced only after the new ones run.
func Fit(nodes []Candidate, goals []rollout.Goal, records func(name string) []*pb.Instance) error {
	var starts []rollout.Start
	live := map[string]*pb.Instance{}
	for _, g := range goals {
		named := slices.Clone(records(g.Name))
		step := rollout.Reach(g, named)
		first := step.First
		if len(first) > 0 {
			named = slices.DeleteFunc(named, func(i *pb.Instance) bool { return slices.Contains(first, i) })
			step = rollout.Reach(g, named)
		}
		for _, i := range slices.Concat(first, step.Surplus) {
			vacate(nodes, i)
		}
		for _, i := range named {
			live[i.GetInstanceId()] = i
		}
		starts = append(starts, step.Starts...)
	}
	slices.SortStableFunc(starts, func(a, b rollout.Start) int { return len(b.Spec.GetReplaces()) - len(a.Spec.GetReplaces()) })
	for _, start := range starts {
		chosen, err := Place(nodes, start.Spec, 1)
		if err != nil {
			return fmt.Errorf("%s does not fit: %w", start.Spec.GetName(), err)
		}
		n := &nodes[slices.IndexFunc(nodes, func(c Candidate) bool { return c.NodeID == chosen[0].ID })]
		n.Instances++
		n.Memory += fact.ReservedMemory(start.Spec)
		n.CPU += uint64(start.Spec.GetCpuMillicores())
		for _, id := range start.Spec.GetReplaces() {
			vacate(nodes, live[id])
		}
	}
	return nil
}

// vacate frees what an instance reserves on its node.
func vacate(nodes []Candidate, i *pb.Instance) {
	if at := slices.IndexFunc(nodes, func(c Candidate) bool { return c.NodeID == i.GetNodeId() }); at >= 0 {
		n := &nodes[at]
		n.Instances--
		n.Memory -= min(n.Memory, fact.ReservedMemory(i.GetSpec()))
		n.CPU -= min(n.CPU, uint64(i.GetSpec().GetCpuMillicores()))
	}
}
