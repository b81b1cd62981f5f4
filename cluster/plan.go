package cluster

import (
	"cmp"
	"slices"
)

// votersView is the input of planVoters: plain values, so that the decision is a pure function.
type votersView struct {
	Self   string     `json:"self"`   // the leader
	Target int        `json:"target"` // maximum number of voters; odd
	Least  int        `json:"least"`  // the steps don't go below so many voters; odd, at most Target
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
	// Keeps a copy without a vote.
	Standby bool `json:"standby,omitempty"`
	// An operator has removed or revoked it. It counts as left, too.
	Removed bool `json:"removed,omitempty"`
	// Has been in this state for the settle time. A node without a vote must also answer the leader.
	Settled bool `json:"settled,omitempty"`
}

// voterChange is one step. It names at most one node.
type voterChange struct {
	Promote string `json:"promote,omitempty"`
	Demote  string `json:"demote,omitempty"`  // a voter or standby that is no longer a member
	Standby string `json:"standby,omitempty"` // a node that gets a copy without a vote
}

// after returns the view as it is once a step has been taken.
func (v votersView) after(step voterChange) votersView {
	v.Nodes = slices.Clone(v.Nodes)
	for n := range v.Nodes {
		switch v.Nodes[n].ID {
		case step.Promote:
			v.Nodes[n].Voter, v.Nodes[n].Standby = true, false
		case step.Demote:
			v.Nodes[n].Voter, v.Nodes[n].Standby = false, false
		case step.Standby:
			v.Nodes[n].Standby = true
		}
	}
	return v
}

// promotions returns the nodes that the next steps make voters. Only together do they reach an odd
// number of voters.
func promotions(v votersView) (ids []string) {
	for range 4 * len(v.Nodes) { // a node gains and loses its vote and its copy at most once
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
// Without a replacement, a missing voter keeps its vote if there would be fewer than v.Least. Two
// live voters of three tolerate no further failure, but everything that they acknowledge is on two
// disks, and any two of the three can continue.
//
// Above that number, a dead voter keeps its vote until it has settled. Live voters keep theirs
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
		case settledAlive && (candidate == "" || n.Standby):
			candidate = n.ID
		}
	}
	want := max(target(v.Target, max(present, live)), v.Least)
	safe := func(voters, live int) bool { return live >= voters/2+1 }
	if voters <= v.Least {
		departed, dead, gone, spare = "", "", "", ""
	}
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
	return planStandby(nodes, voters)
}

// planStandby returns the next step towards one standby beside a single voter, and none otherwise.
// A standby that is absent stays one until there is another node.
func planStandby(nodes []nodeView, voters int) voterChange {
	var candidate, present, absent string
	for _, n := range nodes {
		switch {
		case n.Standby && (voters > 2 || n.Removed || present != ""):
			return voterChange{Demote: n.ID}
		case n.Standby && (n.Alive || !n.Settled):
			present = n.ID
		case n.Standby:
			absent = n.ID
		case !n.Voter && n.Alive && n.Settled:
			candidate = cmp.Or(candidate, n.ID)
		}
	}
	switch {
	case present != "":
		return voterChange{Demote: absent}
	case voters == 1:
		return voterChange{Standby: candidate}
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
