package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"
	"github.com/tetratelabs/wazero/sys"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

const (
	// meteringRounds is how often each program runs with each method.
	meteringRounds = 11
	guestMemory    = 512 * mib
)

// program is a program whose speed is compared. With these arguments, it runs for some hundredths
// of a second.
type program struct {
	name   string
	source []string // path in the repository
	build  func(context.Context, string, ...string) (string, error)
	args   []string
	most   float64 // maximum ratio with metering; 0 if only the median has a target
}

var (
	inC    = []string{"runtime", "meter", "testdata", "programs.c"}
	inGo   = []string{"bench", "testdata", "programs"}
	inMixC = []string{"bench", "testdata", "mix.c"}
	inRust = []string{"bench", "testdata", "words.rs"}
	inAS   = []string{"bench", "testdata", "life.ts"}
)

var programs = []program{
	{"byte loop in C", inC, guest.BuildC, []string{"bytes", "40"}, 1.5},
	{"recursive fib in C", inC, guest.BuildC, []string{"fib", "33"}, 1.6},
	{"Mandelbrot in C", inC, guest.BuildC, []string{"mandelbrot", "500"}, 1.6},
	{"sieve in Go", inGo, guest.BuildGo, []string{"sieve", "6"}, 1.3},
	{"SHA-256 in Go", inGo, guest.BuildGo, []string{"sha256", "3"}, 1.3},
	{"mix of lists, matrices and CRC in C", inMixC, guest.BuildC, []string{"150"}, 0},
	{"sieve in C", inC, guest.BuildC, []string{"sieve", "10"}, 0},
	{"SHA-256 in C", inC, guest.BuildC, []string{"sha256", "4"}, 0},
	{"matrix in C", inC, guest.BuildC, []string{"matrix", "15"}, 0},
	{"collatz in C", inC, guest.BuildC, []string{"collatz", "400000"}, 0},
	{"sort with a function pointer in C", inC, guest.BuildC, []string{"sort", "5"}, 0},
	{"linked list in C", inC, guest.BuildC, []string{"list", "800"}, 0},
	{"bitwise CRC in C", inC, guest.BuildC, []string{"crc", "4000000"}, 0},
	{"word count in Rust", inRust, guest.BuildRust, []string{"200"}, 0},
	{"game of life in AssemblyScript", inAS, guest.BuildAssemblyScript, []string{"100"}, 0},
}

// metering compares the running time of compute-bound programs with metering, which makes guests
// interruptible, with wazero's own checks, and without either.
func metering(b *bench) {
	meteredPrograms(b)
	rewriting(b, "a Go module", b.large(), meteringRounds)
	rewriting(b, "CPython, in C", filepath.Join(b.root, "runtime", "meter", "testdata", "large", "node_modules",
		"@antonz", "python-wasi", "dist", "python.wasm"), 3)
	touch := b.goBench("runtime", "^BenchmarkTouch$", "200x")
	report(b, "Go guest that touches 5 MB of memory, compared to wazero alone", b.metric(touch, "Touch times"), 1.3, "times")
}

func meteredPrograms(b *bench) {
	ways := allWays(b)
	var all, allChecked []float64
	for _, p := range programs {
		wasm, err := p.build(context.Background(), filepath.Join(append([]string{b.root}, p.source...)...))
		if err != nil {
			reportAbsent(b, p.name, "no compiler", err)
			continue
		}
		took := byTurns(b, ways, wasm, p.args)
		native := float64(quantile(took[0], 0.5))
		metered, checked := float64(quantile(took[1], 0.5))/native, float64(quantile(took[2], 0.5))/native
		all, allChecked = append(all, metered), append(allChecked, checked)
		b.Logf("  %s: %s without metering", p.name, show(time.Duration(native), ""))
		reportTimes(b, p.name, metered, checked, p.most)
	}
	if len(all) == 0 {
		b.Fatal("no compiler for any of the programs is installed")
	}
	reportTimes(b, fmt.Sprintf("median of %d programs", len(all)), middle(all), middle(allChecked), 1.3)
}

// reportTimes adds the running time of a program relative to the same program without metering. The
// ratio with wazero's own checks is in parentheses.
func reportTimes(b *bench, what string, metered, checked, most float64) {
	r := row{what: "running time with metering: " + what, missed: most != 0 && metered > most}
	r.result = fmt.Sprintf("%.2f times (%.1f)", metered, checked)
	if most != 0 {
		r.target = "≤ " + show(most, "times")
	}
	b.add(r)
}

// reportAbsent adds a row for a measurement that is not possible on this machine.
func reportAbsent(b *bench, what, why string, err error) {
	b.add(row{what: what, result: "not measured: " + why})
	b.Logf("  %v", err)
}

func middle(sample []float64) float64 {
	sorted := slices.Sorted(slices.Values(sample))
	return sorted[len(sorted)/2]
}

// way is a method of running a module. It compiles the module and returns a function that runs it.
type way func(wasm []byte, args []string) (once func() (time.Duration, string))

