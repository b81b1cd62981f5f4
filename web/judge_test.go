package web

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
)

func TestOverviewListsTheWorstProblemsFirst(t *testing.T) {
	alive := func(name, role string) api.Member {
		return api.Member{NodeID: name, Name: name, Role: role, State: "alive", Version: "v1"}
	}
	in := func(state string, m api.Member) api.Member { m.State = state; return m }
	three := []api.Member{alive("a", "leader"), alive("b", "voter"), alive("c", "voter")}
	healthy := api.Status{Voters: []string{"a", "b", "c"}, Instances: map[string]uint32{"running": 7, "stopped": 2}}
	for name, c := range map[string]struct {
		change  func(*api.Status, []api.Member)
		level   string
		worries []string
	}{
		"nothing": {func(*api.Status, []api.Member) {}, "good", nil},
		"a node left": {
			func(_ *api.Status, m []api.Member) { m[2] = in("left", alive("d", "agent")) }, "good", nil,
		},
		"a voter is dead": {
			func(_ *api.Status, m []api.Member) { m[2] = in("dead", m[2]) }, "bad",
			[]string{"Node c is dead", "1 of 3 voters dead: losing one more leaves the cluster without a leader"},
		},
		"an agent is dead": {
			func(_ *api.Status, m []api.Member) { m[2] = in("dead", alive("d", "agent")) }, "bad", []string{"Node d is dead"},
		},
		"a node is drained and things restart": {
			func(s *api.Status, m []api.Member) { m[1] = in("draining", m[1]); s.Instances["restarting"] = 1 }, "warn",
			[]string{"Node b is draining and accepts no new instances", "1 instance is waiting to restart"},
		},
		"crashes come before restarts": {
			func(s *api.Status, _ []api.Member) { s.Instances["restarting"] = 3; s.Instances["crashed"] = 2 }, "bad",
			[]string{"2 instances crashed and won't be restarted", "3 instances are waiting to restart"},
		},
		"there is no leader": {
			func(s *api.Status, m []api.Member) {
				s.Copy, s.Instances["unknown"] = &api.Copy{Node: "a"}, 1
				m[1], m[2] = in("dead", m[1]), in("dead", m[2])
			}, "bad",
			[]string{
				"There is no leader, so nothing starts, stops or moves. This page shows what node a knows.",
				"Node b is dead", "Node c is dead", "1 instance is on a node that can't be reached",
			},
		},
		"requests lack memory": {
			func(_ *api.Status, m []api.Member) { m[1].Vitals = &api.Vitals{ShortOfMemory: true} }, "warn",
			[]string{"Node b is short of memory for HTTP requests, so some wait or fail"},
		},
		"versions differ": {
			func(_ *api.Status, m []api.Member) { m[1].Version = "v2" }, "warn", []string{"Nodes run different versions: v1, v2"},
		},
	} {
		status := healthy
		status.Instances = map[string]uint32{"running": 7, "stopped": 2}
		members := slices.Clone(three)
		c.change(&status, members)
		got := judge(&status, members, nil, nil)
		var worries []string
		for _, w := range got.Concerns {
			worries = append(worries, w.Text)
		}
		if got.Level != c.level || !slices.Equal(worries, c.worries) {
			t.Errorf("%s: %s %q, want %s %q", name, got.Level, worries, c.level, c.worries)
		}
	}
}

func TestOverviewNamesRoutesWhoseRequestsFail(t *testing.T) {
	route := func(path string, errors float64) api.Route {
		return api.Route{HTTPRoute: api.HTTPRoute{Path: path}, Requests: api.CallRates{CallsPerSecond: 20, ErrorsPerSecond: errors}}
	}
	got := judge(&api.Status{}, nil, nil, []api.Route{route("/good", 0), route("/fair", 1), route("/a&b", 5), {}})
	want := []concern{{"warn", "25% of the requests for /a&b failed in the last minute", "/routes?route=%2Fa%26b"}}
	if got.Level != "warn" || !slices.Equal(got.Concerns, want) {
		t.Errorf("%+v", got)
	}
}

