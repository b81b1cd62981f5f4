//go:build all

package component_test

import (
	"bytes"
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/experimental"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/runtime/component"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// everything is a type with parts of all kinds.
var everything = kind{form: 0x72, parts: []kind{
	{form: 0x7f}, {form: 0x7b}, {form: 0x76}, {form: 0x74}, {form: 0x73},
	{form: 0x70, parts: []kind{{form: 0x7d}}},
	{form: 0x70, parts: []kind{{form: 0x71, parts: []kind{{form: 0x75}, {form: 0x73}, {form: 0x70, parts: []kind{{form: 0x73}}}}}}},
	{form: 0x6e, n: 9}, {form: 0x6d, n: 257}, {form: 0x6b, parts: []kind{{form: 0x6b, parts: []kind{{form: 0x78}}}}},
	{form: 0x6a, parts: []kind{{form: 0x73}, {form: 0x7f}}}, {form: 0x67, n: 3, parts: []kind{{form: 0x74}}},
}}

// texts reads the core modules for tests.
func texts(tb testing.TB) map[string][]byte {
	tb.Helper()
	modules := map[string][]byte{}
	for _, name := range []string{"libc", "same", "pass"} {
		wasm, err := os.ReadFile(filepath.Join(guest.Texts(tb, "testdata/roundtrip"), name+".wasm"))
		if err != nil {
			tb.Fatal(err)
		}
		modules[name] = wasm
	}
	return modules
}

// Link must reject damaged and hostile components without a panic, and without much effort.
func FuzzLink(f *testing.F) {
	interfaces, err := os.ReadFile("../wasi/preview2/interfaces.wasm")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(interfaces)
	f.Add(passing(texts(f), everything, 0, 1))
	f.Fuzz(func(t *testing.T, wasm []byte) {
		began := time.Now()
		_, err := component.Link(wasm, component.Config{Builtins: "b", CheckNames: len(wasm)%2 == 0})
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("it took %s", took)
		}
		var invalid *component.InvalidError
		var missing *component.MissingError
		if err != nil && !errors.As(err, &invalid) && !errors.As(err, &missing) {
			t.Error(err)
		}
		_, _, err = component.ReadInterface(bytes.NewReader(wasm), int64(len(wasm)))
		if err != nil && !errors.As(err, &invalid) {
			t.Error(err)
		}
	})
}

// Whatever a component does, it gets an error, and the host doesn't panic.
func FuzzRun(f *testing.F) {
	for _, dir := range []string{"testdata/roundtrip", "testdata/rejected"} {
		binaries, err := filepath.Glob(filepath.Join(guest.Texts(f, dir), "*.wasm"))
		if err != nil {
			f.Fatal(err)
		}
		for _, path := range binaries {
			wasm, err := os.ReadFile(path)
			if err != nil {
				f.Fatal(err)
			}
			f.Add(wasm)
		}
	}
	r := wazero.NewRuntimeWithConfig(context.Background(), wazero.NewRuntimeConfig().WithCloseOnContextDone(true))
	f.Fuzz(func(t *testing.T, wasm []byte) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		ctx = experimental.WithMemoryAllocator(ctx, experimental.MemoryAllocatorFunc(allocate))
		plan, err := component.Link(wasm, component.Config{Builtins: "builtins"})
		if err != nil {
			return
		}
		code, err := plan.Compile(ctx, r, compiler(ctx, r, 1000))
		if err != nil {
			return
		}
		defer func() { _ = code.Close(t.Context()) }()
		if err := runAll(ctx, code); err != nil && strings.Contains(err.Error(), "runtime error") {
			t.Error(err)
		}
	})
}

// runAll calls all exported functions until one of them fails.
func runAll(ctx context.Context, code *component.Code) error {
	g := code.Program.NewGuest()
	g.Yield = func(ctx context.Context) {
		if err := ctx.Err(); err != nil {
			panic(err)
		}
	}
	defer func() {
		g.Close()
		for _, m := range g.Core {
			_ = m.Close(ctx)
		}
	}()
	err := code.Instantiate(ctx, g, wazero.NewModuleConfig().WithName(""), false)
	for _, name := range code.Exports {
		if f := code.Export("", name); f != nil && err == nil {
			err = g.Call(ctx, f, nil, func(v abi.Value) { format(v) })
		}
	}
	return err
}

// Whatever a component has in its memory, passing it on gives a value or a trap.
func FuzzValuesInMemory(f *testing.F) {
	modules := texts(f)
	ctx := experimental.WithMemoryAllocator(context.Background(), experimental.MemoryAllocatorFunc(allocate))
	r := wazero.NewRuntime(ctx)
	var codes []*component.Code
	for encoding := range byte(3) {
		wasm := passing(modules, everything, encoding, (encoding+1)%3)
		plan, err := component.Link(wasm, component.Config{Builtins: string(rune('a' + encoding))})
		if err != nil {
			f.Fatal(err)
		}
		code, err := plan.Compile(ctx, r, compiler(ctx, r, math.MaxUint32))
		if err != nil {
			f.Fatal(err)
		}
		codes = append(codes, code)
	}
	f.Add(byte(0), make([]byte, 200))
	pointers := []byte{8, 0, 0, 0, 2, 0, 0, 0}
	f.Add(byte(1), append([]byte{1, 2, 0, 0, 3, 0, 0, 0, 'A', 0, 0, 0}, bytes.Repeat(pointers, 12)...))
	f.Fuzz(func(t *testing.T, encoding byte, content []byte) {
		code := codes[encoding%3]
		g := code.Program.NewGuest()
		if err := code.Instantiate(ctx, g, wazero.NewModuleConfig().WithName(""), false); err != nil {
			t.Fatal(err)
		}
		defer func() {
			for _, m := range g.Core {
				_ = m.Close(ctx)
			}
		}()
		const at = 8
		if !g.Core[0].Memory().Write(at, content[:min(len(content), 1000)]) {
			t.Fatal("no memory")
		}
		_, err := g.Core[len(g.Core)-1].ExportedFunction("same").Call(g.In(ctx), at)
		if err != nil && strings.Contains(err.Error(), "runtime error") {
			t.Error(err)
		}
	})
}
