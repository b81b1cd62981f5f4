package optimize_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/runtime/meter"
	"github.com/wasmatrix/wasmatrix/runtime/optimize"
)

// FuzzSameBehavior compares a random function with its optimized form. wazero's interpreter runs
// the original, so a mistake of its compiler with the new forms shows, too.
func FuzzSameBehavior(f *testing.F) {
	f.Add(uint64(0), uint8(optimize.All))
	l := newLab(f)
	f.Fuzz(func(t *testing.T, seed uint64, passes uint8) { l.compare(t, seed, optimize.Passes(passes)) })
}

func TestPassesDoNotChangeBehavior(t *testing.T) {
	for name, passes := range map[string]optimize.Passes{
		"Conditions": optimize.Conditions, "Jumps": optimize.Jumps, "Loops": optimize.Jumps | optimize.Loops,
		"Entry": optimize.Jumps | optimize.Entry, "Copies": optimize.Copies, "Checks": optimize.Checks,
		"Probes": optimize.Checks | optimize.Probes, "All": optimize.All,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const programs = 100
			l, changed := newLab(t), 0
			for seed := range uint64(programs) {
				seed += uint64(passes) << 32
				l.compare(t, seed, passes)
				// Jumps is only a condition for the other pass.
				wasm, _ := generate(seed)
				without := passes & optimize.Jumps
				if passes == optimize.Jumps {
					without = 0
				}
				if !bytes.Equal(rewritten(t, wasm, passes), rewritten(t, wasm, without)) {
					changed++
				}
			}
			if changed < programs/2 || l.returned < l.trapped {
				t.Errorf("only %d of %d programs were changed; %d calls returned, and %d trapped", changed, programs, l.returned, l.trapped)
			}
		})
	}
}

// A flipped bit mostly makes a program invalid. The passes must not make it valid again, nor reject
// one that is still valid.
func TestPassesDoNotChangeValidity(t *testing.T) {
	l, invalid := newLab(t), 0
	for seed := range uint64(3000) {
		wasm, _ := generate(seed)
		code := wasm[len(module(nil))+4:]
		code[seed*7919%uint64(len(code))] ^= 1 << (seed % 7)
		before, after := l.isValid(t, wasm, 0), l.isValid(t, wasm, optimize.All)
		if before != after {
			t.Fatalf("seed %d: valid without the passes: %t, with them: %t\n%x", seed, before, after, wasm)
		}
		if !before {
			invalid++
		}
	}
	if invalid < 1000 {
		t.Errorf("only %d programs were invalid", invalid)
	}
}

// lab runs generated modules.
type lab struct {
	interpreter, compiler wazero.Runtime
	notes                 []uint64 // of the current call
	returned, trapped     int
}

// outcome is what a call has done.
type outcome struct {
	end, notes, state string
	fuel              int64
}

// plenty is the value of the counter before a call.
const plenty = 1 << 40

func newLab(tb testing.TB) *lab {
	tb.Helper()
	ctx, l := context.Background(), &lab{}
	l.interpreter = wazero.NewRuntimeWithConfig(ctx, wazero.NewRuntimeConfigInterpreter())
	l.compiler = wazero.NewRuntime(ctx)
	for _, r := range []wazero.Runtime{l.interpreter, l.compiler} {
		tb.Cleanup(func() { _ = r.Close(ctx) })
		note := func(value uint64) { l.notes = append(l.notes, value) }
		if _, err := r.NewHostModuleBuilder("host").NewFunctionBuilder().WithFunc(note).Export("note").Instantiate(ctx); err != nil {
			tb.Fatal(err)
		}
		refill := func(int64) int64 { panic("the call has used too much fuel") }
		host := r.NewHostModuleBuilder(meter.HostModule).NewFunctionBuilder().WithFunc(refill).Export(meter.HostRefill)
		if _, err := host.Instantiate(ctx); err != nil {
			tb.Fatal(err)
		}
	}
	return l
}

func rewritten(t *testing.T, wasm []byte, passes optimize.Passes) []byte {
	t.Helper()
	out, err := meter.RewriteWith(wasm, passes)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func (l *lab) isValid(t *testing.T, wasm []byte, passes optimize.Passes) bool {
	t.Helper()
	wasm, err := meter.RewriteWith(wasm, passes)
	if err != nil {
		return false
	}
	compiled, err := l.interpreter.CompileModule(t.Context(), wasm)
	return err == nil && compiled.Close(t.Context()) == nil
}

func (l *lab) compare(t *testing.T, seed uint64, passes optimize.Passes) {
	t.Helper()
	wasm, pcs := generate(seed)
	l.compareModule(t, fmt.Sprintf("seed %d, passes %b", seed, passes), wasm, pcs, passes)
}

// compareModule calls a function with each value of pc, and with one beyond its table.
func (l *lab) compareModule(t *testing.T, name string, wasm []byte, pcs int, passes optimize.Passes) {
	t.Helper()
	compile := func(r wazero.Runtime, wasm []byte) func(pc uint64) outcome {
		compiled, err := r.CompileModule(t.Context(), wasm)
		if err != nil {
			t.Fatalf("%s: %v\n%x", name, err, wasm)
		}
		t.Cleanup(func() { _ = compiled.Close(context.Background()) })
		return func(pc uint64) outcome { return l.call(t, r, compiled, pc) }
	}
	original, metered := compile(l.interpreter, wasm), compile(l.interpreter, rewritten(t, wasm, 0))
	optimized := compile(l.compiler, rewritten(t, wasm, passes))
	for pc := range uint64(pcs) + 1 {
		before, after := original(pc), optimized(pc)
		before.fuel = metered(pc).fuel
		if before.end != after.end || before.notes != after.notes || before.state != after.state {
			t.Fatalf("%s, pc %d:\nbefore: %+v\nafter:  %+v\n%x", name, pc, before, after, wasm)
		}
		// A call that resumes in a loop pays for the loop then, and again when it comes to its top.
		if most := before.fuel * int64(1+min(pc, 1)); after.fuel > most && after.state != "" || after.fuel <= 0 {
			t.Fatalf("%s, pc %d: %d fuel before, %d after", name, pc, before.fuel, after.fuel)
		}
	}
}

func (l *lab) call(t *testing.T, r wazero.Runtime, compiled wazero.CompiledModule, pc uint64) outcome {
	t.Helper()
	ctx := t.Context()
	m, err := r.InstantiateModule(ctx, compiled, wazero.NewModuleConfig().WithName(""))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = m.Close(ctx) }()
	for at := range uint32(400) {
		m.Memory().WriteByte(at, byte(at*at>>2))
	}
	counter, isMetered := m.ExportedGlobal(meter.Counter).(api.MutableGlobal)
	if isMetered {
		counter.Set(plenty)
	}
	l.notes = nil
	results, err := m.ExportedFunction("run").Call(ctx, pc, pc*13+5)
	o := outcome{end: fmt.Sprint(results), notes: fmt.Sprint(l.notes)}
	if isMetered {
		o.fuel = plenty - int64(counter.Get())
	}
	if err != nil { // it may have come earlier, so the state may differ
		l.trapped++
		o.end, _, _ = strings.Cut(err.Error(), "\n")
		return o
	}
	l.returned++
	memory, _ := m.Memory().Read(0, m.Memory().Size())
	o.state = fmt.Sprint(sha256.Sum256(memory), uint32(m.ExportedGlobal("steps").Get()), m.ExportedGlobal("result").Get())
	return o
}
