package operator

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// group is a Raft group that exists, with its current founding.
type group struct {
	Name string
	raftlink.Founding
}

// states holds what nodes have reported, by node id. A node that didn't answer has nil.
type states map[string]*pb.RaftState

// copyOf returns a node's copy of the current founding of a group, or nil.
func (s states) copyOf(nodeID string, g group) *pb.DataCopy {
	for _, c := range s[nodeID].GetCopies() {
		if c.GetGroup() == g.Name && c.GetGeneration() == g.Generation && c.GetFounderId() == g.Founder {
			return c
		}
	}
	return nil
}

// newest returns the node with the newest copy of a group, of whichever founding, and that copy.
// A leader has all entries of its term, although it reports only those that it has synced. Among
// equal copies, newest prefers one without damage.
func (s states) newest(name string) (nodeID string, best *pb.DataCopy) {
	for _, id := range slices.Sorted(maps.Keys(s)) {
		for _, c := range s[id].GetCopies() {
			if c.GetGroup() == name && (best == nil || compareCopies(c, id, best, nodeID) > 0) {
				nodeID, best = id, c
			}
		}
	}
	return nodeID, best
}

func compareCopies(a *pb.DataCopy, aID string, b *pb.DataCopy, bID string) int {
	count := func(is bool) int {
		if is {
			return 1
		}
		return 0
	}
	return cmp.Or(
		cmp.Compare(count(a.GetLastIndex() > 0), count(b.GetLastIndex() > 0)),
		cmp.Compare(a.GetGeneration(), b.GetGeneration()),
		cmp.Compare(a.GetLastTerm(), b.GetLastTerm()),
		cmp.Compare(count(a.GetLeaderId() == aID), count(b.GetLeaderId() == bID)),
		cmp.Compare(a.GetLastIndex(), b.GetLastIndex()),
		cmp.Compare(len(b.GetDamage()), len(a.GetDamage())),
	)
}

// tally is what the number of good copies is decided from. It consists of plain values.
type tally struct {
	Groups  []group
	Holders []cluster.Member // the voters and the standby, sorted by name
	// Now is the latest round of reports. Before is one from a moment earlier: nodes answer at
	// different times, so a copy is current if it has what the newest one had then.
	Now, Before states
	Outlook     cluster.Outlook
}

// Why a node lacks a good copy, unless that is damaged. They follow "it".
const (
	isDead     = "can't be reached"
	hasLeft    = "has left"
	isSilent   = "doesn't answer"
	tooSmall   = "has too little room"
	catchingUp = "is catching up"
)

// count returns the copies of each group.
func (t tally) count() (all []*pb.DataCopies) {
	for _, g := range t.Groups {
		copies := &pb.DataCopies{Group: g.Name}
		for _, m := range t.Holders {
			if why := t.lack(m, g); why != "" {
				copies.Lacking = append(copies.Lacking, &pb.LackingCopy{Node: m.Name, Reason: "it " + why, Absent: m.State != "alive"})
			} else {
				copies.Good = append(copies.Good, m.Name)
			}
			if g.Name == raftcopy.Keys && len(t.Now[m.NodeID].GetBlobWarnings()) > 0 {
				copies.LackingBlobs = append(copies.LackingBlobs, m.Name)
			}
		}
		all = append(all, copies)
	}
	return all
}

// spare returns the ids of the live members without which most voters of each group still have a
// good, current copy.
func (t tally) spare(members []cluster.Member) (nodeIDs []string) {
	needed := map[string]bool{}
	for _, g := range t.Groups {
		good := slices.DeleteFunc(t.voters(), func(m cluster.Member) bool { return t.lack(m, g) != "" })
		switch quorum := t.votes(g)/2 + 1; {
		case len(good) < quorum:
			return nil
		case len(good) == quorum:
			for _, m := range good {
				needed[m.NodeID] = true
			}
		}
	}
	for _, m := range members {
		if m.State == "alive" && !needed[m.NodeID] {
			nodeIDs = append(nodeIDs, m.NodeID)
		}
	}
	return nodeIDs
}

// voters returns the holders that vote on the metadata.
func (t tally) voters() []cluster.Member {
	return slices.DeleteFunc(slices.Clone(t.Holders), func(m cluster.Member) bool { return !m.Voter })
}

