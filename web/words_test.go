package web

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
)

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
