package js_test

import (
	"bytes"
	"context"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

func TestCore(t *testing.T) { jstest.Suite(t, "testdata/core.js") }

func TestValuesCrossToTheHostAndBack(t *testing.T) {
	jstest.Suite(t, "testdata/values.js", jstest.App{Spec: runtime.Spec{MemoryLimit: 32 << 20}})
}

// scheduled returns an app whose handler has this body.
func scheduled(top, body string) jstest.App {
	return jstest.App{Source: top + "\nexport default { async scheduled(event, env, ctx) {\n" + body + "\n} };"}
}

// run runs a guest, and returns what it has printed.
func run(ctx context.Context, g *jstest.Guests) (runtime.Exit, string) {
	var output bytes.Buffer
	exit := g.Run(ctx, func(s *runtime.Spec) { s.Stdout, s.Stderr = &output, &output })
	return exit, output.String()
}

var succeeded, failed = runtime.Exit{HasCode: true}, runtime.Exit{HasCode: true, Code: 1}

func TestFreshGuestsRememberOnlyTheTopLevel(t *testing.T) {
	for reuse, want := range map[bool]string{false: "41 41 41 ", true: "41 42 43 "} {
		app := scheduled("let count = await Promise.resolve(40);", "setTimeout(() => (count = 0), 0); console.log(++count)")
		app.Spec.Reuse = reuse
		guests, got := jstest.Start(t, app), ""
		for range 3 {
			_, output := run(t.Context(), guests)
			got += strings.TrimSpace(output) + " "
		}
		if got != want {
			t.Errorf("with reuse %t, the runs print %q; want %q", reuse, got, want)
		}
	}
}

func TestRandomNumbersNeverRepeat(t *testing.T) {
	guests := jstest.Start(t, scheduled("Math.random();", "console.log(Math.random())"))
	var mu sync.Mutex
	var running sync.WaitGroup
	seen := map[string]bool{}
	for range 4 { // so that there are new guests, and restored ones
		running.Go(func() {
			for range 50 {
				_, number := run(t.Context(), guests)
				mu.Lock()
				seen[number] = true
				mu.Unlock()
			}
		})
	}
	if running.Wait(); len(seen) != 200 {
		t.Errorf("200 runs have drawn %d different numbers", len(seen))
	}
}

func TestFailuresSayWhatAndWhere(t *testing.T) {
	for name, c := range map[string]struct {
		body string
		exit runtime.Exit
		want []string
	}{
		"throw": {"await null;\n check(1)", failed, []string{"RangeError: 1 is odd", "at check (index.ts:1:", "(index.ts:4:"}},
		"cause": {"throw new Error('outer', {cause: new TypeError('inner')})", failed, []string{"caused by TypeError: inner"}},
		"value": {"throw {status: 418}", failed, []string{`Uncaught {"status":418}`}},
		"stuck": {"await new Promise(() => {})", failed, []string{"a promise that nothing can settle"}},
		"stack": {"try { check(1) } catch (e) { console.log(e.stack) }", succeeded, []string{"1 is odd\n    at check (index.ts:1:"}},
		"timer": {
			"setTimeout(check, 0, 3); await new Promise((done) => setTimeout(done, 0))", succeeded, []string{"Uncaught RangeError: 3"},
		},
		"microtask": {"queueMicrotask(() => check(5))", succeeded, []string{"Uncaught RangeError: 5 is odd"}},
		"rejection": {"Promise.resolve(7).then(check)", succeeded, []string{"Uncaught (in promise) RangeError: 7 is odd"}},
		"waitUntil": {
			"ctx.waitUntil(new Promise((done) => setTimeout(done, 5, 9)).then(check))", failed, []string{"rejected: RangeError: 9"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			const top = "function check(n: number) { if (n % 2) throw new RangeError(`${n} is odd`); }"
			exit, output := run(t.Context(), jstest.Start(t, scheduled(top, c.body)))
			for _, want := range c.want {
				if exit != c.exit || !strings.Contains(output, want) {
					t.Errorf("%+v with:\n%s\nwant %+v with %q", exit, output, c.exit, want)
				}
			}
		})
	}
}

func TestRejectionsThatGetAHandlerInTheirTaskAreNotReported(t *testing.T) {
	guests := jstest.Start(t, scheduled("", "for (let n = 0; n < 500; n++) await Promise.reject(n).catch(() => {})"))
	if exit, output := run(t.Context(), guests); exit != succeeded || output != "" {
		t.Errorf("%+v with:\n%s", exit, output)
	}
}

func TestScriptsThatCannotLoadSayWhy(t *testing.T) {
	for top, want := range map[string]string{
		"\n\nnull.x":                    "fails while it loads: TypeError: cannot read property 'x' of null\n    at index.ts:3:",
		"await Promise.reject('later')": "fails while it loads: later",
		"await new Promise(() => {})":   "a promise that nothing can settle",
		"setInterval(() => {}, 1000)":   "can't set a timer while it loads",
		"new Uint8Array(1 << 30)":       "--memory",
	} {
		if _, err := jstest.TryStart(t, scheduled(top, "")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", top, err, want)
		}
	}
}

func TestEverySmallMemoryLimitIsNamed(t *testing.T) {
	for limit := uint64(256 << 10); ; limit += 256 << 10 {
		app := scheduled("", "")
		app.Spec.MemoryLimit = limit
		_, err := jstest.TryStart(t, app)
		if err == nil {
			t.Logf("a script needs %d KiB", limit>>10)
			return
		}
		if !strings.Contains(err.Error(), "--memory") {
			t.Fatalf("with %d KiB: %v", limit>>10, err)
		}
	}
}

// signal calls a function when the guest prints.
type signal func()

func (s signal) Write(p []byte) (int, error) {
	s()
	return len(p), nil
}

func TestHostileScriptsEndWithTheirRun(t *testing.T) {
	for name, body := range map[string]string{
		"loop":       "for (;;) try { for (;;); } catch {}",
		"microtasks": "const again = () => queueMicrotask(again); again(); await new Promise(() => {})",
		"timers":     "await new Promise(() => setInterval(() => {}, 0))",
		"sleep":      "await new Promise((done) => setTimeout(done, 1e9))",
		"regexp":     "/(a+)+b/.test('a'.repeat(100))",
		"rejections": "for (;;) Promise.reject(1)",
		"output":     "for (const line = 'x'.repeat(1e7); ; ) console.error(line)",
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			lines := 0
			exit := jstest.Start(t, scheduled("", "console.log('begun');"+body)).Run(ctx, func(s *runtime.Spec) {
				s.Stdout, s.Stderr = signal(func() { lines++; time.AfterFunc(10*time.Millisecond, cancel) }), io.Discard
			})
			if !exit.Interrupted || lines == 0 {
				t.Errorf("%+v after %d lines", exit, lines)
			}
		})
	}
}

