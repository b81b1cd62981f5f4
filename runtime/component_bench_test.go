//go:build all

package runtime

import (
	"os"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// BenchmarkInstantiate compares a command in C with the same command as a component.
func BenchmarkInstantiate(b *testing.B) {
	e := newEngine(b)
	for name, path := range map[string]string{"module": guest.Actor(b), "component": guest.Component(b, guest.Actor(b))} {
		m := compile(b, e, path)
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				i, err := e.Instantiate(b.Context(), m, Spec{MemoryLimit: 16 * mib})
				if err != nil {
					b.Fatal(err)
				}
				if err := i.Close(b.Context()); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkCompileComponent compares a component with its core modules, which are metered, too.
func BenchmarkCompileComponent(b *testing.B) {
	e, err := New(b.Context(), Config{}) // without a cache
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = e.Close(b.Context()) }()
	wasm, err := os.ReadFile(guest.Component(b, guest.Actor(b)))
	if err != nil {
		b.Fatal(err)
	}
	plan, err := e.link(wasm)
	if err != nil {
		b.Fatal(err)
	}
	b.Run("component", func(b *testing.B) {
		for b.Loop() {
			code, err := e.compileComponent(b.Context(), wasm, true)
			if err != nil {
				b.Fatal(err)
			}
			if err := code.Close(b.Context()); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("core modules", func(b *testing.B) {
		for b.Loop() {
			for _, module := range plan.Modules {
				compileCore(b, e, module)
			}
		}
	})
}

func compileCore(b *testing.B, e *Engine, module []byte) {
	b.Helper()
	bounded, err := meter.Bound(module, maxElements)
	if err != nil {
		b.Fatal(err)
	}
	metered, err := meter.Rewrite(bounded)
	if err != nil {
		b.Fatal(err)
	}
	code, err := e.runtime.CompileModule(b.Context(), metered)
	if err != nil {
		b.Fatal(err)
	}
	if err := code.Close(b.Context()); err != nil {
		b.Fatal(err)
	}
}
