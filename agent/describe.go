package agent

import (
	"context"
	"sync"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

// descriptions remembers what the stored modules are.
type descriptions struct {
	mu    sync.Mutex // guards known
	known map[modulestore.Hash]wasm.Description
}

// describe adds what the modules are. It leaves that out for modules that can't be read.
func (ms *modules) describe(ctx context.Context, modules []*pb.Module) {
	d := &ms.descriptions
	d.mu.Lock()
	defer d.mu.Unlock()
	known := make(map[modulestore.Hash]wasm.Description, len(modules)) // without deleted modules
	for _, m := range modules {
		hash := modulestore.Hash(m.GetModuleHash())
		what, ok := d.known[hash]
		if !ok {
			var err error
			if what, err = ms.describeOne(hash); err != nil {
				ms.log.WarnContext(ctx, "failed to read what a module is", "module", hash, "err", err)
				continue
			}
		}
		known[hash] = what
		m.Kind, m.Imports, m.Exports = what.Kind, what.Imports, what.Exports
	}
	d.known = known
}

func (ms *modules) describeOne(hash modulestore.Hash) (wasm.Description, error) {
	file, size, err := ms.store.Open(hash)
	if err != nil {
		return wasm.Description{}, err
	}
	defer func() { _ = file.Close() }() // it was only read
	return wasm.Describe(file, size)
}
