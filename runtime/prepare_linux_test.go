//go:build !portable

package runtime

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wasmatrix/wasmatrix/runtime/guard"
)

func loading(module []byte) (hash string, load func(context.Context) ([]byte, error)) {
	return hashOf(module), func(context.Context) ([]byte, error) { return module, nil }
}

//test:native
func TestPreparedModuleNeedsNoCompiler(t *testing.T) {
	e := openEngine(t, t.TempDir())
	hash, load := loading(tiny(oneFunction, exportStart, emptyCode))
	for range 2 {
		if err := e.Prepare(t.Context(), hash, load); err != nil {
			t.Fatal(err)
		}
	}
	code, err := e.compileHere(onlyCached(guard.With(t.Context(), e.room != nil)), load, false)
	if err != nil {
		t.Fatalf("the code is not in the cache: %v", err)
	}
	if err := code.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

//test:native
func TestPreparationMakesWayForStarts(t *testing.T) {
	dir := t.TempDir()
	e := openEngine(t, dir)
	hash, load := loading(slowModule())
	done := make(chan error, 1)
	go func() { done <- e.Prepare(t.Context(), hash, load) }()
	await(t, "the preparation to use only idle CPU time", func() bool {
		pid := compilerIn(dir)
		if pid == 0 {
			return false
		}
		attr, err := unix.SchedGetAttr(pid, 0)
		return err == nil && attr.Policy == unix.SCHED_IDLE
	})
	m, err := compileBytes(e, tiny(oneFunction, exportStart, emptyCode))
	if err != nil {
		t.Fatal(err)
	}
	m.Release()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Errorf("the preparation ended with %v", err)
	}
	if last := e.crashes.read(hash); last.Times > 0 {
		t.Errorf("it counts as a crash: %+v", last)
	}
}

//test:native
func TestCompilerPausesWhileTheNodeIsBusy(t *testing.T) {
	compiler := exec.Command("sleep", "600")
	if err := compiler.Start(); err != nil {
		t.Fatal(err)
	}
	var busy atomic.Bool
	var holding sync.WaitGroup
	ended := make(chan struct{})
	holding.Go(func() { holdBack(compiler.Process, busy.Load, ended) })
	t.Cleanup(func() {
		close(ended)
		holding.Wait()
		_ = compiler.Process.Kill()
		_ = compiler.Wait() // it was killed
	})
	paused := func() bool {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", compiler.Process.Pid))
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(string(stat), ") T ")
	}
	busy.Store(true)
	await(t, "the compiler pauses", paused)
	await(t, "the compiler has its turn", func() bool { return !paused() })
	await(t, "the compiler pauses again", paused)
	busy.Store(false)
	await(t, "the compiler goes on", func() bool { return !paused() })
}

// The slow module takes minutes, so the estimate grows and stays below 100.
//
//test:native
func TestProgressOfACompilationIsEstimated(t *testing.T) {
	dir := t.TempDir()
	e := openEngine(t, dir)
	e.progress.perMiB = time.Millisecond
	hash, load := loading(slowModule())
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- e.Prepare(ctx, hash, load) }()
	await(t, "an estimate", func() bool { return e.Compiled(hash) == mostDone })
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Errorf("the preparation ended with %v", err)
	}
	if got := e.Compiled(hash); got != 0 {
		t.Errorf("after the end, %d %% are compiled", got)
	}
}

//test:native
func TestInvalidModuleCannotBePrepared(t *testing.T) {
	e := openEngine(t, t.TempDir())
	hash, load := loading([]byte("no module"))
	if _, invalid := errors.AsType[*InvalidModuleError](e.Prepare(t.Context(), hash, load)); !invalid {
		t.Error("it was accepted")
	}
}
