package chaos

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Violation is a problem that Check found.
type Violation struct {
	Round    int
	Problem  string
	Instance string
	Node     string
	Details  string
}

// Problems that Check finds.
const (
	Lost        = "a started instance does not run"
	Double      = "an instance runs twice"
	Resurrected = "a stopped instance runs again"
	Stranger    = "an unknown instance runs"
	Disagree    = "nodes list different instances"
	Untrue      = "ps does not match what agents run"
	Orphan      = "a guest runs without its agent knowing it"
	Growth      = "a node's resource usage keeps growing"
	WrongSize   = "a group has the wrong number of instances"
	TwoVersions = "an update has ended with two versions"
)

// String returns the violation as one line of a report.
func (v Violation) String() string {
	return fmt.Sprintf("round %d: %s: %s", v.Round, v.Problem, v.Details)
}

// same reports whether other is the same violation, found in another round.
func (v Violation) same(other Violation) bool {
	return v.Problem == other.Problem && v.Instance == other.Instance && (v.Instance != "" || v.Node == other.Node)
}

// Check returns all violations in a history, in the order of the observations that show them.
func Check(history []Event) []Violation {
	c := checker{instances: map[string]*instance{}, first: map[string]Gauges{}, groups: map[string]int{}}
	for _, e := range history {
		c.take(e)
	}
	return c.found
}

// checker holds what is known at one point of a history.
type checker struct {
	instances map[string]*instance
	first     map[string]Gauges // by node, at the first observation
	groups    map[string]int    // sizes by name
	round     int
	found     []Violation
}

// instance holds what is known about an instance.
type instance struct {
	policy string
	acked  bool
	ending bool   // a stop was requested
	ended  bool   // a stop was acknowledged
	node   string // last known node
}

// mustRun reports whether the instance has to be running.
func (i *instance) mustRun() bool { return i.acked && i.policy == "always" && !i.ending }

func (c *checker) take(e Event) {
	c.round = e.Round
	switch e.What {
	case Run:
		c.takeRun(e)
	case Stop:
		if i := c.instances[e.Instance]; i != nil {
			i.ending = true
			i.ended = i.ended || e.Phase == OK
		}
	case Grouped:
		c.groups[e.Instance] = e.Size
	case Looked:
		c.look(e.Seen)
	default: // faults don't excuse violations
	}
}

func (c *checker) takeRun(e Event) {
	i := c.instances[e.Instance]
	if i == nil {
		i = &instance{policy: e.Policy}
		c.instances[e.Instance] = i
	}
	if e.Phase == OK {
		i.acked, i.node = true, e.Node
	}
}

