//go:build all

package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"
)

var (
	programs  = flag.Uint64("paths.programs", 1000, "how many programs to draw")
	firstSeed = flag.Uint64("paths.seed", 0, "the seed of the first program")
	sanitize  = flag.Bool("paths.sanitize", false, "also run the drawn programs under sanitizers")
)

// failuresPerProgram is how often a program runs again, each time with one failed allocation.
const failuresPerProgram = 4

// runner runs testdata/runner.c, and returns its output.
type runner func(input string, failures int) (string, error)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// engineSources returns a directory with the engine, whose hooks are those in some of our files.
func engineSources(t *testing.T, patterns ...string) string {
	t.Helper()
	dir := t.TempDir()
	var hooks []hook
	for _, pattern := range patterns {
		more, err := readHooks(os.DirFS("."), pattern)
		must(t, err)
		hooks = append(hooks, more...)
	}
	if slices.Equal(patterns, withPaths) {
		markPlaces(hooks)
	}
	must(t, download(t.Context(), dir))
	must(t, changeSources(dir, hooks))
	must(t, os.CopyFS(filepath.Join(dir, "testdata"), os.DirFS("testdata")))
	return dir
}

// markPlaces lets the runner know which allocations belong to a short path.
func markPlaces(hooks []hook) {
	for n, h := range hooks {
		switch h.subject {
		case "runner", "blocks", "calls": // these contain the engine's allocations
		case "search": // it is in another unit
		case "shapes":
			hooks[n].code = "{ ENTER(IN_LENIENT_HOOK) " + h.code + " }"
		default:
			hooks[n].code = "{ ENTER(IN_HOOK) " + h.code + " }"
		}
	}
}

// The runner's hooks come first, so that an allocation fails before a short path sees it.
var (
	withPaths    = []string{"testdata/runner.c", shortPaths}
	withoutPaths = []string{"testdata/runner.c"}
)

// inWebAssembly builds the runner with the engine's own compiler, but with assertions.
func inWebAssembly(t *testing.T, config wazero.RuntimeConfig, patterns []string) runner {
	t.Helper()
	dir, ctx := engineSources(t, patterns...), t.Context()
	change := strings.NewReplacer("-O2", "-O0", "-DNDEBUG", "", "/c/engine.c", "/testdata/runner.c")
	var units []string
	for _, command := range commands[0] {
		units = append(units, change.Replace(command))
	}
	const link = "wasm-ld -o /runner.wasm -z stack-size=8388608 --global-base=1024 --no-stack-first " +
		"/usr/lib/wasm32-wasip1/crt1-command.o /engine.o /dtoa.o /regexp.o /unicode.o" + libraries
	must(t, runClang(ctx, config, dir, [][]string{units, {link}}))
	module, err := os.ReadFile(filepath.Join(dir, "runner.wasm"))
	must(t, err)
	r := wazero.NewRuntime(ctx)
	t.Cleanup(func() { must(t, r.Close(ctx)) })
	wasi_snapshot_preview1.MustInstantiate(ctx, r)
	compiled, err := r.CompileModule(ctx, module)
	must(t, err)
	return func(input string, failures int) (string, error) {
		var output bytes.Buffer
		_, err := r.InstantiateModule(ctx, compiled, wazero.NewModuleConfig().WithName("").WithArgs("runner", fmt.Sprint(failures)).
			WithStdin(strings.NewReader(input)).WithStdout(&output).WithStderr(&output))
		return output.String(), err
	}
}

// sanitizers are the flags for the machine's C compiler. With the address sanitizer, the engine has
// no arenas, so that each block is watched.
var sanitizers = []string{"-O1", "-g", "-fsanitize=address,undefined", "-fno-sanitize-recover=all"}

const nativeSources = "." + sources

// natively compiles a program with the engine in dir, and returns its path.
func natively(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "cc", slices.Concat(sanitizers, args, []string{
		"c/regexp.c", nativeSources + "/dtoa.c", nativeSources + "/libunicode.c",
		"-I", nativeSources, "-w", "-funsigned-char", "-D_GNU_SOURCE", "-DQUICKJS_NG_BUILD", "-lm", "-lpthread", "-o", "program",
	})...)
	cmd.Dir = dir
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	return filepath.Join(dir, "program")
}

func withSanitizers(t *testing.T, patterns []string, flags ...string) runner {
	t.Helper()
	program := natively(t, engineSources(t, patterns...), append(flags, "-DEMSCRIPTEN", "testdata/runner.c")...)
	return func(input string, failures int) (string, error) {
		cmd := exec.CommandContext(t.Context(), program, fmt.Sprint(failures))
		cmd.Stdin = strings.NewReader(input)
		output, err := cmd.CombinedOutput()
		return string(output), err
	}
}

