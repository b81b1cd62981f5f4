//go:build all

package jsbuild_test

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/jsbuild"
	"github.com/wasmatrix/wasmatrix/runtime"
	guestfiles "github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

var update = flag.Bool("update", false, "rewrite the list of Node's tests that fail")

const knownFailures = "testdata/node/failures.txt"

var (
	ofOurModules = regexp.MustCompile(`^test-(buffer|diagnostics|dns|events?|fs|https?|net|os|sqlite|stream\w?|tls|zlib)\b.*\.js$`)
	// outOfReach matches the tests that need the insides of Node.js, other processes, or a server of a
	// kind that scripts lack.
	outOfReach = regexp.MustCompile(`// Flags:|(tls|https)\s*\.\s*(createServer|Server)|readKey|tls-connect|` +
		`require\('(node:)?(internal/|_|child_process|cluster|worker_threads|http2|dgram|domain|vm|v8)`)
	fixture = regexp.MustCompile(`[\w.-]+\.(txt|jpg|g?z|br|js|json)\b`)
)

// Each test is a process without a grant for the network, so it reaches only its own servers.
//
//test:large
func TestLargeTestsOfNode(t *testing.T) {
	checkout := os.Getenv("NODE_CHECKOUT")
	if checkout == "" {
		t.Skip("set NODE_CHECKOUT to a checkout of Node.js 25.8.1")
	}
	entries, err := os.ReadDir(filepath.Join(checkout, "test", "parallel"))
	must(t, err)
	listed, err := os.ReadFile(knownFailures)
	must(t, err)
	var mu sync.Mutex
	failures, counts, providers := map[string]string{}, map[string][2]int{}, jstest.OpenProviders(t, true)
	t.Cleanup(func() {
		t.Logf("passed and run: %v", counts)
		if *update {
			must(t, os.WriteFile(knownFailures, []byte(strings.Join(slices.Sorted(maps.Values(failures)), "")), 0o600))
		}
	})
	for _, entry := range entries {
		name := entry.Name()
		if !ofOurModules.MatchString(name) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			reason, module := runTestOfNode(t, providers, checkout, name), ofOurModules.FindStringSubmatch(name)[1]
			mu.Lock()
			defer mu.Unlock()
			count := counts[module]
			if count[1]++; reason == "" {
				count[0]++
			} else {
				failures[name] = fmt.Sprintf("%s: %.100s\n", name, strings.ToValidUTF8(reason, ""))
			}
			if counts[module] = count; !*update && bytes.Contains(listed, []byte(name+":")) != (reason != "") {
				t.Errorf("%s, unlike in %s", cmp.Or(reason, "it passes"), knownFailures)
			}
		})
	}
}

// runTestOfNode returns why a test fails, or "".
func runTestOfNode(t *testing.T, providers *jstest.Providers, checkout, name string) string {
	t.Helper()
	source, err := os.ReadFile(filepath.Join(checkout, "test", "parallel", name))
	if must(t, err); outOfReach.Match(source) {
		t.SkipNow()
	}
	all := files{"package.json": "{}", "test/parallel/" + name: string(source)}
	for _, file := range fixture.FindAllString(string(source), -1) {
		if content, err := os.ReadFile(filepath.Join(checkout, "test", "fixtures", file)); err == nil {
			all["test/fixtures/"+file] = string(content)
		}
	}
	dir := dirOf(project(t, all))
	must(t, os.CopyFS(filepath.Join(dir, "test", "common"), os.DirFS("testdata/node/common")))
	result, err := jsbuild.Build(t.Context(), jsbuild.Options{
		Entry: filepath.Join(dir, "test", "parallel", name), Alias: map[string]string{"node:test": "./test/common/test.js"},
		Settings: script.Settings{Process: true},
	})
	if err != nil {
		t.Log(err)
		return "it can't be bundled"
	}
	var packed bytes.Buffer
	_, err = guestfiles.Packing{}.Pack(&packed, dir, 1<<30)
	must(t, err)
	image, err := guestfiles.Open(bytes.NewReader(packed.Bytes()), int64(packed.Len()))
	must(t, err)
	app := jstest.App{Script: result.Script, Spec: runtime.Spec{Files: []guestfiles.Mount{{Path: "/", Image: image}}}}
	jstest.Compile(t, app)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	exit, output := providers.RunProcess(ctx, t, app)
	switch _, thrown, _ := strings.Cut(output, "Uncaught "); {
	case strings.Contains(output, "SKIPPED"):
		t.SkipNow()
	case exit.Interrupted:
		return "it doesn't end"
	case exit != runtime.Exit{HasCode: true}:
		t.Logf("%.600s", thrown)
		return cmp.Or(strings.Split(thrown, "\n")[0], fmt.Sprintf("%+v", exit))
	}
	return ""
}
