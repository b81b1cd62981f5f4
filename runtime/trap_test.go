//go:build all

//test:norace

package runtime

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ianlancetaylor/demangle"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// A trap is reported with the function's name in the source, or its index if the module has no
// names, with and without metering. Compilers mangle names in different ways. If the language
// itself prints a stack trace, that is correct, too.
func TestTrapsNameTheFunctionsOfTheSource(t *testing.T) {
	e := newEngine(t)
	source := func(name string) string { return filepath.Join("meter", "testdata", "guests", name) }
	const inRust = "wasm trap: unreachable executed in func work::break_down"
	for language, c := range map[string]struct{ path, trap, output string }{
		"Go":      {guest.Go(t, source("work")), "", "main.breakDown"},
		"Rust":    {guest.Rust(t, source("work.rs")), inRust, ""},
		"Rust v0": {guest.Rust(t, source("work.rs"), "-C", "symbol-mangling-version=v0"), inRust, ""},
		"C++": {guest.C(t, filepath.Join("testdata", "trap.cc"), "-Wl,--no-demangle"),
			"wasm trap: unreachable executed in func app::Parser<int>::parse(int)", ""},
		"C":              {guest.C(t, source("work.c")), "wasm trap: integer divide by zero in func break_down", ""},
		"AssemblyScript": {guest.AssemblyScript(t, source("work.ts")), "wasm trap: integer divide by zero in func $", ""},
	} {
		t.Run(language, func(t *testing.T) {
			metered, said := run(t, e, compile(t, e, c.path), Spec{MemoryLimit: 256 * mib}, "trap")
			if !strings.Contains(metered.Trap, c.trap) || !strings.Contains(said, c.output) {
				t.Errorf("%+v\n%s", metered, said)
			}
			if c.trap == "" {
				return // the guest prints a stack trace
			}
			wasm, err := os.ReadFile(c.path)
			if err != nil {
				t.Fatal(err)
			}
			if wasm, err = meter.Bound(wasm, maxElements); err != nil {
				t.Fatal(err)
			}
			r := wazero.NewRuntimeWithConfig(t.Context(), wazero.NewRuntimeConfigInterpreter())
			defer func() { _ = r.Close(context.Background()) }()
			wasi_snapshot_preview1.MustInstantiate(t.Context(), r)
			_, err = r.InstantiateWithConfig(t.Context(), wasm, wazero.NewModuleConfig().WithArgs("guest", "trap"))
			_, frames, _ := strings.Cut(fmt.Sprint(err), "wasm stack trace:\n")
			if !strings.HasSuffix(metered.Trap, " in func "+frameName(firstLine(frames))) {
				t.Errorf("%+v with metering, %v without", metered, err)
			}
		})
	}
}

// Linkers name a module after its file. wazero puts that before the names of its functions, as for
// host functions, which traps don't name.
func TestTrapsDoNotNameTheModule(t *testing.T) {
	names := []byte("\x04name\x00\x09\x08app.wasm\x01\x10\x02\x00\x06_start\x01\x05inner")
	module := tiny(section(3, 2, 0, 0), exportStart, section(10, slices.Concat([]byte{2}, function(0x10, 1), function(0))...),
		section(0, names...))
	e := newEngine(t)
	m, err := compileBytes(e, module)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Release()
	if exit, _ := run(t, e, m, Spec{}); exit.Trap != "wasm trap: unreachable executed in func inner" {
		t.Errorf("%+v", exit)
	}
}

// A short name can stand for one of any length, by repeating its parts.
func TestHostileNamesStayShort(t *testing.T) {
	name := "_Z1f4pairIiiES_IS0_S0_E"
	for n := range 9 {
		name += fmt.Sprintf("S_IS%d_S%[1]d_E", n+1)
	}
	if long := demangle.Filter(name); len(long) < 5<<maxName/4 {
		t.Fatalf("this is no such name: %s", long)
	}
	if got := frameName("\t." + name + "(i32)"); len(got) > 1<<maxName {
		t.Errorf("%d bytes", len(got))
	}
}