func TestScriptsHaveTheLimitsOfGuests(t *testing.T) {
	app := scheduled("", "for (;;);")
	app.Spec.Fuel = 10_000_000 // far less than loading would take
	if exit, _ := run(t.Context(), jstest.Start(t, app)); !exit.OutOfFuel {
		t.Errorf("with fuel: %+v", exit)
	}
	app.Source = scheduled("", "").Source
	if exit, _ := run(t.Context(), jstest.Start(t, app)); exit != succeeded {
		t.Errorf("with enough fuel: %+v", exit)
	}
	app = scheduled("", "for (const all = []; ; ) all.push({ text: 'x'.repeat(1000) + all.length })")
	app.Spec.MemoryLimit = 16 << 20
	guests := jstest.Start(t, app)
	for range 2 {
		if exit, output := run(t.Context(), guests); exit != failed {
			t.Errorf("without memory: %+v\n%s", exit, output)
		}
	}
}

func TestSnapshotsDoNotKeepWhatTheTopLevelHasFreed(t *testing.T) {
	before := runtime.SnapshotBytes()
	const top = "new Uint8Array(32 << 20).fill(1); const kept = 'x'.repeat(1e5);"
	guests := jstest.Start(t, scheduled(top, "console.log(kept.length)"))
	if size := int64(runtime.SnapshotBytes() - before); size > 16<<20 {
		t.Errorf("the snapshot has %d MiB", size>>20)
	}
	if exit, output := run(t.Context(), guests); exit != succeeded || output != "100000\n" {
		t.Errorf("%+v with %q", exit, output)
	}
}
