package health

import (
	"cmp"
	"maps"
	"slices"
)

// Node is what gossip says about a node.
type Node struct {
	ID           string
	Voter, Alive bool
	// A node can't stand in for another voter if it lacks a copy of some data, or if a write to its
	// disk is stuck.
	LacksCopy, Stuck bool
	Findings         []Finding
}

// Verdict is the reason for which a node is set aside.
type Verdict struct {
	Finding

	// Witnesses has the ids of the nodes that have measured it.
	Witnesses []string
}

// The severities of a suspect. That of a healthy node is 0.
const (
	onProbation = iota + 1
	acute
	stuck
)

// Decide returns the nodes that are set aside, by id.
//
// A node is suspected by its own finding, or by those of most voters, and of at least two. It is
// set aside if most voters are well without it, and fewer than half of the live ones are set aside.
// A milder case is well enough to stand in for a worse one.
func Decide(nodes []Node) map[string]Verdict {
	voters, alive := 0, 0
	for _, n := range nodes {
		if n.Voter {
			voters++
		}
		if n.Alive {
			alive++
		}
	}
	suspects, severity := suspect(nodes, voters), map[string]int{}
	for _, n := range nodes {
		switch v, suspected := suspects[n.ID]; {
		case !suspected:
		case !v.Acute:
			severity[n.ID] = onProbation
		case !n.Stuck:
			severity[n.ID] = acute
		default:
			severity[n.ID] = stuck
		}
	}
	aside, room := map[string]Verdict{}, max(1, (alive-1)/2)
	for _, v := range slices.SortedFunc(maps.Values(suspects), func(a, b Verdict) int {
		return cmp.Or(cmp.Compare(severity[b.NodeID], severity[a.NodeID]), cmp.Compare(a.NodeID, b.NodeID))
	}) {
		well := 0
		for _, n := range nodes {
			if n.Voter && n.Alive && !n.LacksCopy && !n.Stuck && severity[n.ID] < severity[v.NodeID] {
				well++
			}
		}
		if 2*well > voters && len(aside) < room {
			aside[v.NodeID] = v
		}
	}
	return aside
}

// suspect returns the verdicts that have enough witnesses, by node id.
func suspect(nodes []Node, voters int) map[string]Verdict {
	own, accused := map[string]Verdict{}, map[string][]Verdict{}
	for _, n := range nodes {
		told := map[string]bool{} // a node counts once, whatever it repeats
		for _, f := range n.Findings {
			switch v := (Verdict{f, []string{n.ID}}); {
			case !n.Alive || told[f.NodeID]:
			case f.NodeID == n.ID:
				own[n.ID] = v
			case n.Voter:
				accused[f.NodeID] = append(accused[f.NodeID], v)
			}
			told[f.NodeID] = true
		}
	}
	suspects, needed := own, max(2, voters/2+1)
	for _, n := range nodes {
		all := accused[n.ID]
		if len(all) < needed {
			continue
		}
		slices.SortFunc(all, func(a, b Verdict) int {
			return cmp.Or(acuteFirst(a.Finding, b.Finding), cmp.Compare(a.Witnesses[0], b.Witnesses[0]))
		})
		v := Verdict{Finding: all[0].Finding}
		v.Acute = all[needed-1].Acute
		for _, one := range all {
			v.Witnesses = append(v.Witnesses, one.Witnesses...)
		}
		if v.Acute || !own[n.ID].Acute {
			suspects[n.ID] = v
		}
	}
	return suspects
}
