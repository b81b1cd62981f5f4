package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/health"
	"github.com/wasmatrix/wasmatrix/cluster/linkwatch"
	"github.com/wasmatrix/wasmatrix/cluster/succession"
)

// Node a leads. Nodes b and c vote, x doesn't, and z is dead.
func TestLeaderHandsOverOnlyToAVoterInBetterShape(t *testing.T) {
	t.Parallel()
	type links = map[string][]string
	for name, c := range map[string]struct {
		badDisks, aside string
		broken, slow    links
		far, deadVoter  bool
		want            string
		why             succession.Reason
	}{
		"all is well":                  {},
		"a bad disk":                   {badDisks: "a", want: "bc", why: succession.Flawed},
		"two bad disks":                {badDisks: "ab", want: "c", why: succession.Flawed},
		"only bad disks":               {badDisks: "abc"},
		"a follower's bad disk":        {badDisks: "b"},
		"an agent's bad disk":          {badDisks: "ax", want: "bc", why: succession.Flawed},
		"a broken link":                {broken: links{"a": {"b"}, "b": {"a"}}, want: "c", why: succession.FaultyLink},
		"a slow link":                  {slow: links{"a": {"b"}, "b": {"a"}}, want: "c", why: succession.SlowLink},
		"a voter that may be sick":     {slow: links{"a": {"b"}}},
		"only the other end knows":     {broken: links{"b": {"a"}}, want: "c", why: succession.FaultyLink},
		"a link between followers":     {broken: links{"b": {"c"}}},
		"a link to an agent":           {broken: links{"a": {"x"}, "b": {"x"}}, want: "c", why: succession.FaultyLink},
		"an agent that nobody reaches": {broken: links{"a": {"x"}, "b": {"x"}, "c": {"x"}}},
		"an agent's claim":             {broken: links{"x": {"a"}}},
		"a sick voter's claim":         {broken: links{"b": {"a"}}, aside: "b"},
		"a link to a sick voter":       {broken: links{"a": {"b"}}, aside: "b"},
		"a link to a dead node":        {broken: links{"a": {"z"}}},
		"the third has a bad disk":     {broken: links{"a": {"b"}}, badDisks: "c"},
		"far":                          {far: true, want: "bc", why: succession.Far},
		"far, with a slow link":        {far: true, slow: links{"b": {"c"}}},
		"far, with a dead voter":       {far: true, deadVoter: true},
	} {
		view := &succession.View{Leader: "a", Voters: map[string]succession.Voter{}}
		if c.far {
			view.LeastDistance = time.Second
		}
		members := []Member{{NodeID: "z", State: stateDead, Voter: c.deadVoter}}
		for _, id := range []string{"a", "b", "c", "x"} {
			m := Member{NodeID: id, State: stateAlive, Voter: id != "x", BadDisk: strings.Contains(c.badDisks, id)}
			if id == c.aside {
				m.Aside = &health.Finding{}
			}
			if m.Voter {
				view.Voters[id] = succession.Voter{Distance: time.Millisecond}
			}
			members = append(members, m)
		}
		judgeHealth(view, members, func([]string) linkwatch.Findings { return linkwatch.Findings{Broken: c.broken, Slow: c.slow} })
		if heirs, why := view.Heirs(); strings.Join(heirs, "") != c.want || why != c.why {
			t.Errorf("%s: the heirs are %q for reason %d, want %q for reason %d", name, heirs, why, c.want, c.why)
		}
	}
}
