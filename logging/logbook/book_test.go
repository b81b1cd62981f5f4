package logbook

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/internal/clock/clocktest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// opened is a book whose flushes a test makes itself.
type opened struct {
	*Book
	t *testing.T
}

func open(t *testing.T, dir string, room int64) opened {
	t.Helper()
	b, err := Open(Config{
		Dir: dir, Keep: DefaultKeep, Spare: func(int64) int64 { return room }, Log: slog.New(slog.DiscardHandler),
		Registerer: prometheus.NewRegistry(),
	})
	if err != nil {
		t.Fatal(err)
	}
	return opened{b, t}
}

func (o opened) flush() opened {
	ended, end := context.WithCancel(o.t.Context())
	end()
	_ = o.Run(ended)
	return o
}

func (o opened) restart() opened { return open(o.t, o.flush().cfg.Dir, o.cfg.Spare(0)).flush() }

func (o opened) add(app string, release uint32, text string, e Entry) {
	e.Time, e.Text, e.Kind, e.Level = time.Now(), []byte(text), cmp.Or(e.Kind, Stdout), cmp.Or(e.Level, LevelOf([]byte(text), Info))
	o.Source(app, &pb.LogSource{Name: app + ".api", Release: release}).Add(&e)
}

func (o opened) search(req *pb.SearchLogsRequest) *pb.SearchLogsResponse {
	o.t.Helper()
	req.App = cmp.Or(req.GetApp(), "shop")
	found, err := o.Search(o.t.Context(), req)
	if err != nil {
		o.t.Fatal(err)
	}
	return found
}

func (o opened) finds(req *pb.SearchLogsRequest, pattern string) {
	o.t.Helper()
	var all []string
	for _, r := range o.search(req).GetRecords() {
		all = append(all, string(r.GetText()))
	}
	if got := strings.Join(all, ";"); !regexp.MustCompile("^" + pattern + "$").MatchString(got) {
		o.t.Errorf("%v finds %.300q, want %q", req, got, pattern)
	}
}

func TestFiltersFindTheSameBeforeAndAfterARestart(t *testing.T) {
	o := open(t, t.TempDir(), 1<<30)
	o.add("shop", 1, "Grüße aus KÖLN", Entry{RequestID: "a"})
	o.add("shop", 1, "GET /api/1", Entry{Kind: Request, Status: 404, RequestID: "a", Took: time.Second, Level: Warn})
	between := timestamppb.Now()
	o.add("shop", 2, "PUT /b", Entry{Kind: Request, Status: 502, Level: Error, Detail: &pb.LogDetail{Error: "trap"}})
	o.add("other", 1, "köln", Entry{})
	for range 2 {
		for req, want := range map[*pb.SearchLogsRequest]string{
			{}: "Gr.*;GET.*;PUT /b", {Text: "köln"}: "Gr.*N", {Text: "Ü"}: "Gr.*N", {Text: "TRAP"}: "PUT /b", {Text: "shop"}: "",
			{RequestId: "a"}: "Gr.*/1", {RequestId: "b"}: "", {Status: 4}: "GET /api/1", {Status: 502}: "PUT /b",
			{Path: "/api"}: "GET /api/1",
			{Level: Warn}:  "GET.*/b", {Release: 2}: "PUT /b", {Slow: true}: "GET /api/1", {Limit: 1}: "PUT /b", {Name: "shop.x"}: "",
			{Since: between}: "PUT /b", {Until: between}: "Gr.*/1", {Kinds: []pb.LogKind{Stdout}}: "Gr.*N", {App: "none"}: "",
		} {
			o.finds(req, want)
		}
		o = o.restart()
	}
	if _, err := o.Search(t.Context(), &pb.SearchLogsRequest{App: "../shop"}); err == nil {
		t.Error("a path counts as an app")
	}
}

