//go:build all

package runtime

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/runtime/codecache"
)

// Apps with the same engine share its code, whatever the size of their memory, but never
// what they have in memory.
//
//test:large
func TestLargeAppsWithSharedCodeKeepTheirData(t *testing.T) {
	e := newEngine(t)
	paths := []string{"/", "/?grow", "/?trap", "/?grow,trap", "/"}
	requests := 200
	if os.Getenv("WASMATRIX_TEST_LARGE") != "" {
		requests = 50_000
	}
	var apps sync.WaitGroup
	code := map[any]bool{}
	for sign, pages := range map[string]uint64{"a": 30, "b": 35} {
		initial := pages * pageBytes
		m := compile(t, e, guest.C(t, "testdata/engine.c", "-mexec-model=reactor", "-DSIGN='"+sign+"'",
			fmt.Sprint("-Wl,--initial-memory=", initial)))
		if m.MinMemory() != initial {
			t.Errorf("app %s starts with %d bytes of memory, want %d", sign, m.MinMemory(), initial)
		}
		code[m.compiled.(*codecache.Module).CompiledModule] = true
		spec := Spec{MemoryLimit: 16 * mib}
		p := newPool(t, e, m, spec)
		if why := p.WhyNew(); why != "" {
			t.Errorf("guests aren't restored: %s", why)
		}
		apps.Go(func() {
			for n := range requests {
				path := paths[n%len(paths)]
				exit, answer, err := post(t.Context(), p, spec, path, "")
				trapped := path == "/?trap" || path == "/?grow,trap"
				if err != nil || (exit.Trap != "") != trapped || !trapped && answer.Body.String() != sign {
					t.Errorf("request %d of app %s: %v, %+v, %q", n, sign, err, exit, answer.Body)
					return
				}
			}
		})
	}
	apps.Wait()
	if len(code) != 1 {
		t.Errorf("the apps have %d codes", len(code))
	}
}

// An app with more data starts with a larger memory, which once made the engine compile again.
//
//test:large
func TestLargeJavaScriptAppsOfAnySizeShareCode(t *testing.T) {
	onlyLarge(t)
	e := newEngineIn(t, t.TempDir())
	for n, items := range []int{1, 200_000} {
		file := filepath.Join(t.TempDir(), "app.js")
		source := fmt.Sprintf(`const items = Array.from({length: %d}, (_, id) => ({id}));
addEventListener('fetch', (event) => event.respondWith(new Response(String(items.length))));`, items)
		if err := os.WriteFile(file, []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
		app, before := guest.JavaScript(t, file), rewrittenIn(t, e)
		began := time.Now()
		if status, got := ask(t, e, compile(t, e, app), Spec{}, http.MethodGet, "/", ""); status != 200 || got != fmt.Sprint(items) {
			t.Errorf("the app with %d items answers with status %d, %q", items, status, got)
		}
		t.Logf("the app with %d items answered after %s", items, time.Since(began))
		if more := rewrittenIn(t, e) - before; n > 0 && more > 0 {
			t.Errorf("%d modules were metered for the second app", more)
		}
	}
}

func newEngineIn(t *testing.T, cacheDir string) *Engine {
	t.Helper()
	e, err := New(t.Context(), Config{CacheDir: cacheDir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = e.Close(context.Background()) })
	return e
}

// rewrittenIn returns the number of rewritten modules in an engine's cache.
func rewrittenIn(t *testing.T, e *Engine) int {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(e.cacheDir, codecache.DirPrefix+"*", "*[0-9a-f]"))
	if err != nil {
		t.Fatal(err)
	}
	return len(all)
}

// Apps that were built with another version of the engine run beside each other, and those with the
// same one need nothing new.
//
//test:large
func TestLargePythonAppsShareCodeOfTheSameVersion(t *testing.T) {
	onlyLarge(t)
	e := newEngineIn(t, t.TempDir())
	source, err := os.ReadFile("../bench/testdata/apps/app.py")
	if err != nil {
		t.Fatal(err)
	}
	start := func(compiler, answer string) (rewritten int) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "app.py")
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(string(source), "VERSION", answer)), 0o600); err != nil {
			t.Fatal(err)
		}
		app, err := guest.BuildPython(t.Context(), compiler, file)
		if err != nil {
			t.Fatal(err)
		}
		if status, got := ask(t, e, compile(t, e, app), Spec{}, http.MethodGet, "/", ""); status != 200 || got != answer {
			t.Errorf("the app %s of %s answers with status %d, %q", answer, compiler, status, got)
		}
		return rewrittenIn(t, e)
	}
	first := start(guest.PythonCompiler, "a")
	if second := start(guest.PythonCompiler, "b"); second != first {
		t.Errorf("%d modules were metered for the first app, and %d for another one", first, second-first)
	}
	older := start(guest.OlderPythonCompiler, "c")
	if second := start(guest.OlderPythonCompiler, "d"); second != older || older == first {
		t.Errorf("%d modules were metered for the older engine, and %d for another app", older-first, second-older)
	}
}
