//go:build all

package optimize_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/experimental"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"

	"github.com/wasmatrix/wasmatrix/runtime/guard"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
	"github.com/wasmatrix/wasmatrix/runtime/optimize"
)

// Go's own tests pass as optimized modules. Those of its runtime resume goroutines, move stacks and
// recover from panics in all ways that Go has.
//
//test:large
func TestLargeTestsOfGoPass(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("run it with make large")
	}
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	goroot := strings.TrimSpace(string(root))
	for _, name := range []string{"runtime", "reflect", "encoding/json", "regexp", "sort", "sync"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "test.wasm")
			build := exec.Command("go", "test", "-c", "-vet=off", "-o", path, name)
			build.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm")
			if out, err := build.CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			wasm, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			files := wazero.NewFSConfig().WithReadOnlyDirMount(goroot, goroot).WithDirMount(t.TempDir(), "/tmp")
			config := wazero.NewModuleConfig().WithArgs("test", "-test.short", "-test.v").WithFSConfig(files).
				WithEnv("PWD", filepath.Join(goroot, "src", name)).WithEnv("GOROOT", goroot)
			out, err := runCommand(t, rewritten(t, wasm, optimize.All), config)
			passed := strings.Count(out, "--- PASS")
			if err != nil || passed < 20 {
				t.Fatalf("%v\n%s", err, out)
			}
			t.Logf("%d tests passed", passed)
		})
	}
}

// runCommand runs a rewritten module, and returns what it has printed.
func runCommand(t *testing.T, wasm []byte, config wazero.ModuleConfig) (string, error) {
	t.Helper()
	ctx := withGuardPages(t)
	r := wazero.NewRuntime(ctx)
	t.Cleanup(func() { _ = r.Close(context.Background()) })
	wasi_snapshot_preview1.MustInstantiate(ctx, r)
	refill := func(int64) int64 { return 1_000_000 }
	host := r.NewHostModuleBuilder(meter.HostModule).NewFunctionBuilder().WithFunc(refill).Export(meter.HostRefill)
	if _, err := host.Instantiate(ctx); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	config = config.WithStdout(&out).WithStderr(&out).WithRandSource(rand.Reader)
	_, err := r.InstantiateWithConfig(ctx, wasm, config.WithSysWalltime().WithSysNanotime().WithSysNanosleep())
	return out.String(), err
}

// withGuardPages returns the context for one guest, which has guard pages if a node would give it
// some.
func withGuardPages(t *testing.T) context.Context {
	t.Helper()
	room, err := guard.OfProcess()
	if err != nil || os.Getenv("WASMATRIX_TEST_BOUNDS_CHECKS") != "" {
		return t.Context()
	}
	spaces, err := room.Reserve(1)
	if err != nil {
		t.Fatal(err)
	}
	return experimental.WithMemoryAllocator(guard.With(t.Context(), true), guarded{spaces[0]})
}

type guarded struct{ *guard.Space }

func (g guarded) Allocate(_, _ uint64) experimental.LinearMemory { return g }
func (guarded) Guarded() bool                                    { return true }
func (g guarded) Free()                                          { g.Release() }

func (g guarded) Reallocate(size uint64) []byte {
	if size > meter.MaxMemory || g.Resize(size) != nil {
		return nil
	}
	return g.Bytes(size)
}
