//go:build !portable

//test:norace

package runtime

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	goruntime "runtime"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tetratelabs/wazero"

	"github.com/wasmatrix/wasmatrix/runtime/guard"
)

const outOfBounds = "wasm trap: out of bounds memory access in func $0"

// withRoomFor returns a module of an engine that has room for so many guarded memories.
func withRoomFor(t *testing.T, memories int64, module []byte) (*Engine, *Module) {
	t.Helper()
	if _, err := guard.OfProcess(); err != nil {
		t.Skip(err)
	}
	e := newEngine(t)
	e.room = &guard.Room{Most: memories}
	m, err := compileBytes(e, module)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if m.Release(); e.room.Taken() != 0 {
			t.Errorf("%d spaces are left", e.room.Taken())
		}
	})
	return e, m
}

// unusedLoad returns code that loads eight bytes, and doesn't use them.
func unusedLoad(address, offset uint32) []byte {
	return slices.Concat(constant(address), []byte{0x29, 0}, leb(offset), []byte{0x1a})
}

func newGuest(t *testing.T, e *Engine, m *Module, s Spec) *Instance {
	t.Helper()
	i, err := e.Instantiate(t.Context(), m, s)
	if err != nil {
		t.Fatal(err)
	}
	return i
}

//test:sandbox
func TestSandboxTrapsAlikeWithGuardPagesAndBoundsChecks(t *testing.T) {
	const last = 1<<32 - 1
	copying := func(length uint32) []byte {
		return slices.Concat(constant(pageBytes-4), constant(0), constant(length), []byte{0x22, 0, 0xfc, 10, 0, 0})
	}
	for name, c := range map[string]struct {
		pages uint32
		code  []byte
	}{
		"one byte too far":     {1, unusedLoad(pageBytes-7, 0)},
		"a limit of 0 bytes":   {0, unusedLoad(0, 0)},
		"the end of the space": {1, unusedLoad(last, 1<<31-9)},
		"the largest offset":   {1, unusedLoad(last, last)},
		"a negative register": {1, slices.Concat(constant(0), constant(last),
			[]byte{0x36, 0, 0, 0x41, 0, 0x2c, 0, 0, 0x2d, 0, 0, 0x1a})},
		"an unused half of a load": {1, slices.Concat(constant(pageBytes-4), []byte{0x29, 0, 0, 0xa7}, trapUnless(0))},
		"before a division by zero": {1, slices.Concat(constant(1), constant(last),
			[]byte{0x28, 0, 0, 0x41, 1, 0x41, 0, 0x6e, 0x1a, 0x73}, trapUnless(0))},
		"a short copy": {1, copying(5)},
		"a long copy":  {1, copying(5000)},
	} {
		t.Run(name, func(t *testing.T) {
			e, m := withRoomFor(t, 1, startingWith(c.pages, c.code))
			s := Spec{MemoryLimit: uint64(c.pages) * pageBytes}
			for n, i := range []*Instance{newGuest(t, e, m, s), newGuest(t, e, m, s)} {
				if guarded, exit := i.memory.memories[0].Guarded(), i.Run(t.Context()); exit.Trap != outOfBounds || guarded != (n == 0) {
					t.Errorf("guest %d, with guard pages: %v, ended with %+v", n, guarded, exit)
				}
			}
		})
	}
}

//test:sandbox
func TestSandboxHidesThePagesOfAnEarlierRequest(t *testing.T) {
	// With its first byte set, the guest reads the second page. Without, it adds that page and writes
	// it.
	grow := slices.Concat([]byte{0x41, 1, 0x40, 0}, trapUnless(1), constant(pageBytes), []byte{0x28, 0, 0}, trapUnless(0),
		constant(pageBytes), []byte{0x41, 42, 0x36, 0, 0})
	e, m := withRoomFor(t, 1, startingWith(1, []byte{0x41, 0, 0x28, 0, 0, 0x04, 0x40}, unusedLoad(pageBytes, 0), []byte{0x0b}, grow))
	s := Spec{MemoryLimit: mib, Request: httptest.NewRequest(http.MethodGet, "/", http.NoBody), Response: httptest.NewRecorder()}
	p, err := e.NewPool(t.Context(), m, s)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	i, err := p.Instantiate(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		exit := i.Run(t.Context())
		if i = p.Reuse(t.Context(), s); exit.Trap != "" || i == nil || !i.memories[0].Guarded() {
			t.Fatalf("there is no restored guest with guard pages after %+v", exit)
		}
	}
	i.memories[0].reserved[0] = 1
	if exit := i.Run(t.Context()); exit.Trap != outOfBounds {
		t.Errorf("it ended with %+v", exit)
	}
}

