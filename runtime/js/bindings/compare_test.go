package bindings_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

const scripts = "testdata/compare"

// The scripts of the apps. received needs the messages of queue.
var (
	ofApp      = []string{"d1", "kv", "r2", "cache", "queue", "received"}
	ofORM      = []string{"drizzle", "kysely"}
	ofPlatform = []string{"context", "html"}
)

func TestBindingsAnswerAsMiniflareHas(t *testing.T) {
	compareOurs(t, scripts, "app.js", ofApp)
}

func TestContextsAndHTMLRewriterAnswerAsMiniflareHas(t *testing.T) {
	compareOurs(t, scripts, "platform.js", ofPlatform, script.AsyncHooks, script.HTMLRewriter, script.Loopbacks)
}

func compareOurs(t *testing.T, dir, file string, names []string, modules ...string) {
	t.Helper()
	p := newProviders(t, true)
	source := fmt.Sprintf("export { default } from %q; export * from %[1]q", "./"+file)
	app := jstest.App{Source: source, Dir: dir, Session: p.Session}
	app.Spec.MemoryLimit, app.Settings.Modules = 256<<20, modules
	app.Settings.Bindings = []script.Binding{
		{Name: "DB", Kind: script.D1},
		{Name: "KV", Kind: script.KV, Target: "named"},
		{Name: "BUCKET", Kind: script.R2},
		{Name: "QUEUE", Kind: script.Queue, Target: "jobs"},
	}
	server := jstest.Serve(t, app)
	for _, name := range names {
		if name == "received" {
			work(t, p, jstest.Start(t, app))
		}
		compare(t, "wasmatrix", name, get(t, server.URL+"/"+name))
	}
}

// work gives each job up to two attempts.
func work(t *testing.T, p *providers, guests *jstest.Guests) {
	t.Helper()
	for _, j := range p.jobs() {
		if ok, _ := attempt(t, guests, j, 1); ok {
			continue
		}
		if ok, output := attempt(t, guests, j, 2); !ok {
			t.Fatalf("job %s: %s", j.data, output)
		}
	}
}

func golden(name string) string { return filepath.Join(scripts, name+".golden") }

func compare(t *testing.T, who, name, got string) {
	t.Helper()
	file, err := os.ReadFile(golden(name))
	must(t, err)
	lines, wanted := strings.Split(got, "\n"), strings.Split(string(file), "\n")
	if len(lines) != len(wanted) {
		t.Fatalf("%s has %d lines for %s, want %d:\n%s", who, len(lines), name, len(wanted), got)
	}
	for n, line := range lines {
		if line != wanted[n] {
			t.Errorf("%s:%d: %s has\n%s\nwant\n%s", golden(name), n+1, who, line, wanted[n])
		}
	}
}
