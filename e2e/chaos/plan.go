package chaos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// Shape is the size of a storm.
type Shape struct {
	Nodes  int
	Rounds int
	// Approximate duration of the faults in a round.
	Strike time.Duration
	// Longest pause of a process. Most pauses are at most a third as long.
	LongestPause time.Duration
	// Kinds of faults to choose from.
	Faults []Kind
	// Each round has only one fault.
	OneAtATime bool
	// If there are any, each round has two overlapping faults, from these and from Faults. The
	// cluster must have three voters.
	Harms []Harm
}

// Overlaps reports whether each round has two overlapping faults.
func (s Shape) Overlaps() bool { return len(s.Harms) > 0 }

// Round holds the faults of a round.
type Round struct {
	Number int     `json:"number"`
	Faults []Fault `json:"faults"`
}

// Fault is a planned fault. Nodes are numbered from 0.
type Fault struct {
	Kind Kind `json:"kind"`
	// Start, relative to the round, and duration.
	At    time.Duration `json:"at"`
	Lasts time.Duration `json:"lasts"`
	// Affected nodes, or one side of a cut.
	Nodes []int `json:"nodes,omitempty"`
	// Affects the current leader, or Nodes if there is none.
	Leader bool `json:"leader,omitempty"`
	// For CutOneWay: drop packets to Nodes instead of those from Nodes.
	Inward bool `json:"inward,omitempty"`
	// For PowerLoss: when each of Nodes restarts.
	Starts []time.Duration `json:"starts,omitempty"`
	// For CutPairs.
	Pairs [][2]int `json:"pairs,omitempty"`
	// For Slow, Narrow and DropLarge.
	Weather rig.Weather `json:"weather,omitzero"`
	// For ClockStep: the offset in whole seconds.
	Step time.Duration `json:"step,omitempty"`
	// For faults that damage files: see [Harm]. Spot is the seed that chooses the file and the bytes.
	Target  Target `json:"target,omitempty"`
	Running bool   `json:"running,omitempty"`
	Spot    uint64 `json:"spot,omitempty"`
	// For the second of two overlapping faults: it strikes the node of the first, instead of another.
	SameNode bool `json:"same_node,omitempty"`
}

// String returns a short description.
func (f Fault) String() string {
	who := fmt.Sprint(f.Nodes)
	switch {
	case len(f.Pairs) > 0:
		who = fmt.Sprint(f.Pairs)
	case f.SameNode:
		who = "the same node"
	case f.Leader:
		who = "the leader"
	case f.Inward:
		who += " inward"
	}
	if f.Target != "" {
		who = fmt.Sprintf("%s on %s (running: %t)", f.Target, who, f.Running)
	}
	switch f.Kind {
	case Slow:
		who += fmt.Sprintf(" by %s and %g %% lost", f.Weather.Delay.Round(time.Millisecond), f.Weather.Lost)
	case Narrow:
		who += fmt.Sprintf(" to %d Mbit/s and %g %% lost", f.Weather.Rate/rig.Mbit, f.Weather.Lost)
	case DropLarge:
		who += fmt.Sprintf(" above %d bytes", f.Weather.Largest)
	case ClockStep:
		who += fmt.Sprintf(" by %s", f.Step)
	default:
	}
	return fmt.Sprintf("%s of %s at %s for %s", f.Kind, who, f.At.Round(time.Millisecond), f.Lasts.Round(time.Millisecond))
}

// Plan returns the faults of a storm, which depend only on the arguments. More rounds don't change
// the first ones.
func Plan(seed uint64, s Shape) []Round {
	if s.Overlaps() {
		return planOverlaps(seed, s)
	}
	// Each kind gets a round before one is repeated.
	deck := slices.Clone(s.Faults)
	random := rand.New(rand.NewPCG(seed, 0))
	random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
	if first, other := slices.Index(deck, PowerLoss), slices.Index(deck, Rollback); first >= 0 && other >= 0 {
		// These rounds have no other faults, so a short storm must not consist of them.
		apart := (first + len(deck)/2) % len(deck)
		deck[other], deck[apart] = deck[apart], deck[other]
	}
	security := slices.DeleteFunc(slices.Clone(securityFaults), func(k Kind) bool { return !slices.Contains(s.Faults, k) })
	rounds := make([]Round, s.Rounds)
	for i := range rounds {
		p := planner{rand.New(rand.NewPCG(seed, uint64(i)+1)), s}
		first := deck[i%len(deck)]
		rounds[i] = Round{Number: i + 1, Faults: p.round(first)}
		if first.alone() || len(security) == 0 {
			continue
		}
		next := p.fault(security[0])
		next.At = 0 // while there is a leader
		rounds[i].Faults = slices.Insert(rounds[i].Faults, 0, next)
		security = append(security[1:], security[0])
	}
	return rounds
}