//test:sandbox
func TestSandboxRefusesGuardedCodeWithAnotherMemory(t *testing.T) {
	module := startingWith(1)
	e, _ := withRoomFor(t, 0, module)
	_, err := e.runtime.InstantiateWithConfig(guard.With(t.Context(), true), module, wazero.NewModuleConfig())
	if err == nil || !strings.Contains(err.Error(), "guard pages") {
		t.Errorf("got %v", err)
	}
}

// The address space has room for 21,000 guarded memories, and the mappings for 32,000.
func TestNodeHoldsMoreGuestsThanHaveGuardPages(t *testing.T) {
	e, m := withRoomFor(t, 0, startingWith(1, unusedLoad(0, 0)))
	whole, _ := guard.OfProcess()
	e.room.Most = whole.Most
	var all []*Instance
	for range 35_000 {
		all = append(all, newGuest(t, e, m, Spec{MemoryLimit: mib}))
	}
	if e.room.Taken() != whole.Most {
		t.Errorf("%d have guard pages, want %d", e.room.Taken(), whole.Most)
	}
	for n, i := range all {
		if exit := i.Run(t.Context()); exit != (Exit{HasCode: true}) || i.Usage().Fuel != all[0].Usage().Fuel {
			t.Fatalf("guest %d ended with %+v, and has used %+v", n, exit, i.Usage())
		}
	}
}

func TestSettingTurnsGuardPagesOff(t *testing.T) {
	e, err := New(t.Context(), Config{BoundsChecks: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = e.Close(t.Context()) }()
	m, err := compileBytes(e, startingWith(1, unusedLoad(pageBytes, 0)))
	if err != nil {
		t.Fatal(err)
	}
	defer m.Release()
	i := newGuest(t, e, m, Spec{MemoryLimit: mib})
	if guarded, exit := i.memory.memories[0].Guarded(), i.Run(t.Context()); guarded || exit.Trap != outOfBounds {
		t.Errorf("with guard pages: %v, it ended with %+v", guarded, exit)
	}
}

// Signals of the profiler and of the garbage collector arrive meanwhile.
//
//test:sandbox
func TestSandboxLeavesFaultsOfTheHostToGo(t *testing.T) {
	e, m := withRoomFor(t, 2, startingWith(1, unusedLoad(pageBytes, 0)))
	if err := pprof.StartCPUProfile(io.Discard); err == nil { // the tests may be profiled already
		defer pprof.StopCPUProfile()
	}
	panics := func(fault func() bool) (panicked bool) {
		defer func() { _, panicked = recover().(goruntime.Error) }()
		return fault()
	}
	var guests sync.WaitGroup
	for range 4 {
		guests.Go(func() {
			debug.SetPanicOnFault(true)
			for range 500 {
				i, err := e.Instantiate(t.Context(), m, Spec{MemoryLimit: mib})
				if err != nil {
					t.Error(err)
					return
				}
				memory := i.memory.memories[0]
				beyond := panics(func() bool { return bytes.Contains(memory.reserved[pageBytes:][:os.Getpagesize()], []byte{1}) })
				if beyond != memory.Guarded() || !panics(func() bool { return i.pool.reuse }) {
					t.Error("a fault of the host is no panic")
				}
				if exit := i.Run(t.Context()); exit.Trap != outOfBounds {
					t.Errorf("it ended with %+v", exit)
				}
			}
		})
	}
	guests.Wait()
}
