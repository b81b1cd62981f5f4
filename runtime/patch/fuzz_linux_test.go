package patch_test

import (
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"

	"github.com/wasmatrix/wasmatrix/runtime/guard"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
	"github.com/wasmatrix/wasmatrix/runtime/optimize"
	"github.com/wasmatrix/wasmatrix/runtime/patch"
)

var (
	seeds = flag.Int("sandbox.seeds", 500, "the number of programs that FuzzSandbox runs without -fuzz")
	first = flag.Int("sandbox.first", 0, "the seed of the first one")
	save  = flag.String("sandbox.save", "", "a file for the last module that FuzzSandbox has run")
)

// FuzzSandbox compares the compiler of this build with wazero's interpreter, with bounds checks and
// with guard pages. The programs access memories and tables at their edges. If one leaves its
// memory or its guard pages, the process ends with SIGSEGV.
//
//test:sandbox
func FuzzSandbox(f *testing.F) {
	for n := range *seeds {
		f.Add([]byte(strconv.Itoa(*first + n)))
	}
	memory := newGuarded(f)
	interpreter := newRunner(f, wazero.NewRuntimeConfigInterpreter(), memory, 0)
	compiler := newRunner(f, wazero.NewRuntimeConfigCompiler(), memory, 0xffff_ffff<<32)
	withGuardPages := compiler
	withGuardPages.guarded = hasGuardPages()
	f.Fuzz(func(t *testing.T, seed []byte) {
		p := newProgram(seed)
		metered, err := meter.Rewrite(p.wasm)
		if err != nil {
			t.Fatal(err)
		}
		original, rewritten := interpreter.run(t, p, p.wasm), interpreter.run(t, p, metered)
		// Optimized code may trap a few stores earlier, so later calls may differ.
		compare(t, "the rewriting", untilTrap(rewritten), untilTrap(original))
		compare(t, "the compiler "+patch.Compiler(), compiler.run(t, p, metered), rewritten)
		if !withGuardPages.guarded {
			return
		}
		if metered, err = meter.RewriteWith(p.wasm, optimize.All&^optimize.Probes); err != nil {
			t.Fatal(err)
		}
		compare(t, "the compiler with guard pages", withGuardPages.run(t, p, metered), interpreter.run(t, p, metered))
	})
}

// runner runs programs with one engine.
type runner struct {
	runtime wazero.Runtime
	memory  *guarded
	upper   uint64 // what the host leaves in the upper half of each i32
	guarded bool
}

func newRunner(tb testing.TB, cfg wazero.RuntimeConfig, memory *guarded, upper uint64) runner {
	tb.Helper()
	r := wazero.NewRuntimeWithConfig(tb.Context(), cfg)
	tb.Cleanup(func() { _ = r.Close(tb.Context()) })
	offer := func(module, function string, t valueType, f api.GoFunc) {
		_, err := r.NewHostModuleBuilder(module).NewFunctionBuilder().
			WithGoFunction(f, []api.ValueType{t}, []api.ValueType{t}).Export(function).Instantiate(tb.Context())
		if err != nil {
			tb.Fatal(err)
		}
	}
	scribble := slices.Repeat([]byte{0x55}, 201)
	offer("host", "identity", i32, func(_ context.Context, stack []uint64) { stack[0] |= upper })
	offer(meter.HostModule, meter.HostRefill, i64, func(_ context.Context, stack []uint64) {
		stack[0] = uint64(copy(scribble, scribble[1:])) // a copy of this length changes all vector registers
	})
	if _, err := r.InstantiateWithConfig(tb.Context(), neighbor(), wazero.NewModuleConfig().WithName("neighbor")); err != nil {
		tb.Fatal(err)
	}
	return runner{runtime: r, memory: memory, upper: upper}
}

// run returns a line for each call of a program, and for each page that isn't empty afterwards.
func (r runner) run(t *testing.T, p *program, wasm []byte) (lines []string) {
	t.Helper()
	if *save != "" {
		if err := os.WriteFile(*save, wasm, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	ctx := experimental.WithMemoryAllocator(guard.With(t.Context(), r.guarded), r.memory)
	if p.importsMemory {
		owner, err := r.runtime.InstantiateWithConfig(ctx, p.owner(), wazero.NewModuleConfig().WithName("owner"))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = owner.Close(ctx) }()
	}
	m, err := r.runtime.Instantiate(ctx, wasm)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = m.Close(ctx) }()
	for _, c := range p.calls {
		s := p.signatures[c.function]
		results, err := m.ExportedFunction(strconv.Itoa(c.function)).Call(ctx, withUpperHalf(c.arguments, s.params, r.upper)...)
		lines = append(lines, fmt.Sprintf("function %d with %#x %s", c.function, c.arguments, outcome(s, results, err)))
		if counter := m.ExportedGlobal(meter.Counter); counter != nil {
			lines = append(lines, fmt.Sprint(ofRewritten, "the counter is ", counter.Get(), "; ", innermost(err)))
		}
	}
	empty := crc32.ChecksumIEEE(make([]byte, os.Getpagesize()))
	for at := range r.memory.touched() {
		if sum := crc32.ChecksumIEEE(r.memory.space[at:][:os.Getpagesize()]); sum != empty {
			lines = append(lines, fmt.Sprintf("the page at %#x has the checksum %#x", at, sum))
		}
	}
	if r.memory.err != nil {
		t.Fatal(r.memory.err)
	}
	return append(lines, fmt.Sprintf("the memory has %#x bytes", r.memory.size))
}

// ofRewritten begins the lines that the original module lacks.
const trapped, ofRewritten = "traps: ", "metered: "

// innermost returns the function that has trapped, if any.
func innermost(err error) string {
	_, frames, _ := strings.Cut(fmt.Sprint(err), "wasm stack trace:\n")
	frame, _, _ := strings.Cut(frames, "\n")
	return frame
}

func hasGuardPages() bool {
	_, err := guard.OfProcess()
	return err == nil
}

func outcome(s signature, results []uint64, err error) string {
	if err != nil {
		cause, _, _ := strings.Cut(err.Error(), "\n")
		return trapped + cause
	}
	return fmt.Sprintf("returns %#x", withUpperHalf(results, s.results, 0))
}

// withUpperHalf replaces the bits that wazero's API leaves undefined.
func withUpperHalf(values []uint64, types []valueType, upper uint64) []uint64 {
	values = slices.Clone(values)
	rest := values
	for _, t := range types {
		switch t {
		case i32, f32:
			rest[0] = uint64(uint32(rest[0])) | upper
		case v128:
			rest = rest[1:]
		}
		rest = rest[1:]
	}
	return values
}

func untilTrap(lines []string) []string {
	lines = slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return strings.HasPrefix(line, ofRewritten) })
	if at := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, trapped) }); at >= 0 {
		return lines[:at+1]
	}
	return lines
}

// compare reports the first difference. No list is the beginning of another one.
func compare(t *testing.T, suspect string, got, want []string) {
	t.Helper()
	for n := range min(len(got), len(want)) {
		if got[n] != want[n] {
			t.Fatalf("%s is wrong in step %d:\n got: %s\nwant: %s", suspect, n, got[n], want[n])
		}
	}
}
