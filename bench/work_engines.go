package main

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/runtime"
)

// engineRounds is the number of turns of each engine. Its best one counts.
const engineRounds = 15

// timedCommand is a module that prints the time of one call for each path in its arguments.
type timedCommand struct {
	module   string
	args     []string // before the paths
	stdin    string
	handlers []handler
	// most and mostChecked are the targets for its time, compared to wasmtime, with guard pages and
	// with bounds checks, or 0.
	most, mostChecked float64
}

func goInEngines(b *bench) {
	compareEngines(b, timedCommand{
		module: b.built(guest.BuildGo(context.Background(), filepath.Join(b.root, "bench", "testdata", "work"), "-tags=timed")),
		handlers: slices.Concat(computingInGo, []handler{
			{path: "/gzip", what: "Go: compressing a log", untuned: true},
			{path: "/regexp", what: "Go: replacing with a regular expression", untuned: true},
			{path: "/xml", what: "Go: decoding XML", untuned: true},
			{path: "/words", what: "Go: counting and sorting words", untuned: true},
		}),
		most: 1, mostChecked: 1.25,
	})
}

func rustInEngines(b *bench) {
	const wasi = "wasm32-wasip1"
	if !hasRust(b, wasi) {
		return
	}
	compareEngines(b, timedCommand{
		module: filepath.Join(buildRust(b, "--bin", "timed", "--target", wasi), wasi, "release", "timed.wasm"),
		handlers: slices.Concat(handlersInRust, []handler{
			{path: "/deflate", what: "Rust: compressing a text", untuned: true},
			{path: "/regexp", what: "Rust: replacing with a regular expression", untuned: true},
			{path: "/markdown", what: "Rust: Markdown with pulldown-cmark", untuned: true},
		}),
		most: 1.1,
	})
}

func pythonInEngines(b *bench) {
	module := filepath.Join(b.root, "runtime", "meter", "testdata", "large",
		"node_modules", "@antonz", "python-wasi", "dist", "python.wasm")
	if _, err := os.Stat(module); err != nil {
		reportAbsent(b, "Python in the engines", "run make setup to install the module", err)
		return
	}
	script, err := os.ReadFile(filepath.Join(b.root, "bench", "testdata", "python", "timed.py"))
	if err != nil {
		b.Fatal(err)
	}
	compareEngines(b, timedCommand{module: module, args: []string{"-c", string(script)}, most: 1.1, handlers: []handler{
		{path: "/json", what: "Python: 100 items as JSON"},
		{path: "/page", what: "Python: a page from strings"},
		{path: "/regexp", what: "Python: replacing with a regular expression", untuned: true},
		{path: "/diff", what: "Python: the difference of two logs", untuned: true},
		{path: "/toml", what: "Python: decoding TOML", untuned: true},
	}})
}

func javaScriptInEngines(b *bench) {
	dir := javaScriptDir(b)
	markdown := []handler{{path: "/markdown", what: "JavaScript: Markdown with Marked", untuned: true}}
	c := timedCommand{module: filepath.Join(b.TempDir(), "qjs.wasm"), handlers: slices.Concat(handlersInJavaScript[1:4], markdown)}
	c.stdin = fmt.Sprintf("scriptArgs = %q.split(' ');", strings.Join(c.arguments(), " ")) +
		runIn(b, dir, filepath.Join(dir, "node_modules", ".bin", "esbuild"), "--bundle", "--minify", "timed.js")
	if err := os.WriteFile(c.module, quickJSCommand(), 0o600); err != nil {
		b.Fatal(err)
	}
	compareEngines(b, c)
}

func (c timedCommand) arguments() []string {
	args := slices.Clone(c.args)
	for _, h := range c.handlers {
		args = append(args, h.path)
	}
	return args
}

// compareEngines compares the time of one call of each handler, without a server. Our guests are
// metered, as on a node. wasmtime runs the same module without metering.
func compareEngines(b *bench, c timedCommand) {
	engines := []func() string{c.inEngine(b, runtime.Config{}), c.inEngine(b, runtime.Config{BoundsChecks: true})}
	if hasWasmtimePackage(b) {
		engines = append(engines, c.inWasmtime(b))
	}
	best := bestTimes(b, engines, len(c.handlers))
	var guarded, checked, untuned []float64
	for n, h := range c.handlers {
		result := show(best[0][n], "") + "; with bounds checks: " + show(best[1][n], "")
		if len(best) > 2 {
			theirs := float64(best[2][n])
			guarded, checked = append(guarded, float64(best[0][n])/theirs), append(checked, float64(best[1][n])/theirs)
			result += fmt.Sprintf("; compared to wasmtime: %.2f; %.2f", guarded[n], checked[n])
			if h.untuned {
				untuned = append(untuned, guarded[n])
			}
		}
		b.add(row{what: h.what + ", one call", result: result})
	}
	if guarded != nil {
		report(b, "all of these, compared to wasmtime, geometric mean", geometricMean(guarded), c.most, "times")
		report(b, "only the work that the compiler isn't tuned on", geometricMean(untuned), c.most, "times")
		report(b, "all of these with bounds checks", geometricMean(checked), c.mostChecked, "times")
	}
}

func (c timedCommand) inEngine(b *bench, cfg runtime.Config) func() string {
	wasm, err := os.ReadFile(c.module)
	if err != nil {
		b.Fatal(err)
	}
	run := inEngine(b, cfg, c.stdin)(wasm, append([]string{"work"}, c.arguments()...))
	return func() string { _, printed := run(); return printed }
}

func (c timedCommand) inWasmtime(b *bench) func() string {
	script := filepath.Join(b.root, "bench", "testdata", "run_in_wasmtime.py")
	args := []string{script, filepath.Join(b.TempDir(), "compiled"), c.module}
	return func() string {
		cmd, complaint := exec.Command("python3", slices.Concat(args, c.arguments())...), new(bytes.Buffer)
		cmd.Stdin, cmd.Stderr = strings.NewReader(c.stdin), complaint
		printed, err := cmd.Output()
		if err != nil {
			b.Fatalf("run %s in wasmtime: %v: %s", c.module, err, complaint)
		}
		return string(printed)
	}
}

func geometricMean(values []float64) float64 {
	product := 1.0
	for _, v := range values {
		product *= v
	}
	return math.Pow(product, 1/float64(len(values)))
}

// bestTimes runs programs in turns. Each prints count durations, and bestTimes returns the shortest
// of each.
func bestTimes(b *bench, programs []func() string, count int) [][]time.Duration {
	best := make([][]time.Duration, len(programs))
	for n := range best {
		best[n] = slices.Repeat([]time.Duration{time.Hour}, count)
	}
	for range engineRounds {
		for n, run := range programs {
			printed := strings.Fields(run())
			if len(printed) != count {
				b.Fatalf("want %d times, got %q", count, printed)
			}
			for i, text := range printed {
				took, err := time.ParseDuration(text)
				if err != nil {
					b.Fatal(err)
				}
				best[n][i] = min(best[n][i], took)
			}
		}
	}
	return best
}