var startOfProgram = regexp.MustCompile(`(?m)^program \d+\n`)

// comparePrograms fails for the first few drawn programs whose notes differ.
func comparePrograms(t *testing.T, with, without runner) {
	t.Helper()
	const batch, mostFailures = 100, 5
	failed := 0
	for seed, end := *firstSeed, *firstSeed+*programs; seed < end && failed < mostFailures; {
		var input strings.Builder
		for n := range min(batch, end-seed) {
			input.WriteString(drawProgram(seed+n) + "\x00")
		}
		got, err := with(input.String(), failuresPerProgram)
		want, errOfEngine := without(input.String(), 0)
		gotEach, wantEach := startOfProgram.Split(got, -1)[1:], startOfProgram.Split(want, -1)[1:]
		ran := min(len(gotEach), len(wantEach))
		if ran == 0 {
			t.Fatal(err, errOfEngine, got, want)
		}
		for n := range ran {
			problem := difference(gotEach[n], wantEach[n])
			if n == ran-1 {
				problem = errors.Join(problem, err, errOfEngine)
			}
			if problem != nil {
				t.Errorf("seed %d: %v\n%s", seed, problem, drawProgram(seed))
				failed++
			}
			seed++
		}
	}
}

// difference returns an error with the first lines that differ.
func difference(got, want string) error {
	if strings.Contains(want, "the program is invalid") {
		return fmt.Errorf("the grammar has a mistake: %s", want)
	}
	if got == want {
		return nil
	}
	same := 0
	for same < min(len(got), len(want)) && got[same] == want[same] {
		same++
	}
	line := strings.LastIndexByte(got[:same], '\n') + 1
	return fmt.Errorf("after %d lines, the short paths give\n%.3000s\nbut the engine alone gives\n%.1000s",
		strings.Count(got[:line], "\n"), got[line:], want[line:])
}

func TestShortPathsChangeNoResultOfDrawnPrograms(t *testing.T) {
	cache := wazero.NewCompilationCache() // for Clang
	config := wazero.NewRuntimeConfig().WithCompilationCache(cache)
	comparePrograms(t, inWebAssembly(t, config, withPaths), inWebAssembly(t, config, withoutPaths))
	must(t, cache.Close(t.Context()))
}

func TestDrawnProgramsPassTheSanitizers(t *testing.T) {
	if !*sanitize {
		t.Skip("needs -paths.sanitize")
	}
	without := withSanitizers(t, withoutPaths)
	for name, flags := range map[string][]string{"single blocks": nil, "arenas": {"-U__SANITIZE_ADDRESS__"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			comparePrograms(t, withSanitizers(t, withPaths, flags...), without)
		})
	}
}

// test262 returns what the engine's own driver reports about each test.
func test262(t *testing.T, checkout string, patterns ...string) string {
	t.Helper()
	dir := engineSources(t, patterns...)
	program := natively(t, dir, "-DMISSES_BEFORE_CACHING=0", "c/engine.c", nativeSources+"/run-test262.c",
		nativeSources+"/quickjs-libc.c")
	must(t, os.Symlink(checkout, filepath.Join(dir+sources, "test262")))
	cmd := exec.CommandContext(t.Context(), program, "-c", "test262.conf", "-a", "-u", "-t", "1")
	cmd.Dir = dir + sources
	output, err := cmd.CombinedOutput()
	summary := regexp.MustCompile(`Result: \d+/\d{5,} errors?`).Find(output)
	if summary == nil || bytes.Contains(output, []byte("Sanitizer")) {
		t.Fatalf("%v\n%s", err, output[max(len(output)-10_000, 0):])
	}
	failures, err := os.ReadFile(filepath.Join(cmd.Dir, "test262_errors.txt"))
	must(t, err)
	t.Logf("%s", summary)
	return fmt.Sprintf("%s\n%s", summary, failures)
}

func TestShortPathsChangeNoResultOfTest262(t *testing.T) {
	checkout := os.Getenv("TEST262_CHECKOUT")
	if checkout == "" || !*sanitize {
		t.Skip("needs -paths.sanitize, and the absolute path of a clone of github.com/tc39/test262 in TEST262_CHECKOUT")
	}
	var with, without string
	ran := t.Run("run", func(t *testing.T) {
		t.Run("with", func(t *testing.T) { t.Parallel(); with = test262(t, checkout, shortPaths) })
		t.Run("without", func(t *testing.T) { t.Parallel(); without = test262(t, checkout) })
	})
	if ran {
		must(t, difference(with, without))
	}
}