// slowest is the maximum latency of a slow link.
const slowest = 200 * time.Millisecond

// planner draws the faults of one round.
type planner struct {
	*rand.Rand

	Shape
}

// round returns a fault of the given kind and up to two others.
func (p planner) round(first Kind) []Fault {
	if first == PowerLoss {
		return []Fault{p.powerLoss()}
	}
	if first.alone() {
		return []Fault{p.fault(first)}
	}
	faults := []Fault{p.fault(first)}
	if p.OneAtATime {
		return faults
	}
	var others []Kind
	for _, k := range p.Faults {
		// Two cuts at once would combine to an unplanned one.
		if !k.alone() && (!k.cuts() || !first.cuts()) {
			others = append(others, k)
		}
	}
	for range p.IntN(3) {
		if len(others) == 0 {
			break
		}
		next := others[p.IntN(len(others))]
		faults = append(faults, p.fault(next))
		if next.cuts() {
			others = slices.DeleteFunc(others, Kind.cuts)
		}
	}
	slices.SortStableFunc(faults, func(a, b Fault) int { return int(a.At - b.At) })
	return faults
}

func (p planner) fault(kind Kind) Fault {
	f := Fault{Kind: kind, At: p.between(0, p.Strike/3), Lasts: p.between(p.Strike/4, p.Strike*5/6)}
	order := p.Perm(p.Nodes)
	switch kind {
	case Pause:
		longest := p.LongestPause / 3
		if p.IntN(5) == 0 {
			longest = p.LongestPause
		}
		f.Lasts = p.between(time.Second, max(longest, 2*time.Second))
		f.Nodes, f.Leader = order, p.IntN(3) == 0
	case CutHalves:
		f.Nodes = order[:1+p.IntN(p.Nodes/2)]
	case CutOneWay:
		f.Nodes, f.Leader, f.Inward = order[:1], p.IntN(3) == 0, p.IntN(2) == 0
	case CutPairs:
		f.Pairs = p.pairs(order)
	case CutLeader:
		f.Nodes, f.Leader = order[:1], true
	case CutOne, BlockUDP:
		f.Nodes = order[:1]
	default:
		f.Nodes, f.Leader = order, p.IntN(3) == 0
	}
	switch kind {
	case Slow:
		f.Weather = rig.Weather{Delay: p.between(20*time.Millisecond, slowest), Lost: float64(1 + p.IntN(10)),
			Doubled: p.IntN(5), HeldUp: p.IntN(10), Seed: p.Uint64()}
	case Narrow:
		f.Weather = rig.Weather{Rate: rig.Mbit << p.IntN(5), Queue: p.between(20*time.Millisecond, 500*time.Millisecond),
			Delay: p.between(0, 10*time.Millisecond), Lost: float64(p.IntN(11)) / 10, Seed: p.Uint64()}
	case DropLarge:
		f.Weather = rig.Weather{Largest: 1280 + p.IntN(200)}
	case ClockStep:
		f.Step = time.Second * time.Duration(1+p.IntN(1<<p.IntN(13))) // an hour at most, and mostly far less
		if p.IntN(2) == 0 {
			f.Step = -f.Step
		}
	default:
	}
	return f
}

// powerLoss kills all and starts them one after the other, or some of them at once.
func (p planner) powerLoss() Fault {
	f := Fault{Kind: PowerLoss, At: p.between(p.Strike/3, p.Strike/2), Nodes: p.Perm(p.Nodes)}
	for range f.Nodes {
		f.Starts = append(f.Starts, p.between(0, p.Strike/2))
	}
	slices.Sort(f.Starts)
	f.Lasts = f.Starts[len(f.Starts)-1]
	return f
}

// pairs returns neighbors of a ring: of a small one a single pair, or else all would be alone.
func (p planner) pairs(ring []int) [][2]int {
	if len(ring) < 4 {
		return [][2]int{{ring[0], ring[1]}}
	}
	var pairs [][2]int
	for i, node := range ring {
		pairs = append(pairs, [2]int{node, ring[(i+1)%len(ring)]})
	}
	return pairs[:1+p.IntN(len(pairs))]
}

func (p planner) between(least, most time.Duration) time.Duration {
	if most <= least {
		return least
	}
	return least + time.Duration(p.Int64N(int64(most-least)))
}
