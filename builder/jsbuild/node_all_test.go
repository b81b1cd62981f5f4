//go:build all

package jsbuild_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/internal/knownfailures"
	"github.com/wasmatrix/wasmatrix/runtime"
	guestfiles "github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

var (
	ofOurModules = regexp.MustCompile(`^test-(buffer|diagnostics|dns|events?|fs|https?|net|os|sqlite|stream\w?|tls|zlib)\b.*\.js$`)
	// outOfReach matches the tests that need the insides of Node.js, its program, other processes, the
	// internet, or a server of a kind that scripts lack. Node's helpers for these need them, too.
	outOfReach = regexp.MustCompile(`// Flags:|(tls|https)\s*\.\s*(createServer|Server)|readKey|tls-connect|process\.execPath|` +
		`require\('(node:)?(internal/|_|child_process|cluster|worker_threads|http2|dgram|domain|vm|v8)|` +
		`require\('(\./test-tls|\.\./common/(child_process|crypto|dns|internet|net|tls))`)
	fixture = regexp.MustCompile(`\w[\w./-]*\.(txt|jpg|g?z|br|zst|bin|js|json)\b`)
	// Most tests consist of independent blocks, whose braces stand alone in their lines. After
	// an equals sign, they belong to an object.
	block      = regexp.MustCompile(`(?ms)([^=]\n)\{$(.*?)^\}$`)
	difference = regexp.MustCompile(`(?m)^DIFFERS (.*)`)
)

// Each test is a process without a grant for the network, so it reaches only its own servers. -v
// shows how the listed tests differ.
//
//test:large
func TestLargeTestsOfNode(t *testing.T) {
	checkout := os.Getenv("NODE_CHECKOUT")
	if checkout == "" {
		t.Skip("set NODE_CHECKOUT to a checkout of Node.js 25.8.1")
	}
	entries, err := os.ReadDir(filepath.Join(checkout, "test", "parallel"))
	must(t, err)
	known, err := knownfailures.Read("testdata/node/failures.txt")
	must(t, err)
	var mu sync.Mutex
	counts, providers := map[knownfailures.Kind]int{}, jstest.OpenProviders(t, true)
	t.Cleanup(func() { t.Logf("tests by their outcome: %v", counts) })
	for _, entry := range entries {
		name := entry.Name()
		if !ofOurModules.MatchString(name) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			listed, _ := known.Find(name)
			if !listed.NotRun {
				checkDifferences(t, known, name, runTestOfNode(t, providers, checkout, name))
			}
			mu.Lock()
			defer mu.Unlock()
			counts[cmp.Or(listed.Kind, "passed")]++
		})
	}
}

// checkDifferences also fails if the list makes a failure look more harmless than it is.
func checkDifferences(t *testing.T, known knownfailures.List, name string, differences []string) {
	t.Helper()
	for _, one := range differences {
		t.Logf("%s: %s", name, one)
	}
	must(t, known.Check(name, len(differences) > 0))
	has := func(kind knownfailures.Kind) bool {
		return slices.ContainsFunc(differences, func(one string) bool { return strings.HasPrefix(one, string(kind)) })
	}
	listed, _ := known.Find(name)
	if has(knownfailures.Result) && listed.Kind != knownfailures.Result {
		t.Errorf("%s has another result, but is listed as %s", name, listed.Kind)
	}
	if listed.Kind == knownfailures.Missing && !has(knownfailures.Missing) {
		t.Errorf("%s is listed as missing, but no error names what is missing", name)
	}
}

// runTestOfNode returns what differs from Node.js. Each entry begins with its kind.
func runTestOfNode(t *testing.T, providers *jstest.Providers, checkout, name string) (differences []string) {
	t.Helper()
	source, err := os.ReadFile(filepath.Join(checkout, "test", "parallel", name))
	if must(t, err); outOfReach.Match(source) {
		t.SkipNow()
	}
	all := files{"package.json": "{}", "test/parallel/" + name: block.ReplaceAllString(string(source),
		"$1{ try {$2} catch (error) { require('../common/differences').stopped(error); } }")}
	all["test/fixtures/cycles/empty"] = "" // some tests need only the directories
	for _, file := range fixture.FindAllString(string(source), -1) {
		for _, place := range []string{path.Join("test/fixtures", file), path.Join("test/sqlite", path.Base(file))} {
			if content, err := os.ReadFile(filepath.Join(checkout, place)); err == nil {
				all[place] = string(content)
			}
		}
	}
	dir := dirOf(project(t, all))
	must(t, os.CopyFS(filepath.Join(dir, "test", "common"), os.DirFS("testdata/node/common")))
	result, err := jsbuild.Build(t.Context(), jsbuild.Options{
		Entry: filepath.Join(dir, "test", "parallel", name), Alias: map[string]string{"node:test": "./test/common/test.js"},
		Settings: script.Settings{Process: true},
	})
	if err != nil {
		return []string{"missing: " + err.Error()}
	}
	var packed bytes.Buffer
	_, err = guestfiles.Packing{}.Pack(&packed, dir, 1<<30)
	must(t, err)
	image, err := guestfiles.Open(bytes.NewReader(packed.Bytes()), int64(packed.Len()))
	must(t, err)
	app := jstest.App{Script: result.Script, Spec: runtime.Spec{Files: []guestfiles.Mount{{Path: "/", Image: image}}}}
	jstest.Compile(t, app)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	exit, output := providers.RunProcess(ctx, t, app)
	for _, match := range difference.FindAllStringSubmatch(output, -1) {
		differences = append(differences, match[1])
	}
	switch {
	case strings.Contains(output, "SKIPPED"):
		t.SkipNow()
	case exit.Interrupted:
		return append(differences, "result: it doesn't end")
	case exit != runtime.Exit{HasCode: true}:
		return append(differences, fmt.Sprintf("result: it ends with %+v: %.600q", exit, output))
	}
	return differences
}
