package operator

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/health"
	"github.com/wasmatrix/wasmatrix/cluster/linkwatch"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
)

func (*reelected) StepDownIf(func(string) bool) {}

type deposed struct{ *reelected }

func (deposed) LeadsIn() uint64 { return 0 }

// Node a leads the keys, but not the databases. Nodes b and c vote, x doesn't, and z is dead.
func TestLeaderHandsOverOnlyToAVoterInBetterShape(t *testing.T) {
	type links = map[string][]string
	for name, c := range map[string]struct {
		badDisks     string
		aside        string
		broken, slow links
		longer       time.Duration // than three looks
		want         string
	}{
		"all is well":                  {},
		"a bad disk":                   {badDisks: "a", want: "bbb"},
		"two bad disks":                {badDisks: "ab", want: "ccc"},
		"only bad disks":               {badDisks: "abc"},
		"a follower's bad disk":        {badDisks: "b"},
		"a broken link":                {broken: links{"a": {"b"}, "b": {"a"}}, want: "c"},
		"a link that has just broken":  {broken: links{"a": {"b"}, "b": {"a"}}, longer: -2 * time.Second},
		"a slow link":                  {slow: links{"a": {"b"}, "b": {"a"}}, longer: -2 * time.Second, want: "c"},
		"a voter that may be sick":     {slow: links{"a": {"b"}}},
		"only the other end knows":     {broken: links{"b": {"a"}}, want: "c"},
		"a link between followers":     {broken: links{"b": {"c"}}},
		"a link to an agent":           {broken: links{"a": {"x"}, "b": {"x"}}, want: "c"},
		"an agent that nobody reaches": {broken: links{"a": {"x"}, "b": {"x"}, "c": {"x"}}},
		"an agent's claim":             {broken: links{"x": {"a"}}},
		"a sick voter's claim":         {broken: links{"b": {"a"}}, aside: "b"},
		"a link to a sick voter":       {broken: links{"a": {"b"}}, aside: "b"},
		"an hour of broken links":      {broken: links{"a": {"b"}}, longer: time.Hour, want: "ccccccccccc"},
		"a link to a dead node":        {broken: links{"a": {"z"}}},
		"the third has a bad disk":     {broken: links{"a": {"b"}}, badDisks: "c"},
	} {
		synctest.Test(t, func(t *testing.T) {
			keys := &reelected{}
			w := &impairedWatch{
				nodeID: "a", log: slog.New(slog.DiscardHandler),
				copies: map[string]Copy{raftcopy.Keys: keys, raftcopy.Databases: deposed{keys}},
				links:  func([]string) linkwatch.Findings { return linkwatch.Findings{Broken: c.broken, Slow: c.slow} },
				members: func() []cluster.Member {
					all := []cluster.Member{{NodeID: "z", State: "dead", Voter: true}, {NodeID: "x", State: "alive"}}
					for _, id := range []string{"a", "b", "c"} {
						all = append(all, cluster.Member{NodeID: id, State: "alive", Voter: true, BadDisk: strings.Contains(c.badDisks, id)})
						if id == c.aside {
							all[len(all)-1].Aside = &health.Finding{}
						}
					}
					return all
				},
			}
			ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond+c.longer)
			defer cancel()
			w.run(ctx)
			if keys.tried != c.want {
				t.Errorf("%s: transfers to %q, want %q", name, keys.tried, c.want)
			}
		})
	}
}