// look checks an observation of the healed cluster.
func (c *checker) look(seen map[string]Seen) {
	nodes := slices.Sorted(maps.Keys(seen))
	c.sameAnswers(nodes, seen)
	runs := map[string][]Row{}      // by instance, as reported by agents
	pulses := map[string][]string{} // by instance, the nonces with their nodes
	for _, node := range nodes {
		for _, r := range seen[node].Runs {
			runs[r.Instance] = append(runs[r.Instance], r)
		}
		for id, nonces := range seen[node].Pulses {
			for _, nonce := range nonces {
				pulses[id] = append(pulses[id], nonce+" on "+node)
			}
		}
		if s := seen[node]; s.Guests > len(s.Runs) {
			c.violated(Orphan, "", node, "%s has memory for %d guests, but its agent runs %d", node, s.Guests, len(s.Runs))
		}
		c.grows(node, seen[node].Gauges)
	}
	lists := map[string][]Row{}
	for _, r := range seen[nodes[0]].Lists {
		lists[r.Instance] = append(lists[r.Instance], r)
	}
	all := map[string]bool{}
	for _, ids := range [][]string{keys(c.instances), keys(runs), keys(lists), keys(pulses)} {
		for _, id := range ids {
			all[id] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		c.judge(id, lists[id], runs[id], pulses[id])
	}
	for _, name := range slices.Sorted(maps.Keys(c.groups)) {
		c.judgeGroup(name, slices.DeleteFunc(sorted(seen[nodes[0]].Lists), func(r Row) bool { return r.Group != name }))
	}
}

func (c *checker) judgeGroup(name string, members []Row) {
	versions, running := map[string]int{}, 0
	for _, r := range members {
		versions[r.Version]++
		if r.Status == "running" {
			running++
		}
	}
	switch size := c.groups[name]; {
	case len(versions) > 1:
		c.violated(TwoVersions, name, "", "%s has the versions %v: %s", name, versions, rows(members))
	case len(members) != size || running != size:
		c.violated(WrongSize, name, "", "%s must run %d times: %s", name, size, rows(members))
	}
}

// judge checks an instance, given its rows in ps, its rows from agents, and its printed nonces.
func (c *checker) judge(id string, lists, runs []Row, pulses []string) {
	alive := len(lists)+len(runs)+len(pulses) > 0
	evidence := fmt.Sprintf("%s: ps lists %s, agents run %s, output has %s", id, rows(lists), rows(runs), pulses)
	i := c.instances[id]
	if slices.ContainsFunc(slices.Concat(lists, runs), func(r Row) bool { return r.Group != "" }) {
		i = &instance{} // the leader has chosen its id
	}
	switch {
	case i == nil:
		c.violated(Stranger, id, "", "%s", evidence)
		return
	case i.ended && alive:
		c.violated(Resurrected, id, "", "%s; it was stopped", evidence)
	case len(lists) > 1 || len(runs) > 1 || len(pulses) > 1:
		c.violated(Double, id, "", "%s", evidence)
	case i.mustRun() && (len(runs) != 1 || runs[0].Status != "running" || len(lists) != 1 || len(pulses) != 1):
		c.violated(Lost, id, i.node, "%s; it last ran on %s", evidence, i.node)
	case !slices.Equal(lists, runs):
		c.violated(Untrue, id, "", "%s", evidence)
	}
	if len(runs) == 1 {
		i.node = runs[0].Node
	}
}

func (c *checker) sameAnswers(nodes []string, seen map[string]Seen) {
	first := sorted(seen[nodes[0]].Lists)
	for _, node := range nodes[1:] {
		other := sorted(seen[node].Lists)
		if slices.Equal(first, other) {
			continue
		}
		c.violated(Disagree, "", node, "ps through %s additionally lists %s, and through %s %s",
			nodes[0], rows(without(first, other)), node, rows(without(other, first)))
	}
}

// Growth since the first observation beyond these limits is a leak. The load is the same in all
// rounds, so usage should be stable. The limits leave room for normal variation, but a leak per
// operation exceeds them after a few rounds.
const (
	moreGoroutines = 400
	moreFiles      = 150
	moreData       = 160 << 20 // the log of the databases grows for many rounds before it is compacted
)

func (c *checker) grows(node string, g Gauges) {
	first, known := c.first[node]
	if !known {
		c.first[node] = g
		return
	}
	for _, gauge := range []struct {
		what               string
		first, now, likely int64
	}{
		{"goroutines", int64(first.Goroutines), int64(g.Goroutines), moreGoroutines},
		{"open files", int64(first.OpenFiles), int64(g.OpenFiles), moreFiles},
		{"bytes of data", first.DataBytes, g.DataBytes, moreData},
	} {
		if gauge.first >= 0 && gauge.now > 2*gauge.first+gauge.likely {
			c.violated(Growth, "", node, "%s had %d %s after the first round, and now has %d", node, gauge.first,
				gauge.what, gauge.now)
		}
	}
}

func (c *checker) violated(problem, instance, node, format string, args ...any) {
	c.found = append(c.found, Violation{Round: c.round, Problem: problem, Instance: instance, Node: node,
		Details: fmt.Sprintf(format, args...)})
}

func keys[V any](m map[string]V) []string { return slices.Collect(maps.Keys(m)) }

func sorted(list []Row) []Row {
	return slices.SortedFunc(slices.Values(list), func(a, b Row) int {
		return strings.Compare(a.Instance+a.Node, b.Instance+b.Node)
	})
}

func without(list, other []Row) []Row {
	return slices.DeleteFunc(slices.Clone(list), func(r Row) bool { return slices.Contains(other, r) })
}

func rows(list []Row) string {
	if len(list) == 0 {
		return "nothing"
	}
	var each []string
	for _, r := range list {
		each = append(each, fmt.Sprintf("%s %s in generation %d on %s", r.Instance, r.Status, r.Generation, r.Node))
	}
	return strings.Join(each, ", ")
}
