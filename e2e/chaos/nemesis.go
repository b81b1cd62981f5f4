package chaos

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// Injector injects faults of one kind.
type Injector interface {
	// Inject injects a fault into the nodes, or into the first suitable one, depending on the kind.
	// It returns the affected nodes, which may be none, and the steps that undo the fault.
	Inject(n *nemesis, f Fault, nodes []*rig.Node) (struck []*rig.Node, undo []step)
}

// step is an action to take some time after the start of a fault, or earlier if the round ends.
type step struct {
	after time.Duration
	do    func()
}

// nemesis injects the planned faults.
type nemesis struct {
	means

	field *field
	// leader finds the node that a fault of the leader strikes.
	leader func(ctx context.Context, down map[*rig.Node]bool) *rig.Node
	// Nodes that are killed or paused.
	down map[*rig.Node]bool
	// Nodes that are affected by other faults.
	struck map[Kind]map[*rig.Node]bool
	// Whether faults come in overlapping pairs, and the nodes of the round's last fault.
	overlaps bool
	before   []*rig.Node
	// The voters when the round began, if such faults could also strike other nodes.
	voters []*rig.Node
}

func newNemesis(f *field, m means) *nemesis {
	return &nemesis{means: m, field: f, leader: f.leader, down: map[*rig.Node]bool{},
		struck: map[Kind]map[*rig.Node]bool{Slow: {}, FullDisk: {}, HangDisk: {}, ClockStep: {}}}
}

// due is a step with its time and event.
type due struct {
	step

	at   time.Time
	what Event
}

// strike injects the faults of a round, and returns when all have ended.
func (n *nemesis) strike(ctx context.Context, r Round) error {
	if n.overlaps && n.field.voters < len(n.field.nodes) {
		n.voters = n.field.voting(ctx)
	}
	began := time.Now()
	var pending []due
	n.before = nil
	for _, f := range r.Faults {
		pending = append(pending, due{at: began.Add(f.At), step: step{do: func() {
			pending = append(pending, n.inject(ctx, f)...)
		}}})
	}
	defer func() { // undo the remaining faults if ctx was canceled
		for _, d := range pending {
			n.take(d)
		}
	}()
	for len(pending) > 0 {
		slices.SortStableFunc(pending, func(a, b due) int { return a.at.Compare(b.at) })
		next := pending[0]
		if err := waitUntil(ctx, next.at); err != nil {
			// Don't start further faults.
			pending = slices.DeleteFunc(pending, func(d due) bool { return d.what.What == "" })
			return fmt.Errorf("round %d: %w", r.Number, err)
		}
		pending = pending[1:]
		n.take(next)
	}
	return nil
}

func (n *nemesis) take(d due) {
	d.do()
	if d.what.What != "" {
		n.field.history.Add(d.what)
	}
}

// inject injects a fault, and returns the steps that undo it.
func (n *nemesis) inject(ctx context.Context, f Fault) []due {
	var nodes []*rig.Node
	for _, i := range f.Nodes {
		nodes = append(nodes, n.field.nodes[i])
	}
	if len(n.voters) > 1 && f.Spot%4 != 0 && !f.SameNode { // most faults strike nodes with data
		nodes = slices.DeleteFunc(nodes, func(node *rig.Node) bool { return !slices.Contains(n.voters, node) })
	}
	if f.Leader {
		if leader := n.leaderFor(ctx, f); leader != nil {
			nodes = slices.DeleteFunc(nodes, func(other *rig.Node) bool { return other == leader })
			nodes = slices.Insert(nodes, 0, leader)
			if !n.overlaps && (f.Kind == CutLeader || f.Kind == CutOneWay) {
				nodes = nodes[:1]
			}
		}
	}
	if n.overlaps {
		nodes = []*rig.Node{Victim(f, nodes, n.before)}
	}
	began := time.Now()
	struck, undo := injectors[f.Kind].Inject(n, f, nodes)
	n.before = struck
	e := Event{What: Struck, Fault: &f, Nodes: names(struck), Took: time.Since(began)}
	if len(struck) == 0 {
		e.What = Skipped
	}
	n.field.history.Add(e)
	n.field.logf("  %s: %s, nodes %s", e.What, f, names(struck))
	var dues []due
	for _, s := range undo {
		dues = append(dues, due{step: s, at: began.Add(s.after), what: Event{What: Undone, Fault: &f, Nodes: names(struck)}})
	}
	return dues
}

// leaderFor returns the leader of the group that a fault damages, or else the usual one.
func (n *nemesis) leaderFor(ctx context.Context, f Fault) *rig.Node {
	switch f.Target.group() {
	case AllKeys.group():
		return n.field.groupLeader(ctx, n.down, "wasmatrix_kv_replica_is_leader")
	case AllDatabases.group():
		return n.field.databaseLeader(ctx, n.down)
	}
	return n.leader(ctx, n.down)
}

// free returns the first node that is neither killed nor paused, or nil.
func (n *nemesis) free(nodes []*rig.Node) *rig.Node {
	for _, node := range nodes {
		if !n.down[node] {
			return node
		}
	}
	return nil
}

// fresh returns the first running node that is not yet affected by this kind of fault, or nil.
func (n *nemesis) fresh(kind Kind, nodes []*rig.Node) *rig.Node {
	return n.free(n.without(kind, nodes))
}

// without returns the nodes that are not affected by a kind of fault.
func (n *nemesis) without(kind Kind, nodes []*rig.Node) []*rig.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(node *rig.Node) bool { return n.struck[kind][node] })
}

// start restarts a killed node, unless its disk is full. In that case, it restarts when the disk
// has space again.
func (n *nemesis) start(node *rig.Node) {
	if n.struck[FullDisk][node] {
		return
	}
	node.Restart()
	delete(n.down, node)
}

// others returns all nodes except these.
func (n *nemesis) others(nodes []*rig.Node) []*rig.Node {
	return slices.DeleteFunc(slices.Clone(n.field.nodes), func(node *rig.Node) bool { return slices.Contains(nodes, node) })
}

func waitUntil(ctx context.Context, at time.Time) error {
	timer := time.NewTimer(time.Until(at))
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func names(nodes []*rig.Node) []string {
	var all []string
	for _, n := range nodes {
		all = append(all, n.Name)
	}
	return all
}
