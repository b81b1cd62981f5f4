//go:build all

package component_test

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/experimental"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/runtime/component"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

func TestComponentsWaitForAsynchronousCalls(t *testing.T) {
	code, g := start(t, "async")
	for range 2 {
		var got uint64
		if err := g.Call(t.Context(), code.Export("", "run"), nil, func(v abi.Value) { got = v.Uint() }); err != nil || got != 42 {
			t.Errorf("it returned %d, %v", got, err)
		}
	}
}

// The second pass over a string may find another one, which needs more space.
func TestStringsMayChangeWhileTheyAreCopied(t *testing.T) {
	code, g := start(t, "self")
	err := g.Call(t.Context(), code.Export("", "take"), func(to abi.Slot) { to.Field(0).SetText("text") }, nil)
	var trap *abi.Trap
	if !errors.As(err, &trap) {
		t.Errorf("got %v, want a trap", err)
	}
}

// start instantiates a component from testdata/roundtrip.
func start(t *testing.T, name string) (*component.Code, *abi.Guest) {
	t.Helper()
	wasm, err := os.ReadFile(filepath.Join(guest.Texts(t, "testdata/roundtrip"), name+".wasm"))
	if err != nil {
		t.Fatal(err)
	}
	ctx := experimental.WithMemoryAllocator(t.Context(), experimental.MemoryAllocatorFunc(allocate))
	r := wazero.NewRuntime(ctx)
	t.Cleanup(func() { _ = r.Close(context.Background()) })
	plan, err := component.Link(wasm, component.Config{Builtins: "builtins"})
	if err != nil {
		t.Fatal(err)
	}
	code, err := plan.Compile(ctx, r, compiler(ctx, r, math.MaxUint32))
	if err != nil {
		t.Fatal(err)
	}
	g := code.Program.NewGuest()
	t.Cleanup(g.Close)
	if err := code.Instantiate(ctx, g, wazero.NewModuleConfig().WithName(""), false); err != nil {
		t.Fatal(err)
	}
	return code, g
}
