package runtime

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/js"
	"github.com/wasmatrix/wasmatrix/runtime/js/wasm"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// sandbox holds what the code of a guest can change: its core modules with their globals and
// memories. Everything else about a guest belongs to the host, and is new for each request.
type sandbox struct {
	module   api.Module            // nil for components
	start    api.Function          // of the module; nil until the first call
	guest    *abi.Guest            // nil for modules
	script   *js.Guest             // nil unless the module is the engine of a script
	imported map[string]*wasm.Code // by that script
	reused   *host                 // nil unless the guest answers several requests

	memories []linear
	globals  []api.MutableGlobal // for restoring a snapshot
	stacks   []reflect.Value     // of the functions that the host has called
	kept     uint64              // bytes of memory that it has of its own between two requests
	tables   int                 // entries of all tables, plus 1; 0 until they are counted
	since    time.Time           // when the last request ended
}

// linear is a memory and wazero's access to it.
type linear struct {
	*memory

	access api.Memory
}

// snapshot is the state of a sandbox before the first request.
type snapshot struct {
	images     []*image
	globals    []uint64
	generators []int // addresses in the first memory
	charge     *ram.Account
}

// sharedBytes is the size of all snapshots that guests map.
var sharedBytes atomic.Uint64

// SnapshotBytes returns how much memory the guests of this process share with each other.
func SnapshotBytes() uint64 { return sharedBytes.Load() }

// modules returns the core modules.
func (s *sandbox) modules() []api.Module {
	if s.guest != nil {
		return s.guest.Core
	}
	return []api.Module{s.module}
}

var errMemories = errors.New("the memories of its modules are not known")

// findState finds the memories and globals of a new sandbox. It returns an error if its code can
// change anything else.
func (s *sandbox) findState(memories []*memory) error {
	known := map[api.Memory]bool{}
	for _, m := range s.modules() {
		for _, other := range meter.Others {
			if m.ExportedGlobal(meter.Lasting(other)) != nil {
				return errors.New("its code can change " + other)
			}
		}
		for n := 0; ; n++ {
			global, ok := m.ExportedGlobal(meter.Global(n)).(api.MutableGlobal)
			if !ok {
				break
			}
			s.globals = append(s.globals, global)
		}
		counter := m.ExportedGlobal(meter.Counter).(api.MutableGlobal)
		counter.Set(0) // as if nothing had run
		s.globals = append(s.globals, counter)
		// Modules may share a memory. The one that defines it comes first.
		if access := memoryOf(m); access != nil && !known[access] {
			known[access] = true
			if len(s.memories) == len(memories) {
				return errMemories
			}
			s.memories = append(s.memories, linear{memories[len(s.memories)], access})
		}
	}
	if len(s.memories) != len(memories) {
		return errMemories
	}
	for _, m := range s.memories {
		if first, ok := m.access.Read(0, 1); ok != (m.size > 0) || ok && &first[0] != &m.reserved[0] {
			return errMemories
		}
	}
	return nil
}

// takeSnapshot copies the state of a sandbox whose code doesn't run. The generators at these
// addresses get new seeds for each request.
func takeSnapshot(from *sandbox, generators []int, charge *ram.Account) (_ *snapshot, err error) {
	s := &snapshot{generators: generators, charge: charge}
	defer func() {
		if err != nil {
			s.close()
		}
	}()
	for _, g := range from.globals {
		s.globals = append(s.globals, g.Get())
	}
	for _, m := range from.memories {
		i, err := newImage(m.reserved[:m.size])
		if err != nil {
			return nil, fmt.Errorf("take a snapshot: %w", err)
		}
		s.images = append(s.images, i)
		charge.Add(int64(i.used)) // it replaces the memory of the guest
	}
	return s, nil
}

func (s *snapshot) close() {
	s.charge.Close()
	for _, i := range s.images {
		i.close()
	}
}

// load changes a new sandbox to the state of the snapshot.
func (s *snapshot) load(to *sandbox) error {
	for n, m := range to.memories {
		m.plain = s.images[n].size + maxKept
		if err := m.resize(s.images[n].size); err != nil {
			return err
		}
		if err := s.images[n].load(m.reserved[:m.size]); err != nil {
			return fmt.Errorf("load a snapshot: %w", err)
		}
	}
	s.restoreRest(to)
	return nil
}

// restore undoes all changes of a guest to its sandbox. The guest must have ended by itself.
func (s *snapshot) restore(used *sandbox) error {
	used.kept = 0
	for n, m := range used.memories {
		kept, err := s.images[n].restore(m.reserved[:m.size])
		if err != nil {
			return fmt.Errorf("restore a snapshot: %w", err)
		}
		if err := m.resize(s.images[n].size); err != nil { // what it had beyond becomes guard pages
			return err
		}
		used.kept += kept
	}
	s.restoreRest(used)
	if used.guest != nil {
		used.guest.Reset()
	}
	return nil
}

// restoreRest restores what is not a copy of memory.
func (s *snapshot) restoreRest(to *sandbox) {
	for n, g := range to.globals {
		g.Set(s.globals[n])
	}
	for _, at := range s.generators {
		reseed(to.memories[0].reserved[at : at+generatorBytes])
	}
}

// forgetFunctions releases call stacks. The next call gets a new one.
func (s *sandbox) forgetFunctions() {
	s.start, s.stacks = nil, nil
	if s.guest != nil {
		s.guest.ForgetFunctions()
	}
	if s.script != nil {
		s.script.ForgetFunctions()
	}
}

// cost returns how much memory of the node an idle guest takes, in bytes.
func (s *sandbox) cost() uint64 { return s.objects() + s.kept }

// A guest takes fixedCost bytes besides its memory, and entryCost for each entry of its tables.
const fixedCost, entryCost = 64 << 10, 32

// objects returns how much memory wazero and the kernel need for a guest, in bytes. It grows with
// the tables, in which a Go program has all of its functions.
func (s *sandbox) objects() uint64 { return fixedCost + onHeap(s.tableBytes()) }

func (s *sandbox) tableBytes() int {
	if s.tables == 0 {
		s.tables = 1
		for _, m := range s.modules() {
			s.tables += tableEntries(m)
		}
	}
	return entryCost * s.tables
}

// onHeap returns the memory that objects take until the garbage collector runs.
func onHeap(bytes int) uint64 { return 2 * uint64(bytes) }

// tableEntries returns the total length of the tables that a module defines. wazero has no
// function for that.
func tableEntries(m api.Module) (entries int) {
	instance := reflect.Indirect(reflect.ValueOf(m))
	tables, source := instance.FieldByName("Tables"), instance.FieldByName("Source").Elem()
	for n := int(source.FieldByName("ImportTableCount").Uint()); n < tables.Len(); n++ {
		entries += tables.Index(n).Elem().FieldByName("References").Len()
	}
	return entries
}

// close releases the core modules and their memories.
func (s *sandbox) close(ctx context.Context) error {
	if s.reused != nil {
		s.reused.closeKept()
	}
	if s.guest == nil {
		return s.module.Close(ctx)
	}
	var err error
	for _, m := range s.guest.Core {
		err = errors.Join(err, m.Close(ctx))
	}
	return err
}
