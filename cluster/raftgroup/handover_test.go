package raftgroup

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/cluster/succession"
)

// Node a leads, and nodes b and c vote.
func TestGroupAddsItsOwnFlaws(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		sick, unfit, cramped, unwanted string
		full                           bool
		want                           string // the heirs
	}{
		"all is well":                    {},
		"a sick host":                    {sick: "ab", want: "c"},
		"a wrong clock":                  {unfit: "a", sick: "b", want: "c"},
		"a full disk":                    {cramped: "ac", want: "b"},
		"most disks are full":            {cramped: "ac", full: true},
		"a full disk beats a sick host":  {sick: "a", cramped: "b", full: true, want: "cb"},
		"an heir that loses its vote":    {unfit: "a", unwanted: "b", want: "c"},
		"a leader that loses its vote":   {unwanted: "a"},
		"the wanted voters aren't known": {unfit: "a", unwanted: "abc", want: "bc"},
	} {
		g := newNode(t, "a")
		g.cfg.Unfit = func(id string) bool { return strings.Contains(c.unfit, id) }
		g.cfg.Cramped = func(id string) bool { return strings.Contains(c.cramped, id) }
		g.cfg.Judge = func(view *succession.View) {
			for _, id := range strings.Split(c.sick, "") {
				view.Mark(id, succession.Unfit)
			}
		}
		if c.full {
			g.cfg.Full = func() error { return errors.New("full") }
		}
		view, wanted := &succession.View{Leader: "a", Voters: map[string]succession.Voter{}}, founding(1)
		for _, id := range []string{"a", "b", "c"} {
			view.Voters[id] = succession.Voter{}
			if !strings.Contains(c.unwanted, id) {
				wanted.Voters = append(wanted.Voters, &placeOf{NodeId: id})
			}
		}
		g.Follow(wanted)
		g.judge(view)
		if heirs, _ := view.Heirs(); strings.Join(heirs, "") != c.want {
			t.Errorf("%s: the heirs are %q, want %q", name, heirs, c.want)
		}
	}
}

func TestLeaderThatLosesItsVoteHandsOverAndIsRemoved(t *testing.T) {
	t.Parallel()
	b := newNode(t, "b")
	a, _ := lead(t, b)
	background(t, b.Run)
	for _, n := range []testNode{a, b} {
		n.Follow(founding(1, b.at))
	}
	eventually(t, func() error {
		if voters := raftlink.Voters(b.Current().Raft); len(voters) != 1 || b.LeadsIn() == 0 {
			return fmt.Errorf("the voters are %v, and b leads in term %d", voters, b.LeadsIn())
		}
		return nil
	})
}

func TestResignFailsOnlyIfATransferDoes(t *testing.T) {
	t.Parallel()
	b := newNode(t, "b")
	must(t, b.Resign(t.Context())) // it is in no group
	a, _ := lead(t)
	must(t, a.Resign(t.Context())) // it has no heir

	c := newNode(t, "c")
	a, s := lead(t, c)
	must(t, a.Resign(t.Context()))
	if s.Leads() {
		t.Error("the node still leads")
	}
	must(t, a.Resign(t.Context()))
}
