package cluster

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestTargetIsOddAndNeverTwo(t *testing.T) {
	for _, c := range []struct{ wanted, live, want int }{
		{3, 0, 1}, {3, 1, 1}, {3, 2, 1}, {3, 3, 3}, {3, 9, 3}, {5, 4, 3}, {5, 5, 5}, {1, 9, 1},
	} {
		if got := target(c.wanted, c.live); got != c.want {
			t.Errorf("target(%d, %d) = %d, want %d", c.wanted, c.live, got, c.want)
		}
	}
}

func views() *rapid.Generator[votersView] {
	return rapid.Custom(func(t *rapid.T) votersView {
		v := votersView{Self: "n0", Target: rapid.SampledFrom([]int{1, 3, 5}).Draw(t, "target")}
		for n := range rapid.IntRange(1, 9).Draw(t, "nodes") {
			settled, voter := rapid.Bool().Draw(t, "settled"), rapid.Bool().Draw(t, "voter")
			node := nodeView{ID: fmt.Sprint("n", n), Settled: settled, Voter: voter}
			switch rapid.IntRange(0, 2).Draw(t, "state") {
			case 0:
				node.Alive = true
			case 1:
				node.Left = true
			}
			node.Standby = !voter && rapid.Bool().Draw(t, "standby")
			node.Removed = node.Left && rapid.Bool().Draw(t, "removed")
			if n == 0 {
				node = nodeView{ID: "n0", Alive: true, Voter: true, Settled: true}
			}
			v.Nodes = append(v.Nodes, node)
		}
		v.Moving = rapid.Bool().Draw(t, "moving")
		v.Least = min(v.Target, rapid.SampledFrom([]int{1, 3, 5}).Draw(t, "least"))
		return v
	})
}

func quorum(v votersView) (voters, live int) {
	for _, n := range v.Nodes {
		if n.Voter {
			voters++
			if n.Alive {
				live++
			}
		}
	}
	return voters, live
}

// A step never demotes the leader, never promotes an absent node, and never leaves fewer live
// voters than a majority.
func TestVoterStepsAreSafe(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := views().Draw(t, "view")
		for i := range v.Nodes {
			n := &v.Nodes[i]
			for _, is := range []*bool{&n.Awaited, &n.TooSmall, &n.Cramped, &n.Roomy, &n.HasCopy, &n.Copying} {
				*is = rapid.IntRange(0, 3).Draw(t, "size") == 3
			}
		}
		c := planVoters(v)
		if c == (voterChange{}) {
			return
		}
		if c.Demote == v.Self {
			t.Fatal("the leader is demoted")
		}
		for _, n := range v.Nodes {
			if n.ID == c.Promote && (!n.Alive || n.Left || !n.Settled || n.Voter || n.TooSmall) {
				t.Fatalf("promotes %+v", n)
			}
		}
		voters, live := quorum(v.after(c))
		before, _ := quorum(v)
		if voters < before && voters < v.Least {
			t.Fatalf("%+v leaves %d voters", c, voters)
		}
		if voters != before && live < voters/2+1 {
			t.Fatalf("%+v leaves %d live of %d voters", c, live, voters)
		}
	})
}

// While the cluster has a quorum, the steps end. Once all nodes have settled, as many of them vote
// as can.
func TestVotersConverge(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := views().Draw(t, "view")
		settled := rapid.Bool().Draw(t, "all settled")
		for n := range v.Nodes {
			v.Nodes[n].Settled = v.Nodes[n].Settled || settled
		}
		v.Moving = v.Moving && !settled
		if voters, live := quorum(v); live < voters/2+1 {
			return
		}
		present := 0
		for _, n := range v.Nodes {
			if n.Alive {
				present++
			}
		}
		for range 50 {
			c := planVoters(v)
			if c == (voterChange{}) {
				want := max(target(v.Target, present), min(v.Least, present))
				if _, live := quorum(v); settled && live != want {
					t.Fatalf("ends with %d live voters of %d nodes, want %d: %+v", live, present, want, v)
				}
				return
			}
			v = v.after(c)
		}
		t.Fatalf("does not end: %+v", v)
	})
}

// following is like after, but gives a leader that makes way an heir.
func (v votersView) following(step voterChange) votersView {
	if step.MakeWay {
		v.Self = v.Nodes[slices.IndexFunc(v.Nodes, func(n nodeView) bool { return n.Voter && n.ID != v.Self })].ID
	}
	return v.after(step)
}

