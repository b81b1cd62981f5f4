package chaos

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Target names the files that a fault damages, as GROUP or GROUP/PART. A group is what a node
// replaces as a whole.
type Target string

// The targets in the data directory of a voter.
const (
	MetadataLog       Target = "metadata/log"
	MetadataSnapshots Target = "metadata/snapshots"
	AllKeys           Target = "keys"
	KeysLog           Target = "keys/log"
	KeysSnapshots     Target = "keys/snapshots"
	KeyFiles          Target = "keys/files"
	AllDatabases      Target = "databases"
	DatabasesLog      Target = "databases/log"
	DatabaseFiles     Target = "databases/files"
	DatabaseSnapshots Target = "databases/snapshots"
	DatabaseHistory   Target = "databases/history"
	BlobFiles         Target = "blobs"
	Journal           Target = "instances/journal"
	Copies            Target = "instances/copies"
	Claims            Target = "claims"
)

func (t Target) group() string {
	group, _, _ := strings.Cut(string(t), "/")
	return group
}

// Harm is a kind of fault, with what it does to files.
type Harm struct {
	Kind   Kind
	Target Target
	// The node keeps running. Otherwise it is killed first, and started later.
	Running bool
}

// Harms returns each combination of kinds and targets.
func Harms(kinds []Kind, running bool, targets ...Target) (all []Harm) {
	for _, kind := range kinds {
		for _, target := range targets {
			all = append(all, Harm{kind, target, running})
		}
	}
	return all
}

// destroys reports whether a fault destroys a copy of data.
func (h Harm) destroys() bool { return h.Kind == Wipe || h.Target != "" }

// survivable reports whether three hosts can heal after both faults: no group loses two copies. Two
// cuts are excluded too, since they would combine to an unplanned one.
func survivable(a, b Harm) bool {
	if a.destroys() && b.destroys() {
		return a.Kind != Wipe && b.Kind != Wipe && a.Target.group() != b.Target.group()
	}
	return !a.Kind.cuts() || !b.Kind.cuts()
}

// planOverlaps returns rounds with two faults, of which the second begins during the first.
func planOverlaps(seed uint64, s Shape) []Round {
	var outages []Harm
	for _, kind := range s.Faults {
		outages = append(outages, Harm{Kind: kind})
	}
	// Each fault gets a round before one is repeated.
	deck := slices.Concat(s.Harms, outages)
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
	rounds := make([]Round, s.Rounds)
	for i := range rounds {
		p := planner{rand.New(rand.NewPCG(seed, uint64(i)+1)), s}
		pair := [2]Harm{deck[i%len(deck)]}
		partners := outages
		if len(outages) == 0 || p.IntN(3) == 0 {
			partners = deck
		}
		partners = slices.DeleteFunc(slices.Clone(partners), func(h Harm) bool { return !survivable(pair[0], h) })
		if pair[1] = (Harm{Kind: Kill}); len(partners) > 0 {
			pair[1] = partners[p.IntN(len(partners))]
		}
		if p.IntN(2) == 0 {
			pair[0], pair[1] = pair[1], pair[0]
		}
		rounds[i] = Round{Number: i + 1, Faults: p.overlap(pair)}
	}
	return rounds
}

func (p planner) overlap(pair [2]Harm) []Fault {
	at := [2]time.Duration{p.between(p.Strike/8, p.Strike/4)}
	// Some second faults come before the cluster has noticed the first.
	at[1] = at[0] + p.between(0, []time.Duration{p.Strike / 20, p.Strike / 2}[p.IntN(2)])
	faults := make([]Fault, len(pair))
	for n, h := range pair {
		f := p.fault(h.Kind)
		f.At, f.Lasts = at[n], at[1]-at[n]+p.between(p.Strike/10, p.Strike/2)
		f.Nodes, f.Target, f.Running, f.Spot = p.Perm(p.Nodes), h.Target, h.Running, p.Uint64()
		faults[n] = f
	}
	// A node may also fail while it heals.
	faults[1].SameNode = pair[0].Running && !pair[1].destroys() && p.IntN(3) == 0
	return faults
}

// Victim returns the node that a fault of an overlapping pair strikes. nodes are those of the
// fault, with the leader first if it should be struck. before has those of the round's first fault.
func Victim[N comparable](f Fault, nodes, before []N) N {
	if len(before) != 1 {
		return nodes[0]
	}
	return nodes[slices.IndexFunc(nodes, func(n N) bool { return (n == before[0]) == f.SameNode })]
}
