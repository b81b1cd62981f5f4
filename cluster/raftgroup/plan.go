package raftgroup

import (
	"cmp"
	"slices"
)

// memberView is a node that is or should be in the group.
type memberView struct {
	ID       string
	Self     bool // the leader
	Wanted   bool // it should be in the group
	Member   bool // it is in Raft's configuration
	Voter    bool // it is a voter
	Answers  bool // it answers and belongs to this founding
	UpToDate bool // it has nearly the whole log
	Standby  bool // it should keep a copy without a vote if it isn't wanted
	TooSmall bool // its disk can't hold the data
}

// change is one step. It names at most one node.
type change struct {
	Add     string // as a non-voter, to catch up
	Promote string // to voter
	Reserve string // a vote for a node that is absent
	Demote  string // to non-voter
	Remove  string
	MakeWay bool // the leader hands over, because it should not be in the group
}

// planMembers returns the next step towards the wanted members, or nothing. Raft can safely change
// only one member at a time, so the caller takes the step and asks again.
//
// New members come first, and catch up before they become voters. A voter is added or removed only
// if the up-to-date voters remain a majority. A working voter is removed only after all reachable
// new members have joined. A missing voter keeps its vote until another node has taken it.
//
// An absent node gets its vote if that doesn't raise the majority. Two voters stop for good when
// one loses its disk. With the vote of the third, the other one continues when the third returns.
//
// A node that is too small isn't sent the data, unless writes wait for a second voter.
func planMembers(members []memberView) change {
	members = slices.Clone(members)
	slices.SortFunc(members, func(a, b memberView) int { return cmp.Compare(a.ID, b.ID) })
	var voters, wanted, live, coming int
	var add, promote, absent, idle, dead, spare string
	leaves, shared := false, slices.ContainsFunc(members, func(m memberView) bool { return m.Voter && !m.Self })
	for _, m := range members {
		up := m.Self || m.UpToDate
		if m.Voter {
			voters++
			if up {
				live++
			}
		}
		if m.Wanted {
			wanted++
		}
		switch {
		case m.TooSmall && !m.Voter && !m.UpToDate && (shared || !m.Wanted):
			if m.Member {
				idle = cmp.Or(idle, m.ID)
			}
		case m.Standby && !m.Wanted && !m.Member && m.Answers:
			add = cmp.Or(add, m.ID)
		case m.Wanted && !m.Member && m.Answers:
			coming++
			add = cmp.Or(add, m.ID)
		case m.Wanted && m.Member && !m.Voter && m.Answers:
			coming++
			if m.UpToDate {
				promote = cmp.Or(promote, m.ID)
			}
		case m.Wanted && !m.Voter:
			absent = cmp.Or(absent, m.ID)
		case m.Wanted || !m.Member:
		case m.Self:
			leaves = true
		case !m.Voter && m.Standby:
		case !m.Voter:
			idle = cmp.Or(idle, m.ID)
		case up:
			spare = cmp.Or(spare, m.ID)
		default:
			dead = cmp.Or(dead, m.ID)
		}
	}
	if wanted == 0 {
		return change{} // an empty list doesn't dissolve the group
	}
	safe := func(voters, live int) bool { return live >= voters/2+1 }
	dismiss := func(id string) change {
		if slices.ContainsFunc(members, func(m memberView) bool { return m.ID == id && m.Standby }) {
			return change{Demote: id}
		}
		return change{Remove: id}
	}
	switch {
	case add != "":
		return change{Add: add}
	case promote != "" && safe(voters+1, live+1):
		return change{Promote: promote}
	case absent != "" && coming == 0 && voters < wanted && voters%2 == 0 && safe(voters+1, live):
		return change{Reserve: absent}
	case idle != "":
		return change{Remove: idle}
	case dead != "" && voters > wanted && safe(voters-1, live):
		return dismiss(dead)
	case spare != "" && voters > wanted && coming == 0 && safe(voters-1, live-1):
		return dismiss(spare)
	case leaves && coming == 0:
		return change{MakeWay: true}
	}
	return change{}
}
