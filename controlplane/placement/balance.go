package placement

import (
	"cmp"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Resident describes a live instance to [Balance].
type Resident struct {
	Instance *pb.Instance
	// Peak is the most memory that it has used, in bytes.
	Peak uint64
	// Fixed instances only count on their nodes.
	Fixed bool
	// Costly instances lose state or connections when they move.
	Costly bool
	// Home is the id of the node from which a drain has moved it. If set, it moves to no other node.
	Home string
}

// Move is a step of a plan.
type Move struct {
	Instance     *pb.Instance
	ToID, ToName string
	Gain         Gain
}

// Gain is what a move achieves, in words for users.
type Gain string

// The gains, from the most important one to the least.
const (
	Spreads  Gain = "to spread its copies"
	NearData Gain = "to be near its data"
	Returns  Gain = "to return after a drain"
	Relieves Gain = "to even out the load"
)

// Balance returns moves that improve where instances run, at most one for each instance. They must
// be made in order, since one may free the room for the next. It is pure.
func Balance(nodes []Candidate, residents []Resident) []Move {
	b := balancer{nodes: slices.Clone(nodes), counts: map[string][]int{}, weights: make([]float64, len(nodes))}
	residents = slices.SortedFunc(slices.Values(residents), func(x, y Resident) int {
		return cmp.Compare(x.Instance.GetInstanceId(), y.Instance.GetInstanceId())
	})
	for _, r := range residents {
		b.enter(r)
	}
	// It takes the fewest moves to begin where a name has the most copies.
	slices.SortStableFunc(b.movable, func(x, y movable) int { return cmp.Or(trueFirst(y.Costly, x.Costly), y.rank-x.rank) })
	for {
		if !slices.ContainsFunc([]Gain{Spreads, NearData, Returns, Relieves}, b.pass) {
			return slices.DeleteFunc(b.moves, func(m Move) bool { return m.ToID == m.Instance.GetNodeId() })
		}
	}
}

// balancer holds the nodes as they are after the moves so far.
type balancer struct {
	nodes   []Candidate
	weights []float64        // of the instances on each node
	counts  map[string][]int // by name, the instances on each node
	movable []movable
	moves   []Move
}

type movable struct {
	Resident

	from   int     // the index of its node
	rank   int     // it is the first, second, ... instance of its name there
	weight float64 // its memory in bytes
	tries  int     // how many targets it has had
	move   int     // the index of its move, once it has a target
}

// mostTries limits how often the target of an instance is revised.
const mostTries = 4

func (b *balancer) enter(r Resident) {
	spec := r.Instance.GetSpec()
	at := slices.IndexFunc(b.nodes, func(c Candidate) bool { return c.NodeID == r.Instance.GetNodeId() })
	if at < 0 {
		return
	}
	if b.counts[spec.GetName()] == nil {
		b.counts[spec.GetName()] = make([]int, len(b.nodes))
	}
	weight := float64(max(fact.PlannedMemory(spec, r.Peak), leastMemory))
	b.counts[spec.GetName()][at]++
	b.weights[at] += weight
	if !r.Fixed && b.nodes[at].Refusal == "" {
		b.movable = append(b.movable, movable{Resident: r, from: at, rank: b.counts[spec.GetName()][at], weight: weight})
	}
}

// pass plans the moves with a gain, and reports whether there are any.
func (b *balancer) pass(gain Gain) (found bool) {
	for n := range b.movable {
		m := &b.movable[n]
		// The target of an instance that holds memory is final, as later moves count on its room.
		if m.tries == mostTries || m.tries > 0 && (m.Costly || fact.HeldMemory(m.Instance.GetSpec()) > 0) {
			continue
		}
		to := b.target(*m, gain)
		if to < 0 {
			continue
		}
		spec := m.Instance.GetSpec()
		b.nodes[m.from].remove(spec, m.Peak)
		b.nodes[to].add(spec)
		b.weights[m.from] -= m.weight
		b.weights[to] += m.weight
		b.counts[spec.GetName()][m.from]--
		b.counts[spec.GetName()][to]++
		if m.tries == 0 {
			m.move, b.moves = len(b.moves), append(b.moves, Move{Instance: m.Instance, Gain: gain})
		}
		b.moves[m.move].ToID, b.moves[m.move].ToName = b.nodes[to].NodeID, b.nodes[to].Name
		m.from, m.tries, found = to, m.tries+1, true
	}
	return found
}

// target returns the index of the best node on which an instance has a gain, or -1.
func (b *balancer) target(m movable, gain Gain) int {
	spec, best := m.Instance.GetSpec(), -1
	count := b.counts[spec.GetName()]
	for n := range b.nodes {
		c := &b.nodes[n]
		c.peak = m.Peak
		if n == m.from || m.Home != "" && m.Home != c.NodeID || c.Sick || c.Crowded || b.gain(m, n) != gain {
			continue
		}
		if reason, _ := Refuses(*c, spec); reason != "" {
			continue
		}
		if best < 0 || cmp.Or(count[n]-count[best], b.nodes[best].nearness(spec)-c.nearness(spec),
			cmp.Compare(b.load(n, m.weight), b.load(best, m.weight))) < 0 {
			best = n
		}
	}
	return best
}

// gain returns what it achieves to move an instance to a node, or "".
func (b *balancer) gain(m movable, to int) Gain {
	spec, from := m.Instance.GetSpec(), b.nodes[m.from]
	from.peak = m.Peak
	from.remove(spec, m.Peak)
	count, nearer := b.counts[spec.GetName()], b.nodes[to].nearness(spec)-from.nearness(spec)
	switch objects := fact.RunsObjects(spec); {
	case count[to] >= count[m.from]:
	case objects && from.Data != nil && from.Data.Leaders[capability.DatabasesGroup] == from.NodeID: // they run there
	case count[to]+1 < count[m.from]:
		return Spreads
	case objects: // each voter keeps one
	case from.Data == nil && nearer > 0: // leaders change too often to follow them
		return NearData
	case m.Home != "" && count[to]+1 < slices.Max(count): // another copy may be waiting for its place
		return Returns
	case nearer < 0:
	case m.Home != "" && !m.Costly:
		return Returns
	// The margin keeps a small change of measured memory from undoing the move.
	case b.load(to, m.weight) < b.load(m.from, 0) && b.load(to, 0) <= b.load(m.from, -1.5*m.weight):
		return Relieves
	}
	return ""
}

// load returns the share of a node's memory that its instances would weigh with so many more bytes.
func (b *balancer) load(n int, more float64) float64 {
	const unlimited = 1 << 40
	return (b.weights[n] + more) / float64(cmp.Or(b.nodes[n].MaxMemory, unlimited))
}
