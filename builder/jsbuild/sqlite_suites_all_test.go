//go:build all

package jsbuild_test

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/internal/knownfailures"
	guestfiles "github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

//test:large
func TestLargeTestsOfSQLitePackages(t *testing.T) {
	checkouts := os.Getenv("PACKAGE_CHECKOUTS")
	if checkouts == "" {
		t.Skip("set PACKAGE_CHECKOUTS to a directory with clones of node-sqlite3 and better-sqlite3")
	}
	for _, suite := range []struct {
		name, checkout string
		least          int // tests that must pass
	}{{"sqlite3", "node-sqlite3", 140}, {"better-sqlite3", "better-sqlite3", 150}} {
		t.Run(suite.name, func(t *testing.T) {
			t.Parallel()
			known, err := knownfailures.Read("testdata/sqlite/" + suite.name + ".txt")
			must(t, err)
			output := runWithMocha(t, suite.name, filepath.Join(checkouts, suite.checkout, "test"), known)
			counts := map[knownfailures.Kind]int{}
			for line := range strings.Lines(output) {
				result, isResult := strings.CutPrefix(line, "RESULT ")
				if !isResult {
					t.Log(line)
					continue
				}
				var test struct{ Name, Failure string }
				must(t, json.Unmarshal([]byte(result), &test))
				entry, _ := known.Find(test.Name)
				if entry.Kind == knownfailures.Missing && test.Failure == "" && strings.HasSuffix(entry.Name, "*") {
					continue // it expects a TypeError, and gets the one that names what is missing
				}
				if err := known.Check(test.Name, test.Failure != ""); err != nil {
					t.Errorf("%v\n%s", err, test.Failure)
				}
				counts[entry.Kind]++
			}
			t.Logf("by the kind of failure: %v", counts)
			if counts[""] < suite.least {
				t.Errorf("%d tests pass, want at least %d", counts[""], suite.least)
			}
		})
	}
}

// runWithMocha runs the tests of a package against our version of it, and returns their output.
func runWithMocha(t *testing.T, name, tests string, known knownfailures.List) string {
	t.Helper()
	skipped := []string{}
	for _, entry := range known {
		if entry.NotRun {
			skipped = append(skipped, strings.TrimSuffix(entry.Name, "*"))
		}
	}
	settings, err := json.Marshal(map[string]any{"name": name, "skipped": skipped})
	must(t, err)
	runner, err := os.ReadFile("testdata/sqlite/run.js")
	must(t, err)
	o := asProject(t, "run.js", files{"package.json": "{}", "run.js": string(runner), "suite.json": string(settings)})
	must(t, os.CopyFS(filepath.Join(o.Dir, "test"), os.DirFS(tests)))
	install := exec.CommandContext(t.Context(), "npm", "install", "--ignore-scripts", "--omit=peer", "--no-bin-links",
		"mocha@10.8.2", "chai@4.5.0", "fs-extra@11.3.0")
	install.Dir, install.Stderr = o.Dir, t.Output()
	must(t, install.Run())
	installed := project(t, files{"package.json": "{}", "index.js": ""})
	must(t, os.CopyFS(filepath.Join(o.Dir, "node_modules", name), os.DirFS(dirOf(installed))))

	var packed bytes.Buffer
	_, err = guestfiles.Packing{}.Pack(&packed, o.Dir, 1<<30)
	must(t, err)
	image, err := guestfiles.Open(bytes.NewReader(packed.Bytes()), int64(packed.Len()))
	must(t, err)
	app := jstest.App{Script: build(t, o).Script}
	app.Spec.Files = []guestfiles.Mount{{Path: jsbuild.ProjectPath, Image: image}}
	exit, output := jstest.OpenProviders(t, true).RunProcess(t.Context(), t, app)
	if !exit.HasCode || exit.Code != 0 {
		t.Errorf("the tests have ended with %+v", exit)
	}
	return output
}
