package placement

import (
	"cmp"
	"slices"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// SplitPreviews separates the instances of previews from the others.
func SplitPreviews(all []*pb.Instance) (production, previews []*pb.Instance) {
	for _, i := range all {
		if i.GetSpec().GetPreviewOf() != "" {
			previews = append(previews, i)
		} else {
			production = append(production, i)
		}
	}
	return production, previews
}

// VacatePreviews frees what the previews among all records take on the nodes. It returns the other
// records.
func VacatePreviews(nodes []Candidate, all []*pb.Instance, g fact.Gauge) []*pb.Instance {
	production, previews := SplitPreviews(all)
	for _, i := range previews {
		if fact.Live(i.GetStatus()) {
			vacate(nodes, i, g)
		}
	}
	return production
}

// Victims returns instances of previews on one node whose end makes room for the refused instance.
// It returns nil if there are none, or if that instance belongs to a preview itself.
func (e *Unplaceable) Victims(onNode func(nodeID string) []*pb.Instance, g fact.Gauge) []*pb.Instance {
	if e.spec.GetPreviewOf() != "" {
		return nil
	}
	var (
		chosen []*pb.Instance
		best   Candidate
	)
	for _, c := range e.nodes {
		if _, full := Refuses(c, e.spec); !full {
			continue
		}
		victims := c.victims(e.spec, onNode(c.NodeID), g)
		order := cmp.Or(trueFirst(!c.Sick, !best.Sick), cmp.Compare(c.SameName, best.SameName), len(victims)-len(chosen))
		if len(victims) > 0 && (chosen == nil || order < 0) {
			chosen, best = victims, c
		}
	}
	return chosen
}

// victims returns the previews among a node's instances that must end so that it accepts a spec. It
// spares the smallest first, and of equal ones the newest.
func (c *Candidate) victims(spec *pb.InstanceSpec, instances []*pb.Instance, g fact.Gauge) []*pb.Instance {
	suffice := func(victims []*pb.Instance) bool {
		then := *c
		for _, i := range victims {
			then.remove(i.GetSpec(), g.Peak(i))
		}
		reason, _ := Refuses(then, spec)
		return reason == ""
	}
	_, victims := SplitPreviews(instances)
	victims = slices.DeleteFunc(victims, func(i *pb.Instance) bool { return !fact.Live(i.GetStatus()) })
	if !suffice(victims) {
		return nil
	}
	slices.SortFunc(victims, func(a, b *pb.Instance) int {
		return cmp.Or(cmp.Compare(g.Planned(b), g.Planned(a)), a.GetCreatedAt().AsTime().Compare(b.GetCreatedAt().AsTime()),
			cmp.Compare(a.GetInstanceId(), b.GetInstanceId()))
	})
	for n := len(victims) - 1; n >= 0; n-- {
		if fewer := slices.Concat(victims[:n], victims[n+1:]); suffice(fewer) {
			victims = fewer
		}
	}
	return victims
}
