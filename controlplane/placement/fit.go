package placement

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Outcome describes what a release would change.
type Outcome struct {
	started []*pb.Instance
	stopped map[string]bool
}

// Apply changes records to what they would be after the release.
func (o Outcome) Apply(records []*pb.Instance) []*pb.Instance {
	return append(slices.DeleteFunc(records, func(i *pb.Instance) bool { return o.stopped[i.GetInstanceId()] }), o.started...)
}

// Fit places the instances of goals on the nodes, which it changes. Like a release, it stops
// surplus instances to make room, and those that are replaced only after the new ones run.
func Fit(nodes []Candidate, goals []rollout.Goal, records func(name string) []*pb.Instance, gauge fact.Gauge) (Outcome, error) {
	o := Outcome{stopped: map[string]bool{}}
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
			o.stop(nodes, i, gauge)
		}
		for _, i := range named {
			live[i.GetInstanceId()] = i
		}
		starts = slices.Concat(starts, step.Starts, step.Later)
	}
	slices.SortStableFunc(starts, func(a, b rollout.Start) int {
		return cmp.Or(trueFirst(fact.RunsBeside(b.Spec), fact.RunsBeside(a.Spec)), len(b.Spec.GetReplaces())-len(a.Spec.GetReplaces()))
	})
	type place struct{ name, nodeID string }
	spread := map[place]int{}
	for _, start := range starts {
		name := start.Spec.GetName()
		for n := range nodes {
			nodes[n].SameName = spread[place{name, nodes[n].NodeID}]
		}
		i := &pb.Instance{InstanceId: start.ID, Spec: start.Spec, Status: pb.InstanceStatus_INSTANCE_STATUS_RUNNING}
		nodeID, err := occupy(nodes, i, o.sharers(start.Spec, records), gauge)
		if err != nil {
			return o, fmt.Errorf("%s does not fit: %w", name, err)
		}
		spread[place{name, nodeID}]++
		for _, id := range start.Spec.GetReplaces() {
			o.stop(nodes, live[id], gauge)
		}
		i.NodeId, i.Usage = nodeID, &pb.Usage{MemoryPeakBytes: gauge.Peak(i)}
		i.Spec.Replaces = nil // their memory is free, and can't be taken over again
		o.started = append(o.started, i)
	}
	for n := range nodes {
		nodes[n].SameName = 0
	}
	return o, nil
}

// sharers returns the copies that a new instance would share its disk with. Once the release has
// started one, the old ones don't count, since they follow it.
func (o Outcome) sharers(spec *pb.InstanceSpec, records func(name string) []*pb.Instance) []*pb.Instance {
	if !fact.UsesDisk(spec) {
		return nil
	}
	if started := ledger.Sharers(spec, slices.Clone(o.started)); len(started) > 0 {
		return started
	}
	return ledger.Sharers(spec, o.Apply(slices.Clone(records(fact.DataName(spec)))))
}

// occupy places an instance, and counts it on its node. sharers is for [Together].
func occupy(nodes []Candidate, i *pb.Instance, sharers []*pb.Instance, gauge fact.Gauge) (nodeID string, _ error) {
	candidates := Weigh(nodes, i, gauge)
	if isNew(i) {
		candidates = Together(slices.Clone(candidates), i, sharers, func(*pb.Instance) bool { return false }, gauge)
	}
	chosen, err := Place(candidates, i.GetSpec(), 1)
	if err != nil {
		return "", err
	}
	nodes[slices.IndexFunc(nodes, func(c Candidate) bool { return c.NodeID == chosen[0].ID })].add(i.GetSpec())
	return chosen[0].ID, nil
}

func (o Outcome) stop(nodes []Candidate, i *pb.Instance, gauge fact.Gauge) {
	o.stopped[i.GetInstanceId()] = true
	vacate(nodes, i, gauge)
}

// vacate frees what an instance takes on its node.
func vacate(nodes []Candidate, i *pb.Instance, gauge fact.Gauge) {
	if at := slices.IndexFunc(nodes, func(c Candidate) bool { return c.NodeID == i.GetNodeId() }); at >= 0 {
		nodes[at].remove(i.GetSpec(), gauge.Peak(i))
	}
}
