package runtime

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/component"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// runsAsComponent reports whether a core module follows the canonical ABI, as Rust's modules for
// Spin do. Libraries may leave their worlds in an ordinary command or handler, which stays one.
func runsAsComponent(module []byte) bool {
	if !component.HasWorlds(module) {
		return false
	}
	face := meter.ReadInterface(module)
	for i := range face.Imports() {
		if isInterface(i.Module) {
			return true
		}
	}
	return !face.ExportsFunction(startFunction) && !face.ExportsFunction(handleFunction)
}

// isInterface reports whether the module of an import is named like wasi:io/poll@0.2.0.
func isInterface(module string) bool { return strings.Contains(module, ":") }

// linkModule links a core module as if it were a component. It calls the functions of WASI preview
// 1 directly, so it needs no adapter.
func (e *Engine) linkModule(module []byte, cfg component.Config) (*component.Plan, error) {
	if err := refuseSpin1(meter.ReadInterface(module)); err != nil {
		return nil, err
	}
	cfg.Native = func(module, name string, params, results []byte) bool {
		f, ok := e.offered[module][name]
		return ok && bytes.Equal(f.ParamTypes(), params) && bytes.Equal(f.ResultTypes(), results)
	}
	plan, err := component.LinkModule(module, cfg)
	if missing, ok := errors.AsType[*component.MissingError](err); ok {
		hint := "build it for the target wasm32-wasip2, with a current version of its SDK"
		if slices.ContainsFunc(missing.Imports, isAsync) {
			hint = "only components can have asynchronous functions: build it with cargo build --target wasm32-wasip2"
		}
		return nil, missingError("module", missing.Imports, hint)
	}
	if err != nil {
		return nil, invalid("the module can't be linked by its sections component-type (%v): "+
			"build it for the target wasm32-wasip2, with a current version of its SDK", err)
	}
	return plan, nil
}

// isAsync reports whether a module needs an import to call or to export an asynchronous function.
func isAsync(name string) bool {
	return strings.Contains(name, "#[async-lower]") || strings.Contains(name, "#[task-return]")
}

const oldSpinHint = "it was built with an SDK for Spin 1 or 2: build it with one for Spin 3 or 4 (in Rust, spin-sdk 3 or later)"

var spin1Exports = []string{
	"handle-http-request", "handle-redis-message", "inbound-http#handle-request", "fermyon:spin/inbound-http#handle-request",
}

// refuseSpin1 returns an error if a module has the exports of Spin 1, which Spin's SDK for TinyGo
// has kept.
func refuseSpin1(face *meter.Interface) error {
	if !slices.ContainsFunc(spin1Exports, face.ExportsFunction) {
		return nil
	}
	return invalid("the module was built with an SDK for Spin 1, or with Spin's SDK for TinyGo, whose interface wasmatrix does " +
		"not provide: build it with an SDK for Spin 3 or 4 that exports wasi:http, or deploy Go code as an ordinary server " +
		"with net/http (docs/reference/go.md)")
}

// isOfOldSpin reports whether only SDKs for Spin 1 and 2 import or export an interface.
func isOfOldSpin(name string) bool {
	return strings.Contains(name, "@0.2.0-rc-2023-") || strings.HasPrefix(name, "fermyon:spin/") && !strings.Contains(name, "@")
}

// missingError explains which imports of a module or component are missing.
func missingError(what string, imports []string, hint string) error {
	if slices.ContainsFunc(imports, isOfOldSpin) {
		hint = oldSpinHint
	}
	return invalid("the %s imports %s, which wasmatrix does not provide: %s", what, missingText(imports), hint)
}