func TestTimelineIsComputedFromEvents(t *testing.T) {
	at := func(seconds int) *time.Time { moment := noon.Add(time.Duration(seconds) * time.Second); return &moment }
	events := []api.Event{ // the newest first
		{Type: "instance.restarted", Time: at(80)},
		{Type: "capability.granted", Time: at(70)},
		{Type: "instance.crashed", Time: at(60)},
		{Type: "instance.started", Time: at(0)},
	}
	got := stripOf(api.Instance{Status: "running"}, events, *at(100))
	want := []span{{"running", 0, 600}, {"crashed", 600, 200}, {"running", 800, 200}}
	if !slices.Equal(got.Spans, want) || !got.Now {
		t.Errorf("%+v", got)
	}
	ended := stripOf(
		api.Instance{Status: "stopped", FinishedAt: at(90)},
		append([]api.Event{{Type: "instance.stopped", Time: at(90)}}, events...),
		*at(10_000),
	)
	if last := ended.Spans[len(ended.Spans)-1]; ended.Now || last.State != "stopped" || last.Wide > 30 {
		t.Errorf("ended instance: %+v", ended)
	}
	moved := []api.Event{ // newest first
		{Type: "instance.stopped", Time: at(60), NodeID: "old"},
		{Type: "instance.relocated", Time: at(50), NodeID: "new"},
		{Type: "instance.started", Time: at(0), NodeID: "old"},
	}
	if spans := stripOf(api.Instance{Status: "running"}, moved, *at(100)).Spans; spans[len(spans)-1].State != "running" {
		t.Errorf("the instance runs on another node, and the timeline ends with %+v", spans)
	}
	if none := stripOf(api.Instance{}, nil, noon); len(none.Spans) != 0 {
		t.Errorf("without events: %+v", none)
	}
	// The clocks of two nodes can differ. A span that ends before it starts has no width, and no
	// span exceeds the strip.
	disagreeing := []api.Event{
		{Type: "instance.relocated", Time: at(5)}, {Type: "instance.crashed", Time: at(200)}, {Type: "instance.started", Time: at(0)},
	}
	for _, s := range stripOf(api.Instance{}, disagreeing, *at(100)).Spans {
		if s.At < 0 || s.Wide < 0 || s.At+s.Wide > 1000 {
			t.Errorf("%+v exceeds the strip", s)
		}
	}
}

func TestControlCharactersBecomeVisible(t *testing.T) {
	for given, want := range map[string]string{
		"plain, ümlaut 日本 \t": "plain, ümlaut 日本 \t",
		"a\nb\x1b[0m\x7f":     "a␊b␛[0m␡",
		"\u202e\u200f\u2066":  `\u202e\u200f\u2066`,
		"\x85\u0085":          "\ufffd\\u0085",
		"":                    "",
	} {
		if got := plain(given); got != want {
			t.Errorf("%q is shown as %q, want %q", given, got, want)
		}
	}
}

func TestCountsHaveThousandsSeparators(t *testing.T) {
	for given, want := range map[uint64]string{0: "0", 1234: "1,234", math.MaxUint64: "18,446,744,073,709,551,615"} {
		if got := count(given); got != want {
			t.Errorf("%v is %q, want %q", given, got, want)
		}
	}
}

func FuzzPlain(f *testing.F) {
	f.Add("a\x1b\u202e\xff")
	f.Fuzz(func(t *testing.T, words string) {
		shown := plain(words)
		for _, r := range shown {
			if obeyed(r) {
				t.Fatalf("%q is shown as %q", words, shown)
			}
		}
		if plain(shown) != shown {
			t.Fatalf("plain is not idempotent: %q becomes %q", shown, plain(shown))
		}
	})
}
