//go:build all

package js_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// wptRoots are the directories and files whose *.any.js are run.
var wptRoots = []string{
	"compression", "console", "dom/abort", "dom/events", "encoding", "fetch/api/abort/request.any.js",
	"fetch/api/basic/historical.any.js", "fetch/api/basic/scheme-data.any.js", "fetch/api/body", "fetch/api/headers",
	"fetch/api/request", "fetch/api/response", "fetch/data-urls", "FileAPI/blob", "FileAPI/file/File-constructor.any.js",
	"hr-time", "html/webappapis/atob", "html/webappapis/microtask-queuing", "html/webappapis/structured-clone",
	"html/webappapis/timers", "streams", "url", "urlpattern", "WebCryptoAPI", "webidl/ecmascript-binding/es-exceptions",
	"webmessaging", "xhr/formdata",
}

// wptSkipped matches the tests of proposals, and those that need a browser or the project's server.
var wptSkipped = regexp.MustCompile(`tentative|idlharness|shadowrealm|owning-type|broadcastchannel|` +
	`request-(cache|bad-port|keepalive)|(replacement|unsupported)-encodings`)

func wptFiles(t *testing.T, checkout string) []string {
	t.Helper()
	var files []string
	for _, root := range wptRoots {
		err := fs.WalkDir(os.DirFS(checkout), root, func(file string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(file, ".any.js") && !wptSkipped.MatchString(file) {
				files = append(files, file)
			}
			return err
		})
		if err != nil {
			t.Fatalf("WPT_CHECKOUT is incomplete: %v", err)
		}
	}
	return files
}

// wptJob is what driver.js gets.
type wptJob struct {
	Path    string `json:"path"`
	Harness string `json:"harness"`
	// Source has the test behind the scripts that it needs.
	Source string `json:"source"`
	// Files are what the test may fetch, by the addresses that it uses.
	Files map[string][]byte `json:"files"`
	// Patience is the number of seconds without a result after which a subtest has failed.
	Patience int `json:"patience"`
}

var (
	wptScript = regexp.MustCompile(`(?m)^// *META: *script=(\S+)`)
	wptStrict = regexp.MustCompile(`(?m)^['"]use strict['"]`)
	wptData   = regexp.MustCompile(`['"]([\w./-]+\.(?:json|txt|vtt|webm|mp4))['"]`)
)

func newWPTJob(t *testing.T, checkout, file string) []byte {
	t.Helper()
	locate := func(address string) string {
		if path.IsAbs(address) {
			return filepath.Join(checkout, address)
		}
		return filepath.Join(checkout, path.Dir(file), address)
	}
	harness := string(wptRead(t, locate("/resources/testharness.js")))
	job := wptJob{Path: file, Harness: harness, Files: map[string][]byte{}, Patience: 5}
	test := string(wptRead(t, locate("/"+file)))
	if strings.HasPrefix(file, "WebCryptoAPI/") {
		job.Patience = 30
	}
	// One eval must have all scripts, or they wouldn't see each other's constants.
	for _, script := range wptScript.FindAllStringSubmatch(test, -1) {
		job.Source += ";" + string(wptRead(t, locate(script[1]))) + "\n"
	}
	if wptStrict.MatchString(test) {
		test = "(function () {" + test + "\n}).call(self)"
	}
	job.Source += ";" + test
	for _, address := range wptData.FindAllStringSubmatch(job.Source, -1) {
		if content, err := os.ReadFile(locate(address[1])); err == nil { // many such strings name no file
			job.Files[address[1]] = content
		}
	}
	encoded, err := json.Marshal(job)
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

func wptRead(t *testing.T, file string) []byte {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

const (
	wptList     = "testdata/wpt/failures.txt"
	wptListHead = `# The Web Platform Tests that pass in workerd, but not here: the file, how many of its subtests, and why.
# The flag -update of TestLargeWebPlatformTests rewrites the numbers and keeps the reasons.
`
)

type wptEntry struct {
	failures int
	reason   string
}

func readWPTList(t *testing.T) map[string]wptEntry {
	t.Helper()
	known := map[string]wptEntry{}
	for line := range strings.Lines(strings.TrimPrefix(string(wptRead(t, wptList)), wptListHead)) {
		file, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		number, reason, _ := strings.Cut(rest, " ")
		failures, err := strconv.Atoi(number)
		if err != nil {
			t.Fatalf("%s has the line %q, want a file, a number and a reason", wptList, line)
		}
		known[file] = wptEntry{failures, reason}
	}
	return known
}

// writeWPTList replaces the entries of the files that have run. A new one names its first failure.
func writeWPTList(t *testing.T, known map[string]wptEntry, scores map[string]wptScore) {
	t.Helper()
	for file, score := range scores {
		if len(score.missed) == 0 {
			delete(known, file)
		} else {
			known[file] = wptEntry{len(score.missed), cmp.Or(known[file].reason, fmt.Sprintf("%.100q", score.missed[0].Name))}
		}
	}
	list := bytes.NewBufferString(wptListHead)
	for _, file := range slices.Sorted(maps.Keys(known)) {
		fmt.Fprintln(list, file, known[file].failures, known[file].reason)
	}
	if err := os.WriteFile(wptList, list.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
}
