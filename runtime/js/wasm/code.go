package wasm

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/runtime/codecache"
	"github.com/wasmatrix/wasmatrix/runtime/guard"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
	"github.com/wasmatrix/wasmatrix/runtime/optimize"
)

// mostElements limits the tables of an instance. All live instances of a script then have about as
// many elements as another guest.
const mostElements = 1 << 17

// omitted is the pass that moves a trap before earlier stores. A trap ends other guests, but a
// script can catch it, and then sees the memory and the globals.
const omitted = optimize.Probes

// Code is a compiled module that a script imports.
type Code struct {
	*adapter

	runtime  wazero.Runtime
	compiled *codecache.Module
	provided wazero.CompiledModule
	imports  api.Module
}

// Compile compiles a module. ctx is as for [codecache.Cache.Compile]. Unless anew is set, the
// metered module must be in the cache.
func Compile(ctx context.Context, r wazero.Runtime, cache *codecache.Cache, module []byte, anew bool) (_ *Code, err error) {
	c, rewriting := &Code{runtime: r}, codecache.Rewriting{Elements: mostElements, Whole: true, Omitted: omitted}
	if c.adapter, module, err = adapt(module); err != nil {
		return nil, err
	}
	if anew {
		rewriting.Do = func(_ context.Context, module []byte) ([]byte, error) {
			bounded, err := meter.Bound(module, mostElements)
			if err != nil {
				return nil, err
			}
			return meter.RewriteWith(bounded, optimize.All&^omitted)
		}
	}
	ctx = guard.With(ctx, false)
	if c.compiled, err = cache.Compile(ctx, module, rewriting); err != nil {
		return nil, err
	}
	b := r.NewHostModuleBuilder(importsModule)
	for n, e := range c.Imports {
		if e.Kind != meter.KindFunction {
			continue
		}
		params, results := []byte(c.Types[e.Type][0]), []byte(c.Types[e.Type][1])
		called := func(ctx context.Context, stack []uint64) {
			ctx.Value(callKey{}).(*call).callImport(n, params, results, stack)
		}
		b.NewFunctionBuilder().WithGoFunction(api.GoFunc(called), params, results).Export(strconv.Itoa(n))
	}
	ctx = context.WithoutCancel(ctx)
	if c.provided, err = b.Compile(ctx); err == nil {
		c.imports, err = r.InstantiateModule(ctx, c.provided, anonymous)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("provide its imports: %w", err), c.Close(ctx))
	}
	return c, nil
}

var anonymous = wazero.NewModuleConfig().WithName("").WithStartFunctions().WithRandSource(rand.Reader)

// Close releases the code.
func (c *Code) Close(ctx context.Context) (err error) {
	for _, part := range []api.Closer{c.imports, c.provided, c.compiled} {
		if part != nil {
			err = errors.Join(err, part.Close(ctx))
		}
	}
	return err
}