// allWays returns the methods: without metering, with metering like on nodes, and with wazero's own
// checks.
func allWays(b *bench) []way {
	return []way{inWazero(b, wazero.NewRuntimeConfig()), inEngine(b, runtime.Config{}, ""),
		inWazero(b, wazero.NewRuntimeConfig().WithCloseOnContextDone(true))}
}

// byTurns runs a program with all methods in turn, and returns the running times of each.
func byTurns(b *bench, ways []way, path string, args []string) [][]time.Duration {
	wasm, err := os.ReadFile(path)
	if err != nil {
		b.Fatal(err)
	}
	var runs []func() (time.Duration, string)
	for _, w := range ways {
		runs = append(runs, w(wasm, append([]string{"program"}, args...)))
	}
	took := make([][]time.Duration, len(ways))
	for range meteringRounds {
		var outputs []string
		for n, once := range runs {
			t, out := once()
			took[n], outputs = append(took[n], t), append(outputs, out)
		}
		if len(slices.Compact(outputs)) != 1 || outputs[0] == "" {
			b.Fatalf("%v printed different results: %q", args, outputs)
		}
	}
	return took
}

// inWazero runs modules directly in wazero.
func inWazero(b *bench, config wazero.RuntimeConfig) way {
	ctx, cancel := context.WithCancel(context.Background())
	r := wazero.NewRuntimeWithConfig(ctx, config)
	b.Cleanup(func() {
		cancel()
		_ = r.Close(context.WithoutCancel(ctx))
	})
	wasi_snapshot_preview1.MustInstantiate(ctx, r)
	return func(wasm []byte, args []string) func() (time.Duration, string) {
		compiled, err := r.CompileModule(ctx, wasm)
		if err != nil {
			b.Fatal(err)
		}
		return func() (time.Duration, string) {
			var out bytes.Buffer
			m, err := r.InstantiateModule(withMemory(ctx), compiled,
				wazero.NewModuleConfig().WithName("").WithStartFunctions().WithArgs(args...).
					WithSysWalltime().WithSysNanotime().WithRandSource(rand.Reader).WithStdout(&out).WithStderr(&out))
			if err != nil {
				b.Fatal(err)
			}
			began := time.Now()
			_, err = m.ExportedFunction("_start").Call(ctx) // in some languages, this returns an ExitError
			took := time.Since(began)
			_ = m.Close(ctx)
			endedWell(b, err)
			return took, out.String()
		}
	}
}

// inEngine runs modules like a node does.
func inEngine(b *bench, cfg runtime.Config, stdin string) way {
	ctx := context.Background()
	e, err := runtime.New(ctx, cfg)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = e.Close(ctx) })
	return func(wasm []byte, args []string) func() (time.Duration, string) {
		m, err := e.Compile(ctx, fmt.Sprint(args), func(context.Context) ([]byte, error) { return wasm, nil })
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(m.Release)
		return func() (time.Duration, string) {
			var out bytes.Buffer
			i, err := e.Instantiate(ctx, m, runtime.Spec{
				Args: args, MemoryLimit: guestMemory, Stdin: strings.NewReader(stdin), Stdout: &out, Stderr: &out,
			})
			if err != nil {
				b.Fatal(err)
			}
			began := time.Now()
			exit := i.Run(ctx)
			took := time.Since(began)
			if !exit.HasCode || exit.Code != 0 {
				b.Fatalf("%v failed with %+v: %s", args, exit, out.String())
			}
			return took, out.String()
		}
	}
}

// rewriting measures how long it takes to add metering to a module, relative to compiling the
// result.
func rewriting(b *bench, what, path string, rounds int) {
	what = "adding metering to " + what
	wasm, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		reportAbsent(b, what, "run make setup to install the module", err)
		return
	}
	if err != nil {
		b.Fatal(err)
	}
	ctx := context.Background()
	var rewritten, compiled []time.Duration
	for range rounds {
		began := time.Now()
		metered, err := meter.Rewrite(wasm)
		rewritten = append(rewritten, time.Since(began))
		if err != nil {
			b.Fatal(err)
		}
		r := wazero.NewRuntime(ctx)
		began = time.Now()
		_, err = r.CompileModule(ctx, metered)
		compiled = append(compiled, time.Since(began))
		_ = r.Close(ctx)
		if err != nil {
			b.Fatal(err)
		}
	}
	share := 100 * float64(quantile(rewritten, 0.5)) / float64(quantile(compiled, 0.5))
	b.Logf("  rewriting %s: %s", path, show(quantile(rewritten, 0.5), ""))
	report(b, fmt.Sprintf("%s (%d KB), compared to compiling it", what, len(wasm)/1000), share, 10, "%")
}

// endedWell aborts the measurement unless the program exited successfully.
func endedWell(b *bench, err error) {
	var exited *sys.ExitError
	if err != nil && (!errors.As(err, &exited) || exited.ExitCode() != 0) {
		b.Fatal(err)
	}
}
