package placement

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// mostLosses is the number of nodes whose loss is tried, the fullest first.
	mostLosses = 16
	// mostNamed limits the nodes and the instances in a warning.
	mostNamed = 5
)

// CheckFailover returns a warning if the loss of one node would leave a name without any instance,
// because the other nodes are full. An instance that no other node could ever take causes no
// warning: its user has chosen that. The warning has only the names that its reader may see.
// Previews don't count, because they are evicted.
func CheckFailover(nodes []Candidate, records []*pb.Instance, g fact.Gauge, visible func(name string) bool) string {
	nodes = slices.Clone(nodes)
	records = VacatePreviews(nodes, records, g)
	slices.SortFunc(nodes, func(a, b Candidate) int {
		return cmp.Or(cmp.Compare(b.Memory, a.Memory), cmp.Compare(a.NodeID, b.NodeID))
	})
	nodes = slices.DeleteFunc(nodes, func(c Candidate) bool { return c.Refusal != "" })
	if len(nodes) < leastAlive { // one of two nodes moves no instances
		return ""
	}
	on, copies := lasting(records)
	var needed, names []string
	for n, lost := range nodes[:min(len(nodes), mostLosses)] {
		others, moving := slices.Concat(nodes[:n], nodes[n+1:]), on[lost.NodeID]
		if full, unfit := relocate([]Candidate{others[len(others)-1]}, moving, g); len(full) == 0 && !unfit {
			continue // the emptiest node takes them all, which is quick to see in a large cluster
		}
		// Instances move in any order. It is worst if the small ones have spread first.
		slices.SortFunc(moving, func(a, b *pb.Instance) int {
			return cmp.Or(cmp.Compare(g.Planned(a), g.Planned(b)), cmp.Compare(a.GetSpec().GetName(), b.GetSpec().GetName()))
		})
		full := map[string]int{}
		for _, then := range elections(others, lost) {
			lacking, _ := relocate(then, moving, g)
			for name, count := range lacking {
				full[name] = max(full[name], count)
			}
		}
		for name, count := range full {
			if count == copies[name] {
				if !visible(name) {
					name = "other apps"
				}
				needed, names = append(needed, lost.Name), append(names, name)
			}
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("the loss of node %s would leave no room for %s: add a node, raise the nodes' limits, "+
		"or reserve less memory or CPU", some(needed, " or "), some(names, ", "))
}

// lasting returns the instances that move if their node is lost, by node id, and their number by
// name.
func lasting(records []*pb.Instance) (on map[string][]*pb.Instance, copies map[string]int) {
	on, copies = map[string][]*pb.Instance{}, map[string]int{}
	replaced := map[string]bool{}
	for _, i := range records {
		for _, id := range i.GetSpec().GetReplaces() {
			replaced[id] = replaced[id] || fact.Live(i.GetStatus())
		}
	}
	for _, i := range records {
		if fact.Live(i.GetStatus()) && i.GetNodeId() != "" && !fact.RunsOnce(i.GetSpec()) && !replaced[i.GetInstanceId()] {
			on[i.GetNodeId()] = append(on[i.GetNodeId()], i)
			copies[i.GetSpec().GetName()]++
		}
	}
	return on, copies
}

// relocate places instances on the nodes, which it changes. It returns how many of each name lack
// room, and whether an instance suits no node at all.
func relocate(nodes []Candidate, moving []*pb.Instance, g fact.Gauge) (full map[string]int, unfit bool) {
	full = map[string]int{}
	for _, i := range moving {
		_, err := occupy(nodes, i, g)
		if none, ok := errors.AsType[*Unplaceable](err); ok && none.Full {
			full[i.GetSpec().GetName()]++
		} else if err != nil {
			unfit = true
		}
	}
	return full, unfit
}

func some(names []string, separator string) string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) > mostNamed {
		names = append(names[:mostNamed], fmt.Sprintf("%d more", len(names)-mostNamed))
	}
	return strings.Join(names, separator)
}
