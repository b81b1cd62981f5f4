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
	slices.SortFunc(nodes, fullestFirst)
	nodes = slices.DeleteFunc(nodes, func(c Candidate) bool { return c.Refusal != "" })
	if len(nodes) < leastAlive { // one of two nodes moves no instances
		return ""
	}
	on, copies := lasting(records)
	var needed, names []string
	for n, lost := range nodes[:min(len(nodes), mostLosses)] {
		others, moving := slices.Concat(nodes[:n], nodes[n+1:]), on[lost.NodeID]
		for name, left := range tryLoss(others, lost, moving, g) {
			if left.full == copies[name] {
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

// Stranded returns the names that the loss of one host would leave without any instance, and why.
// hosts has the host of each live node, by id. Unlike [CheckFailover], it also counts instances
// that no other node could ever take.
func Stranded(nodes []Candidate, hosts map[string]string, records []*pb.Instance, g fact.Gauge) map[string]string {
	records = slices.DeleteFunc(slices.Clone(records), func(i *pb.Instance) bool { return hosts[i.GetNodeId()] == "" })
	all := map[string]string{}
	try := func(nodes []Candidate, records []*pb.Instance, previews bool) {
		slices.SortFunc(nodes, fullestFirst)
		on, copies := lasting(records)
		moving, lost := map[string][]*pb.Instance{}, map[string]Candidate{}
		for _, c := range nodes {
			moving[hosts[c.NodeID]], lost[hosts[c.NodeID]] = append(moving[hosts[c.NodeID]], on[c.NodeID]...), c
		}
		for host, instances := range moving {
			alone := onlyAmong(instances, copies, previews)
			if len(alone) == 0 {
				continue
			}
			others := slices.DeleteFunc(slices.Clone(nodes), func(c Candidate) bool { return hosts[c.NodeID] == host })
			for name, left := range tryLoss(others, lost[host], instances, g) {
				if alone[name] && left.all == copies[name] {
					all[name] = fmt.Sprintf("without %s, %s", lost[host].Name, left.why)
				}
			}
		}
	}
	try(slices.Clone(nodes), records, true)
	nodes = slices.Clone(nodes)
	try(nodes, VacatePreviews(nodes, records, g), false)
	return all
}

// onlyAmong returns the names whose instances are all among some, for previews or for production.
func onlyAmong(instances []*pb.Instance, copies map[string]int, previews bool) map[string]bool {
	count, names := map[string]int{}, map[string]bool{}
	for _, i := range instances {
		name := i.GetSpec().GetName()
		count[name]++
		if count[name] == copies[name] && previews == (i.GetSpec().GetPreviewOf() != "") {
			names[name] = true
		}
	}
	return names
}

func fullestFirst(a, b Candidate) int {
	return cmp.Or(cmp.Compare(b.Memory, a.Memory), cmp.Compare(a.NodeID, b.NodeID))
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

// leftOver counts the instances of a name that no node takes.
type leftOver struct {
	all, full int   // the latter lack only room
	why       error // for one of them
}

// tryLoss returns what is left over at worst if instances move to other nodes, by name. The
// emptiest of the others comes last.
func tryLoss(others []Candidate, lost Candidate, moving []*pb.Instance, g fact.Gauge) map[string]leftOver {
	if len(others) > 0 && len(relocate([]Candidate{others[len(others)-1]}, moving, g)) == 0 {
		return nil // the emptiest node takes them all, which is quick to see in a large cluster
	}
	// Instances move in any order, but previews last. It is worst if the small ones have spread first.
	slices.SortFunc(moving, func(a, b *pb.Instance) int {
		return cmp.Or(trueFirst(a.GetSpec().GetPreviewOf() == "", b.GetSpec().GetPreviewOf() == ""),
			cmp.Compare(g.Planned(a), g.Planned(b)), cmp.Compare(a.GetSpec().GetName(), b.GetSpec().GetName()))
	})
	worst := map[string]leftOver{}
	for _, then := range elections(others, lost) {
		for name, left := range relocate(then, moving, g) {
			worst[name] = leftOver{max(worst[name].all, left.all), max(worst[name].full, left.full), left.why}
		}
	}
	return worst
}

// relocate places instances on the nodes, which it changes. It returns what is left over, by name.
func relocate(nodes []Candidate, moving []*pb.Instance, g fact.Gauge) map[string]leftOver {
	all := map[string]leftOver{}
	for _, i := range moving {
		_, err := occupy(nodes, i, nil, g)
		if err == nil {
			continue
		}
		left := all[i.GetSpec().GetName()]
		left.all, left.why = left.all+1, cmp.Or(left.why, err)
		if none, ok := errors.AsType[*Unplaceable](err); ok && none.Full {
			left.full++
		}
		all[i.GetSpec().GetName()] = left
	}
	return all
}

func some(names []string, separator string) string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) > mostNamed {
		names = append(names[:mostNamed], fmt.Sprintf("%d more", len(names)-mostNamed))
	}
	return strings.Join(names, separator)
}
