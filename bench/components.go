package main

import (
	"context"
	"encoding/json"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// components measures calls between components, and how components start. wasmtime does the same
// work if its Python package is installed.
func components(b *bench) {
	calls := b.goBench("runtime/component", "^BenchmarkCalls$", "2000000x")
	took := func(name string) time.Duration { return time.Duration(b.metric(calls, "Calls/"+name+" ns/op")) }
	theirs := inWasmtime(b)
	report(b, "call from the host to a core module with two numbers", took("core_module_alone"), 0, "")
	for _, c := range []struct {
		what, metric string
		most         time.Duration
	}{
		{"two numbers", "numbers", 100 * time.Nanosecond},
		{"a short string", "text", 300 * time.Nanosecond},
	} {
		report(b, "call from the host to a component with "+c.what, took("host_to_component,_"+c.metric), c.most, "")
		report(b, "call between components with "+c.what, took("component_to_component,_"+c.metric), 0, "")
		if theirs != nil {
			report(b, "call between components with "+c.what+", in wasmtime", time.Duration(theirs[c.metric]), 0, "")
		}
	}
	start := b.goBench("runtime", "^BenchmarkInstantiate$", "5000x")
	report(b, "instantiate a C component", time.Duration(b.metric(start, "Instantiate/component ns/op")), 100*time.Microsecond, "")
	report(b, "instantiate the same program as a module", time.Duration(b.metric(start, "Instantiate/module ns/op")), 0, "")

	compile := b.goBench("runtime", "^BenchmarkCompileComponent$", "20x")
	ours := b.metric(compile, "CompileComponent/component ns/op")
	report(b, "compile a C component", time.Duration(ours), 0, "")
	report(b, "compile a C component, compared to its core modules alone",
		ours/b.metric(compile, "CompileComponent/core_modules ns/op"), 1.1, "times")
	if theirs != nil {
		report(b, "compile a C component, in wasmtime", time.Duration(theirs["compile"]), 0, "")
	}
}

// inWasmtime returns how many nanoseconds wasmtime takes, or nil if it isn't installed.
func inWasmtime(b *bench) map[string]float64 {
	if !hasWasmtimePackage(b) {
		return nil
	}
	texts := b.built(guest.BuildTexts(context.Background(), filepath.Join(b.root, "runtime", "component", "testdata", "roundtrip")))
	program := b.built(guest.BuildComponent(context.Background(), b.small(), ""))
	script := filepath.Join(b.root, "bench", "testdata", "in_wasmtime.py")
	out, err := exec.Command("python3", script, filepath.Join(texts, "calls.wasm"), program).Output()
	took := map[string]float64{}
	if err == nil {
		err = json.Unmarshal(out, &took)
	}
	if err != nil {
		b.Fatalf("measure wasmtime: %v", err)
	}
	return took
}

// hasWasmtimePackage reports whether wasmtime's package for Python is installed.
func hasWasmtimePackage(b *bench) bool {
	err := exec.Command("python3", "-c", "import wasmtime").Run()
	if err != nil {
		b.Logf("  without wasmtime: %v; `pip install wasmtime` installs it", err)
	}
	return err == nil
}