func TestFloodDisplacesNeitherAnotherAppNorAnError(t *testing.T) {
	o := open(t, t.TempDir(), 500_000)
	o.add("calm", 1, "early", Entry{})
	o.add("shop", 1, "early", Entry{})
	o.add("shop", 1, "ERROR early", Entry{})
	for n := range 50_000 {
		if o.add("shop", 1, rand.Text()+"!", Entry{}); n%1000 == 0 {
			o.flush()
		}
	}
	if o = o.restart(); o.used.Load() > 500_000 || o.used.Load() < 300_000 {
		t.Errorf("the book takes %d bytes", o.used.Load())
	}
	o.finds(&pb.SearchLogsRequest{App: "calm"}, "early")
	o.finds(&pb.SearchLogsRequest{Text: " early"}, "ERROR early;earlier entries are incomplete[^;]*")
}

func TestHangingDiskDelaysNobodyAndLeavesAGap(t *testing.T) {
	o := open(t, t.TempDir(), 1<<30)
	o.files.Lock()
	s := o.Source("shop", &pb.LogSource{Name: "shop.api"})
	for range 20 {
		s.Add(&Entry{Time: time.Now(), Text: make([]byte, 1<<20)})
	}
	o.add("calm", 1, "kept", Entry{})
	o.files.Unlock()
	o.finds(&pb.SearchLogsRequest{Text: "any"}, "12 entries were dropped here.*")
	o.finds(&pb.SearchLogsRequest{App: "calm"}, "kept")
}

func TestFailedWritesLeaveAGap(t *testing.T) {
	o := open(t, t.TempDir(), 1<<30)
	obstacle := filepath.Join(o.cfg.Dir, "shop")
	_ = os.WriteFile(obstacle, nil, 0o600)
	o.add("shop", 1, "lost", Entry{})
	o.finds(&pb.SearchLogsRequest{}, "1 entries were dropped[^;]*")
	_ = os.Remove(obstacle)
	o.add("shop", 1, "later", Entry{})
	o.restart().finds(&pb.SearchLogsRequest{}, "1 entries were dropped[^;]*;later")
}

func TestEachDamagedByteBecomesAGap(t *testing.T) {
	o := open(t, t.TempDir(), 1<<30)
	o.add("shop", 1, "sealed", Entry{})
	o = o.restart()
	o.add("shop", 1, "first", Entry{})
	o.flush().add("shop", 1, "second", Entry{})
	files, _ := filepath.Glob(filepath.Join(o.flush().cfg.Dir, "shop", "routine", "*"))
	for _, file := range files {
		whole, _ := os.ReadFile(file)
		for n := range whole {
			damaged := slices.Clone(whole)
			damaged[n] ^= 0x10
			_ = os.WriteFile(file, damaged, 0o600)
			o.finds(&pb.SearchLogsRequest{Text: "none"}, "some earlier entries are lost.*")
			o.finds(&pb.SearchLogsRequest{}, "[^;]*;[^;]*;[^;]*")
		}
		_ = os.WriteFile(file, whole, 0o600)
	}
	// A node may die before it has deleted the segment that it has sealed.
	unsealed, _ := os.ReadFile(files[1])
	o = o.restart()
	_ = os.WriteFile(files[1], unsealed, 0o600)
	o.restart().finds(&pb.SearchLogsRequest{}, "sealed;first;second")
}

func TestEntriesLastAWeekAndCountsAMonth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := open(t, t.TempDir(), 1<<30)
		o.add("shop", 3, "GET /", Entry{Kind: Request, Level: Error})
		for _, step := range []struct {
			days, samples int
			entries       string
		}{{6, 1, "GET /"}, {23, 1, ""}, {2, 0, ""}} {
			o.flush()
			time.Sleep(time.Duration(step.days) * 24 * time.Hour)
			o.flush().flush().finds(&pb.SearchLogsRequest{}, step.entries)
			got := o.search(&pb.SearchLogsRequest{Period: durationpb.New(time.Hour)}).GetSamples()
			if len(got) != step.samples || len(got) > 0 && (got[0].GetErrors() != 1 || got[0].GetRelease() != 3) {
				t.Errorf("after %+v, the samples are %v", step, got)
			}
		}
		if left, _ := filepath.Glob(filepath.Join(o.cfg.Dir, "*", "*", "*")); left != nil {
			t.Errorf("%v are left", left)
		}
	})
}

