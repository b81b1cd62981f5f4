//go:build all

package runtime

import (
	"context"
	goruntime "runtime"
	"strings"
	"testing"
	"time"
)

// runAsync runs a component with asynchronous calls. When it ends, their coroutines must have
// ended, too.
func runAsync(t *testing.T, ctx context.Context, e *Engine, m *Module, s Spec) (Exit, Usage) {
	t.Helper()
	before := goruntime.NumGoroutine()
	i, err := e.Instantiate(ctx, m, s)
	if err != nil {
		t.Fatal(err)
	}
	exit := i.Run(ctx)
	for deadline := time.Now().Add(10 * time.Second); goruntime.NumGoroutine() > before; goruntime.Gosched() {
		if time.Now().After(deadline) {
			t.Fatalf("%d goroutines, %d before", goruntime.NumGoroutine(), before)
		}
	}
	return exit, i.Usage()
}

func TestAsynchronousCallsShareTheLimits(t *testing.T) {
	e := newEngine(t)
	m := compileText(t, e, "turns")
	for _, fuel := range []uint64{1000, 1_000_000, 50_000_000} {
		exit, used := runAsync(t, t.Context(), e, m, Spec{MemoryLimit: 16 * mib, Fuel: fuel})
		if !exit.OutOfFuel || used.Fuel != fuel {
			t.Errorf("with %d units: %+v, used %+v", fuel, exit, used)
		}
		if fuel > 1_000_000 && used.PeakMemory <= 15*mib {
			t.Errorf("used %+v", used)
		}
	}
}

func TestInterruptionEndsAsynchronousCalls(t *testing.T) {
	e := newEngine(t)
	for _, name := range []string{"turns", "sleepers"} {
		m := compileText(t, e, name)
		for _, after := range []time.Duration{0, time.Millisecond, 100 * time.Millisecond} {
			ctx, stop := context.WithCancel(t.Context())
			timer := time.AfterFunc(after, stop)
			if exit, _ := runAsync(t, ctx, e, m, Spec{MemoryLimit: 16 * mib}); !exit.Interrupted {
				t.Errorf("%s: %+v", name, exit)
			}
			timer.Stop()
			stop()
		}
	}
}

func TestUnfinishedCallsTakeMemoryForCallStacks(t *testing.T) {
	e := newEngine(t)
	exit, _ := runAsync(t, t.Context(), e, compileText(t, e, "sleepers"), Spec{MemoryLimit: mib})
	if !strings.Contains(exit.Trap, "call stack exhausted") {
		t.Errorf("%+v", exit)
	}
}

func TestLoansAreLimited(t *testing.T) {
	e := newEngine(t)
	exit, _ := runAsync(t, t.Context(), e, compileText(t, e, "lender"), Spec{MemoryLimit: 16 * mib})
	if !strings.Contains(exit.Trap, "lends more than 20000 resources") {
		t.Errorf("%+v", exit)
	}
}
