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

	// How many bytes its copy of the data may have; 0 if that isn't known.
	Room int64 `json:"room,omitempty"`
	// The fields below are set only if the cluster has more than a little data.
	Awaited  bool `json:"awaited,omitempty"`   // it has a copy, and still time to return if it is missing
	TooSmall bool `json:"too_small,omitempty"` // it can't hold the data
	Cramped  bool `json:"cramped,omitempty"`   // it has had hardly enough room, or less, for a while
	Roomy    bool `json:"roomy,omitempty"`     // the data can grow there
	HasCopy  bool `json:"has_copy,omitempty"`  // its disk has much of the data, maybe outdated
	Copying  bool `json:"copying,omitempty"`   // it lacks a part of the data
}

// eligible reports whether a node without a vote may get one, or a copy.
func (n nodeView) eligible() bool { return !n.Voter && n.Alive && n.Settled && !n.Left && !n.TooSmall }

// byMerit orders nodes: the first one gets a vote first, and the last one loses its vote first.
func byMerit(a, b nodeView) int {
	prefer := func(a, b bool) int {
		switch {
		case a == b:
			return 0
		case a:
			return -1
		}
		return 1
	}
	return cmp.Or(
		prefer(!a.Cramped, !b.Cramped), prefer(a.Standby, b.Standby), prefer(a.HasCopy, b.HasCopy),
		cmp.Compare(b.Room, a.Room), cmp.Compare(a.ID, b.ID),
	)
}

// voterChange is one step. It names at most one node.
type voterChange struct {
	Promote string `json:"promote,omitempty"`
	Demote  string `json:"demote,omitempty"`   // a voter or standby that is no longer a member
	Standby string `json:"standby,omitempty"`  // a node that gets a copy without a vote
	MakeWay bool   `json:"make_way,omitempty"` // the leader hands over, so that the next one can replace it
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
		if step == (voterChange{}) || step.MakeWay {
			break
		}
		if step.Promote != "" {
			ids = append(ids, step.Promote)
		}
		v = v.after(step)
	}
	return ids
}

// awaited returns the missing voter that keeps its vote although another node could take it, or "".
// The cluster waits for only one voter, and not in the middle of a change.
func (v votersView) awaited() string {
	voters := slices.DeleteFunc(slices.Clone(v.Nodes), func(n nodeView) bool { return !n.Voter })
	odd := len(voters)%2 == 1
	missing := slices.DeleteFunc(voters, func(n nodeView) bool { return n.Alive })
	isSpare := func(n nodeView) bool { return !n.Voter && n.Alive && !n.TooSmall }
	if odd && len(missing) == 1 && missing[0].Awaited && slices.ContainsFunc(v.Nodes, isSpare) {
		return missing[0].ID
	}
	return ""
}

// tooSmall returns the live nodes that lack the data, and would get it if they had room.
func (v votersView) tooSmall() (ids []string) {
	if !slices.ContainsFunc(v.Nodes, func(n nodeView) bool { return n.TooSmall }) {
		return nil
	}
	enlarged := v
	enlarged.Nodes = slices.Clone(v.Nodes)
	for n := range enlarged.Nodes {
		enlarged.Nodes[n].TooSmall, enlarged.Nodes[n].Awaited = false, false
	}
	chosen := append(promotions(enlarged), planVoters(enlarged).Standby)
	for _, n := range v.Nodes {
		if n.TooSmall && n.Alive && ((n.Voter || n.Standby) && n.Copying || contains(chosen, n.ID)) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// planVoters returns the next step towards the right set of voters, or nothing. Raft can safely
// change only one voter at a time, so the caller takes the step and asks again.
//
// While a voter is awaited, nothing changes.
//
// Any other dead voter is replaced in two steps: its replacement is promoted, and then the dead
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
	if v.awaited() != "" {
		return voterChange{}
	}
	nodes := slices.SortedFunc(slices.Values(v.Nodes), byMerit)
	// Of several missing voters, one whose time is up goes first.
	overdue := slices.ContainsFunc(nodes, func(n nodeView) bool { return n.Voter && !n.Alive && !n.Awaited })
	var voters, live, present int
	var candidate, departed, dead, gone, spare string
	for _, n := range nodes {
		if n.eligible() || n.Voter && n.Alive && n.Settled {
			present++
		}
		switch {
		case n.Voter:
			voters++
			switch {
			case !n.Alive && n.Awaited && overdue:
				present++
			case n.Left:
				departed = cmp.Or(departed, n.ID)
			case n.Alive:
				live++
				if n.ID != v.Self {
					spare = n.ID
				}
			case n.Settled:
				dead, gone = cmp.Or(dead, n.ID), cmp.Or(gone, n.ID)
			default:
				dead = cmp.Or(dead, n.ID)
				present++ // it may be back in a moment
			}
		case n.eligible():
			candidate = cmp.Or(candidate, n.ID)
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
	if voters == want && voters > 1 && !v.Moving {
		return cmp.Or(planStandby(nodes, voters), planExchange(nodes, v.Self))
	}
	return planStandby(nodes, voters)
}

// planExchange returns the first step that replaces a cramped voter by a roomy node. After the
// promotion, there is one voter too many, and the cramped one has the least merit. An exchange
// begins only while all other voters are alive, and none of them is getting the data.
func planExchange(nodes []nodeView, leader string) voterChange {
	var better string
	var cramped []string
	for _, n := range nodes {
		switch {
		case n.eligible() && n.Roomy:
			better = cmp.Or(better, n.ID)
		case !n.Voter:
		case !n.Alive || !n.Settled || n.Copying && !n.Cramped:
			return voterChange{}
		case n.Cramped:
			cramped = append(cramped, n.ID)
		}
	}
	switch {
	case better == "" || len(cramped) == 0:
		return voterChange{}
	case slices.Equal(cramped, []string{leader}):
		return voterChange{MakeWay: true}
	}
	return voterChange{Promote: better}
}

// planStandby returns the next step towards one standby beside a single voter, and none otherwise.
// A standby that is absent or too small stays one until there is another node, and no node with a
// copy is awaited.
func planStandby(nodes []nodeView, voters int) voterChange {
	var candidate, present, absent string
	waits := slices.ContainsFunc(nodes, func(n nodeView) bool { return !n.Voter && n.Awaited && (!n.Alive || !n.Settled) })
	for _, n := range nodes {
		switch {
		case n.Standby && (voters > 2 || n.Removed || present != ""):
			return voterChange{Demote: n.ID}
		case n.Standby && (n.Alive || !n.Settled) && (!n.TooSmall || !n.Cramped):
			present = n.ID
		case n.Standby:
			absent = n.ID
		case n.eligible() && (!waits || n.HasCopy):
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
