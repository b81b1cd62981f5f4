//go:build all

package runtime

import (
	"context"
	"errors"
	"os"
	goruntime "runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

func compile(tb testing.TB, e *Engine, path string) *Module {
	tb.Helper()
	module, err := os.ReadFile(path)
	if err != nil {
		tb.Fatal(err)
	}
	m, err := compileBytes(e, module)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(m.Release)
	return m
}

func TestRunPassesArgumentsEnvironmentAndExitCode(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.Actor(t))
	exit, out := run(t, e, m, Spec{Env: map[string]string{"FLAVOR": "blue"}}, "args", "env", "FLAVOR", "err", "oh", "exit", "7")
	if exit != (Exit{HasCode: true, Code: 7}) {
		t.Errorf("exit %+v", exit)
	}
	for _, want := range []string{"0=guest", "FLAVOR=blue", "oh"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in the output:\n%s", want, out)
		}
	}
	work := compile(t, e, guest.Go(t, "meter/testdata/guests/work"))
	if exit, out := run(t, e, work, Spec{MemoryLimit: 256 * mib}, "exit"); exit != (Exit{HasCode: true, Code: 3}) {
		t.Errorf("Go guest: %+v\n%s", exit, out)
	}
}

func TestTrapsAreReported(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.Actor(t))
	for verb, want := range map[string]string{
		"trap":    "wasm trap: unreachable executed in func ",
		"divide":  "wasm trap: integer divide by zero in func ",
		"stray":   "wasm trap: out of bounds memory access in func ",
		"recurse": "in func recurse",
	} {
		t.Run(verb, func(t *testing.T) {
			exit, _ := run(t, e, m, Spec{}, verb)
			if exit.HasCode || !strings.HasPrefix(exit.Trap, "wasm trap: ") || !strings.Contains(exit.Trap, want) {
				t.Fatalf("%+v, want %q", exit, want)
			}
		})
	}
}

func TestEveryGuestCanBeInterrupted(t *testing.T) {
	e := newEngine(t)
	actor := compile(t, e, guest.Actor(t))
	for _, verb := range []string{"spin", "forever", "flood", "allocate"} { // TestCounterContinuesAfterRestart has a Go guest
		t.Run(verb, func(t *testing.T) {
			t.Parallel()
			var out buffer
			i, err := e.Instantiate(t.Context(), actor, Spec{Args: []string{"guest", verb}, MemoryLimit: 64 * mib, Stdout: &out})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan Exit, 1)
			go func() { ended <- i.Run(ctx) }()
			select {
			case exit := <-ended:
				t.Fatalf("ended by itself: %+v", exit)
			case <-time.After(300 * time.Millisecond):
			}
			cancel()
			began := time.Now()
			select {
			case exit := <-ended:
				if !exit.Interrupted {
					t.Fatalf("%+v", exit)
				}
				t.Logf("ended after %s", time.Since(began))
			case <-time.After(30 * time.Second):
				t.Fatal("still running 30 s after its context was canceled")
			}
		})
	}
}

func TestMemoryLimit(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.Actor(t))
	if exit, _ := run(t, e, m, Spec{MemoryLimit: 8 * mib}, "touch", "6"); exit != (Exit{HasCode: true}) {
		t.Errorf("6 of 8 MiB: %+v", exit)
	}
	if exit, _ := run(t, e, m, Spec{MemoryLimit: 8 * mib}, "touch", "9"); exit != (Exit{HasCode: true, Code: 9}) {
		t.Errorf("9 of 8 MiB: %+v; want only malloc to fail", exit)
	}
	var tooBig *InvalidModuleError
	_, err := e.Instantiate(t.Context(), m, Spec{MemoryLimit: pageBytes})
	if !errors.As(err, &tooBig) || !strings.Contains(err.Error(), "--memory") {
		t.Errorf("a limit below the module's initial memory: %v", err)
	}
}

func TestConcurrentCallersShareOneCompilation(t *testing.T) {
	e := newEngine(t)
	module, err := os.ReadFile(guest.Actor(t))
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	loads := 0
	var wg sync.WaitGroup
	for n := range 16 {
		wg.Go(func() {
			ctx, cancel := context.WithCancel(t.Context())
			if n%4 == 0 {
				cancel() // some give up at once, which must not affect the others
			}
			defer cancel()
			m, err := e.Compile(ctx, "one", func(context.Context) ([]byte, error) {
				mu.Lock()
				defer mu.Unlock()
				loads++
				return module, nil
			})
			if err == nil {
				m.Release()
			} else if n%4 != 0 {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if loads != 1 {
		t.Fatalf("loaded %d times", loads)
	}
}

// Many instances start, end and are interrupted at the same time, without leaking goroutines.
func TestManyInstancesLeakNoGoroutines(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.Actor(t))
	before := goruntime.NumGoroutine()
	var wg sync.WaitGroup
	slots := make(chan struct{}, 64)
	for n := range 600 {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			verbs := [][]string{{"exit", "3"}, {"forever"}, {"trap"}, {"say", "hello"}}[n%4]
			i, err := e.Instantiate(ctx, m, Spec{Args: append([]string{"guest"}, verbs...), MemoryLimit: mib, Stdout: &buffer{}})
			if err != nil {
				t.Error(err)
				return
			}
			if n%4 == 1 {
				time.AfterFunc(time.Duration(n%7)*time.Millisecond, cancel)
			}
			exit := i.Run(ctx)
			if ok := []bool{exit.Code == 3, exit.Interrupted, exit.Trap != "", exit == Exit{HasCode: true}}[n%4]; !ok {
				t.Errorf("%v: %+v", verbs, exit)
			}
		})
	}
	wg.Wait()
	deadline := time.Now().Add(10 * time.Second)
	for goruntime.NumGoroutine() > before+2 {
		if time.Now().After(deadline) {
			t.Fatalf("%d goroutines, %d before", goruntime.NumGoroutine(), before)
		}
		time.Sleep(10 * time.Millisecond)
	}
}
