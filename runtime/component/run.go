package component

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"

	"github.com/wasmatrix/wasmatrix/runtime/codecache"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// Code is the compiled code of a component. All its guests share it.
type Code struct {
	*Plan

	runtime  wazero.Runtime
	modules  []*codecache.Module
	builtins api.Module
	provided wazero.CompiledModule // the code of builtins
}

// Compile compiles a linked component. module compiles one of its core modules.
func (p *Plan) Compile(
	ctx context.Context, r wazero.Runtime, module func(wasm []byte) (*codecache.Module, error),
) (_ *Code, err error) {
	c := &Code{Plan: p, runtime: r}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.Close(context.WithoutCancel(ctx)))
		}
	}()
	for n, wasm := range p.Modules {
		m, err := module(wasm)
		if err != nil {
			return nil, fmt.Errorf("compile core module %d: %w", n, err)
		}
		c.modules = append(c.modules, m)
	}
	p.Modules = nil // only the compiled code is needed from now on
	b := r.NewHostModuleBuilder(p.builtins)
	for slot, f := range p.Builtins {
		b.NewFunctionBuilder().WithGoModuleFunction(f, f.Params, f.Results).Export(strconv.Itoa(slot))
	}
	ctx = context.WithoutCancel(ctx)
	if c.provided, err = b.Compile(ctx); err == nil { // without a name, since other components have the same
		c.builtins, err = r.InstantiateModule(ctx, c.provided, wazero.NewModuleConfig().WithName(""))
	}
	if err != nil {
		return nil, fmt.Errorf("provide the builtins of a component: %w", err)
	}
	return c, nil
}

// Memories returns the number of memories of a guest.
func (c *Code) Memories() (count int) {
	for _, n := range c.Instances {
		count += c.modules[n].Memories()
	}
	return count
}

// Close releases the code.
func (c *Code) Close(ctx context.Context) error {
	var err error
	if c.builtins != nil {
		err = c.builtins.Close(ctx)
	}
	if c.provided != nil {
		err = errors.Join(err, c.provided.Close(ctx))
	}
	for _, m := range c.modules {
		err = errors.Join(err, m.Close(ctx))
	}
	return err
}

// Instantiate instantiates the core modules of a guest, which [abi.Program.NewGuest] has created.
// For a blank guest, see [codecache.Module.Instantiate].
// The memory allocator in the context must provide memories that don't move when they grow.
func (c *Code) Instantiate(ctx context.Context, g *abi.Guest, cfg wazero.ModuleConfig, blank bool) error {
	ctx = experimental.WithImportResolver(ctx, func(name string) api.Module {
		if name == c.Plan.builtins {
			return c.builtins
		}
		if name[0] < '0' || name[0] > '9' { // Atoi would allocate an error
			return nil
		}
		n, err := strconv.Atoi(name)
		if err != nil {
			return nil
		}
		return g.Core[n]
	})
	ctx = g.In(ctx)
	g.Core = make([]api.Module, 0, len(c.Instances))
	for _, n := range c.Instances {
		m, err := c.modules[n].Instantiate(ctx, c.runtime, cfg, blank)
		if err != nil {
			return err //nolint:wrapcheck // it may be a trap, which the caller explains
		}
		g.Core = append(g.Core, m)
	}
	return nil
}
