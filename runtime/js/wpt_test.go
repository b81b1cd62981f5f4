//go:build all

package js_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

var (
	wptUpdate = flag.Bool("update", false, "rewrite the list of the Web Platform Tests that fail")
	wptAll    = flag.Bool("wpt.all", false, "show each failure of the Web Platform Tests, even if workerd has it too")
)

// wptGoal is the share of workerd's passing subtests that must pass in a guest.
const wptGoal = 0.95

// TestLargeWebPlatformTests runs the tests of the WinterTC minimum common API in guests and in
// workerd. It counts the subtests that pass in workerd, and compares our failures with a list.
//
//test:large
func TestLargeWebPlatformTests(t *testing.T) {
	checkout := os.Getenv("WPT_CHECKOUT")
	if checkout == "" || os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("set WPT_CHECKOUT to a checkout of web-platform-tests/wpt, and run make large")
	}
	driver := string(wptRead(t, "testdata/wpt/driver.js"))
	reference := newWorkerd(t, driver)
	spec := runtime.Spec{MemoryLimit: 1 << 30, Stdout: io.Discard, Stderr: io.Discard}
	guests := jstest.Serve(t, jstest.App{Source: driver, Spec: spec})
	known := readWPTList(t)
	files := wptFiles(t, checkout)

	var mu sync.Mutex
	scores := map[string]wptScore{}
	t.Cleanup(func() { reportWPT(t, scores, known, len(scores) == len(files)) })
	for _, file := range files {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			job := newWPTJob(t, checkout, file)
			score := compareWPT(runWPT(t, guests.Client(), guests.URL, job), reference.results(t, job))
			score.check(t, known[file].failures)
			mu.Lock()
			defer mu.Unlock()
			scores[file] = score
		})
	}
}

// A subtest has passed if its failure is empty.
type subtest struct {
	Name    string `json:"name"`
	Failure string `json:"failure"`
}

// wholeFile stands for all subtests of a file that has made the runtime fail.
const wholeFile = "the whole file"

// runWPT sends a job to a server of driver.js.
func runWPT(t *testing.T, client *http.Client, url string, job []byte) []subtest {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(job))
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Do(request)
	if err != nil {
		return []subtest{{wholeFile, err.Error()}}
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	var results []subtest
	if err != nil || json.Unmarshal(body, &results) != nil {
		return []subtest{{wholeFile, fmt.Sprintf("%s: %.300s (%v)", response.Status, body, err)}}
	}
	return results
}

// wptScore describes how a file has fared in a guest.
type wptScore struct {
	wanted int       // the subtests that pass in workerd
	missed []subtest // those of them that fail in a guest
	shared []subtest // those that fail in both
	extra  int       // those that pass only in a guest
}

func compareWPT(ours, theirs []subtest) wptScore {
	var score wptScore
	wanted := map[string]int{} // names can repeat
	for _, s := range theirs {
		if s.Failure == "" {
			wanted[s.Name]++
			score.wanted++
		}
	}
	for _, s := range ours {
		if s.Failure == "" && wanted[s.Name] > 0 {
			wanted[s.Name]--
		} else if s.Failure == "" {
			score.extra++
		}
	}
	for _, s := range ours {
		if s.Failure != "" && wanted[s.Name] > 0 {
			wanted[s.Name]--
			score.missed = append(score.missed, s)
		} else if s.Failure != "" {
			score.shared = append(score.shared, s)
		}
	}
	cause := "it didn't run"
	if len(score.shared) > 0 {
		last := score.shared[len(score.shared)-1]
		cause += fmt.Sprintf(", perhaps because of %s: %s", last.Name, last.Failure)
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		score.missed = append(score.missed, slices.Repeat([]subtest{{name, cause}}, wanted[name])...)
	}
	return score
}

func (s wptScore) check(t *testing.T, known int) {
	t.Helper()
	differs, shown := len(s.missed) != known && !*wptUpdate, s.missed
	if differs {
		t.Errorf("%d of the %d subtests that pass in workerd fail, but %s says %d", len(s.missed), s.wanted, wptList, known)
	}
	if *wptAll {
		for _, failed := range s.shared {
			t.Logf("(also in workerd) %.200s: %.300s", failed.Name, failed.Failure)
		}
	} else {
		shown = shown[:min(len(shown), 5)]
	}
	if differs || *wptAll {
		for _, failed := range shown {
			t.Logf("%.200s: %.300s", failed.Name, failed.Failure)
		}
	}
}

// reportWPT logs the figures of each directory, and checks the goal if all files have run.
func reportWPT(t *testing.T, scores map[string]wptScore, known map[string]wptEntry, complete bool) {
	t.Helper()
	if *wptUpdate {
		writeWPTList(t, known, scores)
	}
	type sum struct{ passed, wanted, extra, shared int }
	sums := map[string]sum{}
	for file, s := range scores {
		dir, _, _ := strings.Cut(file, "/")
		for _, key := range []string{dir, ""} {
			old := sums[key]
			sums[key] = sum{old.passed + s.wanted - len(s.missed), old.wanted + s.wanted, old.extra + s.extra, old.shared + len(s.shared)}
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(sums)) {
		s := sums[dir]
		t.Logf("%-13s %5d of workerd's %5d pass; %4d more pass only here; %4d fail in both",
			cmp.Or(dir, "all"), s.passed, s.wanted, s.extra, s.shared)
	}
	if all := sums[""]; complete && (all.wanted == 0 || float64(all.passed) < wptGoal*float64(all.wanted)) {
		t.Errorf("%d of workerd's %d subtests pass, want %v%%", all.passed, all.wanted, 100*wptGoal)
	}
}