// steps returns the steps that follow each other without waiting, as "+ID" and "-ID", "=ID" for a
// standby, and ">" if the leader makes way.
func steps(v votersView) (taken []string) {
	for c := planVoters(v); c != (voterChange{}); c = planVoters(v) {
		switch v = v.following(c); {
		case c.Promote != "":
			taken = append(taken, "+"+c.Promote)
		case c.MakeWay:
			taken = append(taken, ">")
		case c.Standby != "":
			taken = append(taken, "="+c.Standby)
		default:
			taken = append(taken, "-"+c.Demote)
		}
	}
	return taken
}

// drawn returns a view of the nodes n0, n1 and so on, by their letters: a live voter, a voter that
// just died, one that left, a live node without a vote, a voter that is long gone, a standby, and
// an absent standby.
func drawn(target int, nodes string) votersView {
	states := map[rune]nodeView{'v': {Voter: true, Alive: true, Settled: true}, 'd': {Voter: true},
		'l': {Voter: true, Left: true}, 'n': {Alive: true, Settled: true},
		'g': {Voter: true, Settled: true}, 's': {Standby: true, Alive: true, Settled: true}, 'a': {Standby: true, Settled: true}}
	v := votersView{Self: "n0", Target: target}
	for i, state := range nodes {
		n := states[state]
		n.ID = fmt.Sprint("n", i)
		v.Nodes = append(v.Nodes, n)
	}
	return v
}

// A storm test (seed 3699831063) revoked one of three voters. The second one lost its vote within
// milliseconds. Then the last one restarted, and forgot the instances that had to move.
func TestVotersKeepTheirVotesWhileInstancesMove(t *testing.T) {
	v := drawn(3, "vvl")
	v.Moving = true
	if got := steps(v); !slices.Equal(got, []string{"-n2"}) {
		t.Errorf("while instances move: %v", got)
	}
	v.Moving = false
	if got := steps(v); !slices.Equal(got, []string{"-n2", "-n1", "=n1"}) {
		t.Errorf("afterwards: %v", got)
	}
}

// A voter was revoked, and the leader restarted. The last voter won the election, and removed the
// former leader before gossip had announced its return, and before asking it for its copies.
func TestSecondOfTwoVotersKeepsItsVoteWhileInstancesMove(t *testing.T) {
	for _, settled := range []bool{false, true} {
		v := drawn(3, "vd")
		v.Nodes[1].Settled, v.Moving = settled, true
		if got := steps(v); len(got) > 0 {
			t.Errorf("while instances move: %v", got)
		}
		v.Moving = false
		if got := steps(v); !slices.Equal(got, []string{"-n1"}) {
			t.Errorf("afterwards: %v", got)
		}
	}
	v := drawn(3, "vvdn")
	v.Moving = true
	if got := steps(v); !slices.Equal(got, []string{"+n3", "-n2"}) {
		t.Errorf("one of three voters died: %v", got)
	}
}

func TestDeadVoterIsReplacedWithoutDelay(t *testing.T) {
	for _, test := range []struct {
		name   string
		target int
		nodes  string
		want   []string
	}{
		{"replaced by the first other node", 3, "vvdnn", []string{"+n3", "-n2"}},
		{"two of five died", 5, "vvvddnn", []string{"+n5", "-n3", "+n6", "-n4"}},
		{"the last leader died between the two steps", 3, "vvdv", []string{"-n2"}},
		{"no replacement: one of three may return in a moment", 3, "vvd", nil},
		{"no replacement: one of five may return in a moment", 5, "vvvvd", nil},
	} {
		if got := steps(drawn(test.target, test.nodes)); !slices.Equal(got, test.want) {
			t.Errorf("%s: %v, want %v", test.name, got, test.want)
		}
	}
}

func TestMissingVoterKeepsItsVoteUntilAnotherNodeTakesIt(t *testing.T) {
	for _, test := range []struct {
		name          string
		target, least int
		nodes         string
		want          []string
	}{
		{"one of three is gone", 3, 3, "vvg", nil},
		{"one of three has left", 3, 3, "vvl", nil},
		{"another node takes the vote first", 3, 3, "vvln", []string{"+n3", "-n2"}},
		{"an operator has taken a vote away", 3, 3, "vv", nil},
		{"five become three", 5, 3, "vvvgg", []string{"-n3", "-n4"}},
		{"five stay five", 5, 5, "vvvgg", nil},
		{"with a minimum of one", 3, 1, "vvg", []string{"-n2", "-n1", "=n1"}},
		{"the second host keeps a copy", 3, 1, "vn", []string{"=n1"}},
		{"also while it is away", 3, 1, "va", nil},
		{"until there is another one", 3, 1, "van", []string{"=n2", "-n1"}},
		{"and votes first", 3, 1, "vns", []string{"+n2", "+n1"}},
	} {
		v := drawn(test.target, test.nodes)
		v.Least = test.least
		if got := steps(v); !slices.Equal(got, test.want) {
			t.Errorf("%s: %v, want %v", test.name, got, test.want)
		}
	}
}
