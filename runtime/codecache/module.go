package codecache

import (
	"context"
	"errors"
	"os"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// Module is the compiled code of a module, with the image of its guests.
type Module struct {
	wazero.CompiledModule

	image    meter.Image
	data     *os.File // the start of the memory, or nil if the image has the segments
	dataSize uint32
	cache    *Cache
	key      key
	code     *code
	memories int
}

// Instantiate creates a guest. Unless it is blank, it loads its image. A blank guest must be
// restored from a snapshot, which contains the image. ctx selects the kind of code, as it does for
// [Cache.Compile].
func (m *Module) Instantiate(ctx context.Context, r wazero.Runtime, cfg wazero.ModuleConfig, blank bool) (api.Module, error) {
	if blank {
		return m.instantiate(ctx, r, cfg, m.image.Grow)
	}
	return m.instantiate(ctx, r, cfg, func(guest api.Module) error { return m.load(guest, readInto) })
}

// InstantiateMapped creates a guest whose large data only takes memory where the guest writes it.
// The allocator in ctx must use mmap. The guest must never be restored from a snapshot, because
// discarded pages don't become zero.
func (m *Module) InstantiateMapped(ctx context.Context, r wazero.Runtime, cfg wazero.ModuleConfig) (api.Module, error) {
	return m.instantiate(ctx, r, cfg, func(guest api.Module) error { return m.load(guest, mapInto) })
}

func (m *Module) instantiate(
	ctx context.Context, r wazero.Runtime, cfg wazero.ModuleConfig, fill func(api.Module) error,
) (api.Module, error) {
	compiled := m.code.kind(ctx).Load()
	if compiled == nil {
		return nil, errors.New("the module was compiled for another kind of memory")
	}
	guest, err := r.InstantiateModule(ctx, *compiled, cfg)
	if err != nil {
		return nil, err //nolint:wrapcheck // it may be a trap, which the caller explains
	}
	if err := fill(guest); err != nil {
		return nil, errors.Join(err, guest.Close(ctx))
	}
	return guest, nil
}

// Memories returns the number of memories that the module defines.
func (m *Module) Memories() int { return m.memories }

// Pages returns the initial size of the memory if the code declares it as empty, and otherwise 0.
func (m *Module) Pages() uint32 { return m.image.Pages }

// Close releases the code. Other modules may still use it.
func (m *Module) Close(ctx context.Context) (err error) {
	if m.data != nil {
		err = m.data.Close()
	}
	return errors.Join(err, m.cache.release(ctx, m.key))
}