// votes returns how many voters a group has, or is about to have. It follows the voters of the
// metadata with a delay, and adds a new voter before it drops a former one.
func (t tally) votes(g group) int {
	_, newest := t.Now.newest(g.Name)
	count := len(newest.GetVoterIds())
	for _, m := range t.voters() {
		if !slices.Contains(newest.GetVoterIds(), m.NodeID) {
			count++
		}
	}
	return count
}

// lack returns why a node has no good, current copy of a group, or "" if it has one.
func (t tally) lack(m cluster.Member, g group) string {
	state, asked := t.Now[m.NodeID]
	c := t.Now.copyOf(m.NodeID, g)
	_, newest := t.Now.newest(g.Name)
	_, earlier := t.Before.newest(g.Name)
	switch {
	case m.State == "left":
		return hasLeft
	case m.State != "alive":
		return isDead
	case asked && state == nil:
		return isSilent
	case len(c.GetDamage()) > 0:
		return "has damage in " + c.GetDamage()[0].GetPart()
	case c.GetLastIndex() == 0, c.GetAbstains(),
		c.GetLastIndex() < min(earlier.GetLastIndex(), newest.GetLastIndex()),
		m.Voter && !slices.Contains(newest.GetVoterIds(), m.NodeID):
		if t.Outlook.Lacking[m.NodeID] > 0 {
			return tooSmall
		}
		return catchingUp
	}
	return ""
}

// warnings returns what an operator should do about the copies. A copy that catches up needs
// nothing.
func (t tally) warnings() (all problem.List) {
	for _, m := range t.Holders {
		lacking := map[string][]string{} // the groups, by reason
		for _, g := range t.Groups {
			lacking[t.lack(m, g)] = append(lacking[t.lack(m, g)], g.Name)
			for _, d := range t.Now.copyOf(m.NodeID, g).GetDamage() {
				if m.State == "alive" {
					all.AddTexts(problem.Warning, problem.Copy, damageWarning(m.Name, g.Name, d))
				}
			}
		}
		if m.State == "alive" {
			all.AddTexts(problem.Warning, problem.Copy, t.Now[m.NodeID].GetBlobWarnings()...)
		}
		for _, why := range []string{isDead, hasLeft, isSilent} {
			if groups := lacking[why]; groups != nil {
				all.Add(problem.Warning, problem.Copy, m.Name+" away", "/nodes", "%[1]s %[2]s, so a copy of the %[3]s is missing: "+
					"%[4]s. To remove the node permanently, run `wasmatrix node remove %[1]s`",
					m.Name, why, and(groups), t.remedy(m))
			}
		}
	}
	if len(t.Holders) == 2 && t.Holders[0].Voter != t.Holders[1].Voter {
		voter, standby := t.Holders[0], t.Holders[1]
		if standby.Voter {
			voter, standby = standby, voter
		}
		if standby.State == "alive" {
			all.Add(problem.Note, problem.Quorum, "one voter", "",
				"%[1]s is the only voter. If it is lost, keys and databases are unavailable "+
					"until you run `wasmatrix operator recover` on %[2]s, whose copy may lack the latest writes. "+
					"With three voters, nothing is lost",
				voter.Name, standby.Name)
		}
	}
	return all
}

func damageWarning(node, group string, d *pb.Damage) string {
	what := fmt.Sprintf("%s of the %s is damaged on %s", d.GetPart(), group, node)
	if !strings.HasPrefix(d.GetPart(), "the ") {
		what = fmt.Sprintf("%s is damaged on %s", d.GetPart(), node)
	}
	switch {
	case d.GetState() != raftcopy.Lost:
		return what + ", which gets a new copy when the other voters are available: check its disk"
	case strings.HasPrefix(d.GetPart(), "the "):
		return what + ", and there is no other voter: save a snapshot if that still works, or see `wasmatrix operator recover`"
	}
	return what + ", and no other voter has a good copy: restore it from a backup"
}

// and joins words as in a sentence.
func and(words []string) string {
	if last := len(words) - 1; last > 0 {
		return strings.Join(words[:last], ", ") + " and " + words[last]
	}
	return strings.Join(words, "")
}
