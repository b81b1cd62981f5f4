package succession

import (
	"cmp"
	"slices"
	"time"
)

// farMargin is by how much a leader's round trip must exceed twice that of its heir. Distances
// count in steps of this size.
const farMargin = 10 * time.Millisecond

// View holds what a leader knows about the voters of its group.
type View struct {
	Leader string
	Voters map[string]Voter // by node id; includes the leader
	// LeastDistance is the leader's distance by its fastest pings. A busy host delays many pings, but
	// hardly all of them. It is 0 if distances don't count at present.
	LeastDistance time.Duration
	// SlowLink is set if the scores of both ends have found a link of the leader slow.
	SlowLink bool
}

// Voter describes one voter. The zero value is a good leader.
type Voter struct {
	Flaw Flaw // the worst one
	// FaultyLinks counts its links that are broken, are slow or lose large packets.
	FaultyLinks int
	// NoHandshake is set if it is alive, but the leader's new connections to it fail.
	NoHandshake bool
	// Distance is its usual round trip to a majority of the voters, or 0 if that isn't known.
	Distance time.Duration
	// LastIndex is the end of its log, or 0 if the leader hasn't asked.
	LastIndex uint64
}

// Flaw is a reason for which a voter should not lead.
type Flaw int

// The flaws, from the mildest to the worst.
const (
	None Flaw = iota
	Cramped
	Unfit
	Silent
	Replaced
	Damaged
	Gone
)

// String describes a voter that has the flaw.
func (f Flaw) String() string {
	return [...]string{
		None:     "it is well",
		Cramped:  "its disk is nearly full",
		Unfit:    "its host is sick, it is draining, or its clock is off",
		Silent:   "gossip takes it for dead",
		Replaced: "another node is taking its vote",
		Damaged:  "its copy is damaged",
		Gone:     "it is leaving",
	}[f]
}

// Mark gives a voter a flaw, unless it has a worse one.
func (v *View) Mark(nodeID string, f Flaw) {
	voter := v.Voters[nodeID]
	voter.Flaw = max(voter.Flaw, f)
	v.Voters[nodeID] = voter
}

// Reason says why another voter would lead better.
type Reason int

// The reasons, from the least urgent to the most urgent.
const (
	Stays      Reason = iota // no voter would
	Far                      // the heir is much nearer to a majority
	FaultyLink               // the heir has fewer faulty links
	SlowLink                 // the same, and a score has confirmed a fault
	Flawed                   // the leader has a worse flaw than the heir
)

// Heirs returns the ids of the voters that would lead better than the leader, the best first. All
// of them are better for the reason that it returns.
func (v *View) Heirs() (heirs []string, why Reason) {
	for id := range v.Voters {
		switch reason := v.reasonFor(id); {
		case reason > why:
			heirs, why = []string{id}, reason
		case reason == why && why != Stays:
			heirs = append(heirs, id)
		}
	}
	slices.SortFunc(heirs, func(idA, idB string) int {
		a, b := v.Voters[idA], v.Voters[idB]
		return cmp.Or(
			cmp.Compare(a.Flaw, b.Flaw), cmp.Compare(a.FaultyLinks, b.FaultyLinks),
			cmp.Compare(a.Distance/farMargin, b.Distance/farMargin), cmp.Compare(b.LastIndex, a.LastIndex), cmp.Compare(idA, idB),
		)
	})
	return heirs, why
}

// reasonFor compares a voter with the leader. It compares the voter's usual distance with the
// leader's least one, so neither load nor a change of all links moves a leader.
func (v *View) reasonFor(nodeID string) Reason {
	leader, other := v.Voters[v.Leader], v.Voters[nodeID]
	switch {
	case other.Flaw < leader.Flaw:
		return Flawed
	case nodeID == v.Leader || other.Flaw != None || other.FaultyLinks > leader.FaultyLinks:
		return Stays
	case other.FaultyLinks < leader.FaultyLinks && v.SlowLink:
		return SlowLink
	case other.FaultyLinks < leader.FaultyLinks:
		return FaultyLink
	case other.Distance > 0 && v.LeastDistance >= 2*other.Distance+farMargin:
		return Far
	}
	return Stays
}

// Explain says why the leader hands over to an heir.
func (v *View) Explain(heir string) string {
	switch v.reasonFor(heir) {
	case Flawed:
		return v.Voters[v.Leader].Flaw.String()
	case Far:
		return "its round trip to a majority takes " + v.Voters[v.Leader].Distance.String() +
			", and that of the peer " + v.Voters[heir].Distance.String()
	default:
		return "it has more faulty links than the peer"
	}
}
