package codecache

import (
	"context"
	"errors"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// Module is the compiled code of a module, with the image of its guests.
type Module struct {
	wazero.CompiledModule

	image    meter.Image
	data     *dataFile // nil if the image has the segments
	cache    *Cache
	key      key
	code     *code
	memories int
}

// Instantiate creates a guest. Unless it is blank, it loads its image. A blank guest must be
// restored from a snapshot, which contains the image. ctx selects the kind of code, as it does for
// [Cache.Compile].
func (m *Module) Instantiate(ctx context.Context, r wazero.Runtime, cfg wazero.ModuleConfig, blank bool) (api.Module, error) {
	compiled := m.code.kind(ctx).Load()
	if compiled == nil {
		return nil, errors.New("the module was compiled for another kind of memory")
	}
	guest, err := r.InstantiateModule(ctx, *compiled, cfg)
	if err != nil {
		return nil, err //nolint:wrapcheck // it may be a trap, which the caller explains
	}
	if blank {
		err = m.image.Grow(guest)
	} else {
		err = m.load(ctx, guest)
	}
	if err != nil {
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
		err = m.data.file.Close()
	}
	return errors.Join(err, m.cache.release(ctx, m.key))
}
