package cluster

import (
	"cmp"
	"slices"
)

// votersView is the input of planVoters: plain values, so that the decision is a pure function.
type votersView struct {
	Self   string     `json:"self"`   // the leader
	Target int        `json:"target"` // maximum number of voters; odd
	Nodes  []nodeView `json:"nodes"`
	// Instances of a node that is gone wait for another node. Only the voters know them.
	Moving bool `json:"moving,omitempty"`
}

// nodeView is one node in a votersView.
type nodeView struct {
	ID    string `json:"id"`
	Voter bool   `json:"voter,omitempty"`
	Alive bool   `json:"alive,omitempty"`
	Left  bool   `json:"left,omitempty"`
	// Has been in this state for the settle time. A node without a vote must also answer the leader.
	Settled bool `json:"settled,omitempty"`
}

// voterChange is one step: a node that becomes a voter or stops being one.
type voterChange struct {
	Promote string `json:"promote,omitempty"`
	Demote  string `json:"demote,omitempty"`
}

// after returns the view as it is once a step has been taken.
func (v votersView) after(step voterChange) votersView {
	v.Nodes = slices.Clone(v.Nodes)
	for n := range v.Nodes {
		switch v.Nodes[n].ID {
		case step.Promote:
			v.Nodes[n].Voter = true
		case step.Demote:
			v.Nodes[n].Voter = false
		}
	}
	return v
}

// promotions returns the nodes that the next steps make voters. Only together do they reach an odd
// number of voters.
func promotions(v votersView) (ids []string) {
	for range 2 * len(v.Nodes) { // a node gains and loses its vote at most once
		step := planVoters(v)
		if step == (voterChange{}) {
			break
		}
		if step.Promote != "" {
			ids = append(ids, step.Promote)
		}
		v = v.after(step)
	}
	return ids
}

// planVoters returns the next step towards the right set of voters, or nothing. Raft can safely
// change only one voter at a time, so the caller takes the step and asks again.
//
// A dead voter is replaced at once, in two steps: its replacement is promoted, and then the dead
// voter is demoted. The second step never waits. Among an even number of voters a dead one only
// raises the majority: without it the cluster tolerates as many failures as if it came back.
//
// Without a replacement, a dead voter keeps its vote until it has settled. Live voters keep theirs
// while instances are moving. So does the second of two, whatever gossip says: without it, there
// would be no leader. No step leaves fewer live voters than a majority of the new configuration.
func planVoters(v votersView) voterChange {
	nodes := slices.Clone(v.Nodes)
	slices.SortFunc(nodes, func(a, b nodeView) int { return cmp.Compare(a.ID, b.ID) })
	var voters, live, present int
	var candidate, departed, dead, gone, spare string
	for _, n := range nodes {
		settledAlive := n.Alive && n.Settled && !n.Left
		if settledAlive {
			present++
		}
		switch {
		case n.Voter:
			voters++
			switch {
			case n.Left:
				departed = cmp.Or(departed, n.ID)
			case n.Alive:
				live++
				if n.ID != v.Self {
					spare = n.ID // the highest id goes first
				}
			case n.Settled:
				dead, gone = cmp.Or(dead, n.ID), cmp.Or(gone, n.ID)
			default:
				dead = cmp.Or(dead, n.ID)
				present++ // it may be back in a moment
			}
		case settledAlive && candidate == "":
			candidate = n.ID
		}
	}
	want := target(v.Target, max(present, live))
	safe := func(voters, live int) bool { return live >= voters/2+1 }
	if voters == 2 && v.Moving {
		dead, gone = "", ""
	}
	switch {
	case departed != "" && departed != v.Self && safe(voters-1, live):
		return voterChange{Demote: departed}
	case dead != "" && voters%2 == 0 && safe(voters-1, live):
		return voterChange{Demote: dead}
	case live < want && candidate != "" && safe(voters+1, live+1):
		return voterChange{Promote: candidate}
	case gone != "" && live >= want && safe(voters-1, live):
		return voterChange{Demote: gone}
	case live > want && spare != "" && !v.Moving && safe(voters-1, live-1):
		return voterChange{Demote: spare}
	}
	return voterChange{}
}

// target returns how many voters n live nodes should have: an odd number, at most wanted. Fewer
// than three nodes have one voter, because two voters tolerate no failure and fail twice as often.
func target(wanted, n int) int {
	n = min(n, wanted)
	if n < 3 {
		return 1
	}
	if n%2 == 0 {
		n--
	}
	return n
}