func TestEqualErrorsOfAllNodesAreOneGroup(t *testing.T) {
	a, b, req := open(t, t.TempDir(), 1<<30), open(t, t.TempDir(), 1<<30), &pb.SearchLogsRequest{Groups: true}
	b.add("shop", 4, "Error: no order 17 for 019ac3f0-abcd-7a52 after 1.5s", Entry{})
	a.add("shop", 5, "Error: no cart", Entry{})
	a.add("shop", 5, "Error: no order 2000 for 5f0c1c9e-2f6b-4f7e after 2s", Entry{})
	a.add("shop", 5, "    at main", Entry{Level: Error})
	got := Merge(req, a.search(req), b.search(req)).GetGroups()
	if len(got) != 2 || got[0].GetCount() != 2 || got[0].GetFirstRelease() != 4 {
		t.Fatal(got)
	}
	a.finds(&pb.SearchLogsRequest{GroupId: got[1].GetId()}, "Error: no cart")
}

func TestSearchesMissNothingWhileSegmentsAreSealed(t *testing.T) {
	o := open(t, t.TempDir(), 1<<20)
	var added atomic.Int64
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() {
		for range 100 {
			o.add("shop", 1, strings.Repeat("x", 40_000), Entry{})
			added.Add(1)
			o.flush()
		}
	})
	for before := 0; before < 100; {
		before = int(added.Load())
		got := o.search(&pb.SearchLogsRequest{}).GetRecords()
		if len(got) < before || slices.ContainsFunc(got, func(r *pb.LogRecord) bool { return r.GetKind() == Gap }) {
			t.Fatalf("found %d of %d entries, or a gap", len(got), before)
		}
	}
}

func TestLevelsOfCommonLoggers(t *testing.T) {
	for want, lines := range map[pb.LogLevel][]string{
		Error: {
			`{"time":"2026-01-31T12:00:00Z","level":"ERROR"}`, `{"level":50,"msg":"x"}`, "2026/01/31 12:00:00 ERROR no", "panic: x",
			"TypeError: x is undefined", "ERROR:root:no", "[2026-01-31T12:00:00Z ERROR app] no", "\x1b[31mERR\x1b[0m no",
		},
		Warn:  {"time=2026-01-31 level=warning msg=x", "[warn] x"},
		Debug: {"12:00PM DBG x"},
		0:     {"", "no error", "errors: 0", `{"error":null}`, "level 50 reached", "50 rows"},
	} {
		for _, line := range lines {
			if got := LevelOf([]byte(line), 0); got != want {
				t.Errorf("%q has %s, want %s", line, got, want)
			}
		}
	}
}

func FuzzSegment(f *testing.F) {
	f.Add(batch{entries: (&Entry{Time: time.Now(), Level: Error, Text: []byte("a-1 b")}).append(nil, nil)}.append(nil))
	f.Fuzz(func(t *testing.T, content []byte) {
		req := &pb.SearchLogsRequest{Period: durationpb.New(time.Hour), Limit: 2}
		all := newFilter(req, DefaultKeep)
		for _, c := range []collector{
			newPeriods(req), &groups{filter: all, all: map[string]*group{}}, &records{req: req, filter: all},
		} {
			(&search{all, c}).take(all.sift(&buffers{}, content, true))
			if got := c.result().GetRecords(); len(got) > 2 {
				t.Error(got)
			}
		}
	})
}

func TestClockThatOthersContradictDeletesNoEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := open(t, t.TempDir(), 1<<30)
		o.add("shop", 3, "GET /", Entry{Kind: Request, Level: Error})
		o.flush()
		time.Sleep(2 * DefaultKeep)
		for _, step := range []struct {
			clock *clock.Clock
			files int
		}{{clock.New(), 1}, {clocktest.Ahead(2 * DefaultKeep), 1}, {clocktest.Ahead(0), 0}} {
			o.cfg.Clock = step.clock
			if got := len(o.flush().flush().allApps()[0].tracks[notable].sealed); got != step.files {
				t.Errorf("%d files are left, want %d", got, step.files)
			}
		}
	})
}
