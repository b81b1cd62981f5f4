package runtime

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
	"github.com/wasmatrix/wasmatrix/runtime/js/wasm"
)

// A process in JavaScript can compile WebAssembly from bytes. The engine gets them as a script that
// imports only that module. So they are checked, metered, compiled and cached as after a deploy.

// mostCompiled limits how often a process starts the compiler.
const mostCompiled = 128

// onlyImport is the name of the module in such a script. Errors show it.
const onlyImport = "this module"

// fromBytes is the result for some bytes: a module, or why there is none.
type fromBytes struct {
	module  *Module
	refusal string
}

// Imported implements [wasm.Host].
func (r *scriptRun) Imported(name string) *wasm.Code {
	if m := r.compiled[name].module; m != nil {
		return m.compiled.(*scriptCode).imported[onlyImport]
	}
	return r.of.imported[name]
}

// Compile implements [wasm.Host].
func (r *scriptRun) Compile(name string, bytes []byte) (refusal string, err error) {
	if known, ok := r.compiled[name]; ok {
		return known.refusal, nil
	}
	if r.attempts == mostCompiled || !r.host.spec.family.mayCompile(name) {
		return "", fmt.Errorf("the process has compiled %d modules of WebAssembly, which is the limit", mostCompiled)
	}
	size := (1 + loadedPerByte) * len(bytes)
	if size > r.MemoryLimit-r.Held() {
		return "", fmt.Errorf("this module of WebAssembly needs %d MiB for its code: raise --memory", size>>20)
	}
	if err := r.Hold(size); err != nil {
		return "", err //nolint:wrapcheck // it explains itself
	}
	var result fromBytes
	r.attempts++
	r.Block(func() {
		result.module, err = r.compileImport(bytes)
		if invalid, ok := errors.AsType[*InvalidModuleError](err); ok {
			result.refusal, err = invalid.Reason, nil
		}
		if err == nil { // Block doesn't return if the guest has ended
			r.compiled[name] = result
		}
	})
	if result.module == nil {
		err = errors.Join(err, r.Hold(-size))
	}
	return result.refusal, err
}

func (r *scriptRun) compileImport(bytes []byte) (*Module, error) {
	module, err := (&script.Script{Imported: []script.File{{Name: onlyImport, Content: bytes}}}).Module()
	if err != nil {
		return nil, err //nolint:wrapcheck // it explains itself
	}
	ctx := r.ctx
	if r.Session != nil {
		caller := r.Session.Caller()
		ctx = share.WithApp(ctx, caller.Database())
	}
	hash := fmt.Sprintf("sha256:%x", sha256.Sum256(module))
	return r.host.engine.Compile(ctx, hash, func(context.Context) ([]byte, error) { return module, nil })
}

// releaseCompiled must be called after the run's instances of WebAssembly are closed.
func (r *scriptRun) releaseCompiled() {
	for _, c := range r.compiled {
		if c.module != nil {
			c.module.Release()
		}
	}
}
