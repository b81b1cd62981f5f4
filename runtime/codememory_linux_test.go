//go:build !portable

package runtime

import (
	"context"
	"errors"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/ram"
)

func engineWithBudget(t *testing.T) (*Engine, *ram.Budget) {
	t.Helper()
	budget := ram.New(512 * mib)
	e, err := New(t.Context(), Config{CacheDir: t.TempDir(), Memory: budget})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = e.Close(context.Background()) })
	return e, budget
}

func TestCodeIsChargedUntilAShortageDropsIt(t *testing.T) {
	e, budget := engineWithBudget(t)
	m, err := compileBytes(e, tiny(oneFunction, exportStart, emptyCode))
	if used := budget.Usage()[""]; err != nil || used[ram.Code] == 0 || used[ram.Compilers] != 0 {
		t.Fatal(used, err)
	}
	m.Release()
	if err := budget.Open(ram.Use{For: ram.Node}).Take(t.Context(), budget.Limit()); err != nil {
		t.Error(err)
	}
}

//test:native
func TestCompilerInTheBackgroundGivesUpItsMemory(t *testing.T) {
	e, budget := engineWithBudget(t)
	done := make(chan error, 1)
	go func() {
		done <- e.Prepare(t.Context(), hashOf(slowModule()), func(context.Context) ([]byte, error) { return slowModule(), nil })
	}()
	await(t, "the compiler is charged", func() bool { return budget.Usage()[""][ram.Compilers] >= CompilerPeak(slowModule()) })
	if err := budget.Open(ram.Use{For: ram.Compilers}).Take(t.Context(), budget.Limit()); err != nil {
		t.Error(err)
	}
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
