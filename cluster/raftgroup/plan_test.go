package raftgroup

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestStepsTowardsTheWantedMembers(t *testing.T) {
	self := memberView{ID: "a", Self: true, Wanted: true, Member: true, Voter: true}
	voter := func(id string) memberView {
		return memberView{ID: id, Wanted: true, Member: true, Voter: true, Answers: true, UpToDate: true}
	}
	with := func(m memberView, change func(*memberView)) memberView {
		change(&m)
		return m
	}
	caughtUp := func(id string) memberView {
		return memberView{ID: id, Wanted: true, Member: true, Answers: true, UpToDate: true}
	}
	unwanted := func(m *memberView) { m.Wanted = false }
	dead := func(m *memberView) { m.Answers, m.UpToDate = false, false }
	for _, test := range []struct {
		name    string
		members []memberView
		want    change
	}{
		{"nothing to do", []memberView{self, voter("b"), voter("c")}, change{}},
		{"a new member", []memberView{self, {ID: "b", Wanted: true, Answers: true}}, change{Add: "b"}},
		{"a new member is unreachable", []memberView{self, {ID: "b", Wanted: true}}, change{}},
		{"the third of three is absent", []memberView{self, voter("b"), {ID: "c", Wanted: true}}, change{Reserve: "c"}},
		{"a member is catching up", []memberView{self, {ID: "b", Wanted: true, Member: true, Answers: true}}, change{}},
		{"a node is too small", []memberView{self, voter("b"), {ID: "c", Wanted: true, Answers: true, TooSmall: true}}, change{}},
		{
			"a member turns out to be too small",
			[]memberView{self, voter("b"), {ID: "c", Wanted: true, Member: true, Answers: true, TooSmall: true}}, change{Remove: "c"},
		},
		{"a member has caught up", []memberView{self, caughtUp("b")}, change{Promote: "b"}},
		{
			"a new voter restores the majority",
			[]memberView{self, with(voter("b"), dead), caughtUp("c")},
			change{Promote: "c"},
		},
		{
			"a new voter would not restore the majority",
			[]memberView{self, with(voter("b"), dead), with(voter("c"), dead), caughtUp("d")},
			change{},
		},
		{
			"a dead voter is replaced first", []memberView{
				self, voter("b"), with(with(voter("c"), unwanted), dead), {ID: "d", Wanted: true, Answers: true},
			}, change{Add: "d"},
		},
		{
			"and then removed", []memberView{self, voter("b"), with(with(voter("c"), unwanted), dead), voter("d")},
			change{Remove: "c"},
		},
		{
			"but not before its replacement votes",
			[]memberView{self, voter("b"), with(with(voter("c"), unwanted), dead), {ID: "d", Wanted: true, Member: true, Answers: true}},
			change{},
		},
		{"a standby is added", []memberView{self, {ID: "b", Standby: true, Answers: true}}, change{Add: "b"}},
		{"a dead voter of two is removed", []memberView{self, with(with(voter("b"), unwanted), dead)}, change{Remove: "b"}},
		{
			"a working voter stays until the new members have joined",
			[]memberView{self, with(voter("b"), unwanted), {ID: "c", Wanted: true, Member: true, Answers: true}}, change{},
		},
		{"a working voter is removed last", []memberView{self, with(voter("b"), unwanted), voter("c")}, change{Remove: "b"}},
		{
			"a working voter stays if the rest would lack a majority",
			[]memberView{self, with(voter("b"), unwanted), with(voter("c"), dead)}, change{},
		},
		{
			"a standby loses only its vote",
			[]memberView{self, with(with(voter("b"), unwanted), func(m *memberView) { m.Standby = true })}, change{Demote: "b"},
		},
		{"and stays", []memberView{self, {ID: "b", Member: true, Standby: true}}, change{}},
		{"an unwanted non-voter is removed", []memberView{self, {ID: "b", Member: true}}, change{Remove: "b"}},
		{
			"an unwanted leader leaves last",
			[]memberView{with(self, unwanted), voter("b"), with(voter("c"), unwanted)}, change{Remove: "c"},
		},
		{"an unwanted leader transfers leadership", []memberView{with(self, unwanted), voter("b")}, change{MakeWay: true}},
		{"an empty list of wanted members", []memberView{with(self, unwanted), with(voter("b"), unwanted)}, change{}},
	} {
		if got := planMembers(test.members); got != test.want {
			t.Errorf("%s: %+v, want %+v", test.name, got, test.want)
		}
	}
}

// For any states of the nodes, the steps end and preserve an up-to-date majority of the voters.
func TestStepsKeepAQuorumAndEnd(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 7).Draw(t, "nodes")
		members := make([]memberView, n)
		for i := range members {
			m := &members[i]
			m.ID, m.Self = string(rune('a'+i)), i == 0
			m.Wanted = rapid.Bool().Draw(t, "wanted")
			m.Member = m.Self || rapid.Bool().Draw(t, "member")
			m.Voter = m.Self || m.Member && rapid.Bool().Draw(t, "voter")
			m.Answers = m.Self || rapid.Bool().Draw(t, "answers")
			m.UpToDate = m.Self || m.Answers && m.Member && rapid.Bool().Draw(t, "up to date")
			m.Standby = rapid.Bool().Draw(t, "standby")
		}
		quorum := func() bool {
			voters, live := 0, 0
			for _, m := range members {
				if m.Voter {
					voters++
					if m.Self || m.UpToDate {
						live++
					}
				}
			}
			return live > voters/2
		}
		had := quorum()
		for range 10 * n {
			step := planMembers(members)
			if step == (change{}) || step.MakeWay {
				return
			}
			at := slices.IndexFunc(members, func(m memberView) bool {
				return slices.Contains([]string{step.Add, step.Promote, step.Reserve, step.Demote, step.Remove}, m.ID)
			})
			m := &members[at]
			switch {
			case step.Add != "":
				m.Member = true
				m.UpToDate = rapid.Bool().Draw(t, "catches up")
			case step.Promote != "", step.Reserve != "":
				m.Member, m.Voter = true, true
			case step.Demote != "":
				if m.Self || m.Wanted {
					t.Fatalf("%s lost its vote", m.ID)
				}
				m.Voter = false
			case step.Remove != "":
				if m.Self || m.Wanted || m.Standby {
					t.Fatalf("%s was removed", m.ID)
				}
				m.Member, m.Voter, m.UpToDate = false, false, false
			}
			if had && !quorum() {
				t.Fatalf("%+v lost the quorum: %+v", step, members)
			}
		}
		t.Fatal("the steps do not end")
	})
}
