//go:build all

package component_test

import (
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

// BenchmarkCalls measures calls of the host into a component, and from there into another one.
func BenchmarkCalls(b *testing.B) {
	wasm, err := os.ReadFile(filepath.Join(guest.Texts(b, "testdata/roundtrip"), "calls.wasm"))
	if err != nil {
		b.Fatal(err)
	}
	ctx := experimental.WithMemoryAllocator(b.Context(), experimental.MemoryAllocatorFunc(allocate))
	r := wazero.NewRuntime(ctx)
	defer func() { _ = r.Close(ctx) }()
	plan, err := component.Link(wasm, component.Config{Builtins: "builtins"})
	if err != nil {
		b.Fatal(err)
	}
	code, err := plan.Compile(ctx, r, compiler(ctx, r, math.MaxUint32))
	if err != nil {
		b.Fatal(err)
	}
	g := code.Program.NewGuest()
	if err := code.Instantiate(ctx, g, wazero.NewModuleConfig().WithName(""), false); err != nil {
		b.Fatal(err)
	}
	ctx = g.In(ctx)
	add, length := code.Export("", "add"), code.Export("", "length")
	b.Run("core module alone", func(b *testing.B) {
		add, stack := g.Core[0].ExportedFunction("add"), [2]uint64{}
		for b.Loop() {
			stack = [2]uint64{1, 2}
			if err := add.CallWithStack(ctx, stack[:]); err != nil {
				b.Fatal(err)
			}
		}
	})
	result := uint64(0)
	returned := func(v abi.Value) { result = v.Uint() }
	for _, c := range []struct {
		name     string
		function *abi.Lifted
		args     func(abi.Slot)
		want     uint64
	}{
		{"numbers", add, func(to abi.Slot) {
			to.Field(0).SetUint(1)
			to.Field(1).SetUint(2)
		}, 3},
		{"text", length, func(to abi.Slot) { to.Field(0).SetText("hello") }, 5},
	} {
		b.Run("host to component, "+c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := g.Call(ctx, c.function, c.args, returned); err != nil || result != c.want {
					b.Fatal(result, err)
				}
			}
		})
	}
	for name, function := range map[string]string{"numbers": "adds", "text": "lengths"} {
		b.Run("component to component, "+name, func(b *testing.B) {
			b.ReportAllocs()
			err := g.Call(ctx, code.Export("", function), func(to abi.Slot) { to.Field(0).SetUint(uint64(b.N)) }, nil)
			if err != nil {
				b.Fatal(err)
			}
		})
	}
}
