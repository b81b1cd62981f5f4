package component_test

import (
	"context"
	"log/slog"
	"math"
	"testing"

	"github.com/tetratelabs/wazero"

	"github.com/wasmatrix/wasmatrix/runtime/codecache"
	"github.com/wasmatrix/wasmatrix/runtime/component"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

func TestEmptyNestedComponentsAreRejected(t *testing.T) {
	if err := compile(t, []byte("\x00asm\x0d\x00\x01\x00\x04\x00")); err == nil {
		t.Error("it was accepted")
	}
}

func compile(t *testing.T, wasm []byte) error {
	t.Helper()
	plan, err := component.Link(wasm, component.Config{Builtins: "builtins", CheckNames: true})
	if err != nil {
		return err
	}
	r := wazero.NewRuntime(t.Context())
	defer func() { _ = r.Close(t.Context()) }()
	_, err = plan.Compile(t.Context(), r, compiler(t.Context(), r, math.MaxUint32))
	return err
}

// compiler compiles core modules without metering.
func compiler(ctx context.Context, r wazero.Runtime, elements uint32) func(wasm []byte) (*codecache.Module, error) {
	return func(wasm []byte) (*codecache.Module, error) {
		c, err := codecache.Open("", r, nil, slog.New(slog.DiscardHandler))
		if err != nil {
			return nil, err
		}
		return c.Compile(ctx, wasm, codecache.Rewriting{Do: func(_ context.Context, module []byte) ([]byte, error) {
			return meter.Bound(module, elements)
		}})
	}
}
