package logbook

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/errtext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// printer returns a function that writes some lines to standard error in one call.
func (o opened) printer(fallback pb.LogLevel) func(request, text string) {
	var lines Lines
	source := o.Source("shop", &pb.LogSource{Name: "shop.api"})
	return func(request, text string) {
		for n, line := range strings.Split(text, "\n") {
			e := Entry{Time: time.Now(), Kind: Stderr, Level: fallback, RequestID: request, Text: []byte(line)}
			lines.Classify(&e, n > 0)
			source.Add(&e)
		}
	}
}

func TestErrorOfSeveralLinesIsOneError(t *testing.T) {
	const traceback = "Traceback (most recent call last):|  File \"a.py\", line 1|    error = f()|"
	for _, c := range []struct {
		fallback      pb.LogLevel
		printed, want string // | separates calls, and groups
	}{
		{Error, "Error: [\n  {\"no\": \"email\"}\n]\n    at f (a.js:1)|Error: [\n  {\"no\": \"street\"}\n]",
			`Error: [ {"no": "email"} ]|Error: [ {"no": "street"} ]`},
		{Error, "Uncaught Error: query\nparams: none\n    at f\ncaused by TypeError: x\n    at g|the handler has failed: Error: query",
			"Uncaught Error: query params: none caused by TypeError: x"},
		{Error, "Error: a\n    at f {\n  user: 'ada',\n  [cause]: Error: b\n      at g\n}", "Error: a [cause]: Error: b"},
		{Error, "\x1b[31mError\x1b[0m: a\n\x1b[90m    at f\x1b[39m|\nsecond", "Error: a|second"},
		{Error, `{"level":50,"msg":"a"}` + "\n" + `{"level":50,"msg":"b"}`, `{"level":50,"msg":"a"}|{"level":50,"msg":"b"}`},
		{Warn, "panic: a|\tb||goroutine 1 [running]:|panic({0x1, 0x2})|\tpanic.go:7|main.(*T).f(...)|created by main.g|up",
			"panic: a b"},
		{Warn, "12:00:00 http: panic serving x: a\ngoroutine 7 [running]:\npanic({0x1})\n\tb.go:1",
			"12:00:00 http: panic serving x: a"},
		{Warn, traceback + "KeyError: 'a'|" + traceback + "app.Missing: b|up", "KeyError: 'a'|app.Missing: b"},
		{Warn, "ERROR:root:no|" + traceback + "KeyError: 'a'||During handling of the above exception:||" + traceback + "OSError: b",
			"ERROR:root:no KeyError: 'a' OSError: b"},
		{Warn, traceback + strings.Repeat("  File \"a.py\", line 1, in deep|", 400) + "RecursionError", "RecursionError"},
		{Warn, "|thread 'main' panicked at a.rs:1:1:|differ|  left: a|stack backtrace:|   0: f|note: run with `RUST_BACKTRACE=1`|up",
			"thread 'main' panicked at a.rs:1:1: differ left: a"},
		{Warn, "ERROR a\nERROR b\n INFO c|  indented", "ERROR a|ERROR b"},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := open(t, t.TempDir(), 1<<30)
			write := o.printer(c.fallback)
			for call := range strings.SplitSeq(c.printed, "|") { // two requests take turns
				write("one", call)
				write("two", call)
			}
			var got []string
			for _, g := range o.search(&pb.SearchLogsRequest{Groups: true}).GetGroups() {
				if got = append(got, string(errtext.Summary(g.GetLatest().GetText()))); g.GetCount() != 2 {
					t.Errorf("want a count of 2: %v", g)
				}
			}
			if slices.Sort(got); strings.Join(got, "|") != c.want {
				t.Errorf("%.200q: got %q, want %q", c.printed, got, c.want)
			}
		})
	}
}

func TestErrorIsFoundByALineThatWasStoredLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := open(t, t.TempDir(), 1<<30)
		write := o.printer(Warn)
		write("", "Error: a")
		o.finds(&pb.SearchLogsRequest{}, "Error: a")
		write("", "    at checkout")
		time.Sleep(2 * continuedWithin)
		write("", "  unrelated")
		groups := o.search(&pb.SearchLogsRequest{Groups: true, Text: "checkout"}).GetGroups()
		if len(groups) != 1 {
			t.Fatal(groups)
		}
		o.finds(&pb.SearchLogsRequest{GroupId: groups[0].GetId()}, "Error: a\n    at checkout")
	})
}

func FuzzSummaryIsOneLine(f *testing.F) {
	f.Add("thread 'a' panicked at b:\n\x1b[1m\n c\ngoroutine 1 [a]:\n")
	f.Fuzz(func(t *testing.T, text string) {
		var lines Lines
		for line := range strings.SplitSeq(text, "\n") {
			lines.Classify(&Entry{Kind: Stderr, Level: Error, Text: []byte(line)}, true)
		}
		if got := errtext.Summary([]byte(text)); bytes.Contains(got, []byte("\n")) {
			t.Errorf("got %q", got)
		}
	})
}

func TestIndentedOutputDoesNotProlongAnError(t *testing.T) {
	var lines Lines
	began := time.Now()
	lines.Classify(&Entry{Time: began, Kind: Stderr, Level: Warn, Text: []byte("ERROR a")}, false)
	for after := time.Second; after < 2*continuedWithin; after += time.Second {
		e := Entry{Time: began.Add(after), Kind: Stderr, Level: Warn, Text: []byte("  <-- GET /")}
		if lines.Classify(&e, false); (e.Level == Error) != (after <= continuedWithin) {
			t.Errorf("after %s, the level is %s", after, e.Level)
		}
	}
}
