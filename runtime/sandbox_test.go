//test:norace

package runtime

import (
	"errors"
	goruntime "runtime"
	"slices"
	"strings"
	"testing"
)

// Each guest in this file once left its sandbox, or ended its node.

// startingWith returns a command with a memory. Its code may use an i32 in local 0, call function
// 1, which does nothing, and refer to function 0.
func startingWith(pages uint32, code ...[]byte) []byte {
	body := slices.Concat([]byte{1, 1, 0x7f}, slices.Concat(code...), []byte{0x0b})
	return tiny(section(3, 2, 0, 0), section(5, append([]byte{1, 0}, leb(pages)...)...), exportStart,
		section(10, slices.Concat([]byte{2}, leb(uint32(len(body))), body, []byte{2, 0, 0x0b})...))
}

func constant(n uint32) []byte { return append([]byte{0x41}, sleb(n)...) }

// trapUnless returns code that traps unless the i32 on the stack has a value.
func trapUnless(n uint32) []byte { return append(constant(n), 0x47, 0x04, 0x40, 0x00, 0x0b) }

func mustSucceed(t *testing.T, module []byte, s Spec) {
	t.Helper()
	e := newEngine(t)
	m, err := compileBytes(e, module)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Release()
	if exit, _ := run(t, e, m, s); exit != (Exit{HasCode: true}) {
		t.Errorf("it ended with %+v", exit)
	}
}

// After the call, the load went to 2 GiB before the memory.
//
//test:sandbox
func TestSandboxHoldsConstantAddressesFrom2GiB(t *testing.T) {
	store := []byte{0x22, 0, 0x41, 42, 0x36, 2, 0} // local.tee 0; i32.store 42
	load := []byte{0x10, 1, 0x20, 0, 0x28, 2, 0}   // call 1; i32.load (local.get 0)
	mustSucceed(t, startingWith(1<<15+1, constant(1<<31), store, load, trapUnless(42)), Spec{MemoryLimit: 3 << 30})
}

// With that page, memory.size was 0, and each access trapped.
//
//test:sandbox
func TestSandboxLacksTheLastPageOf4GiB(t *testing.T) {
	grow, size, s := []byte{0x41, 1, 0x40, 0}, []byte{0x3f, 0}, Spec{MemoryLimit: 4 << 30}
	mustSucceed(t, startingWith(65534, grow, trapUnless(65534), grow, trapUnless(1<<32-1), size, trapUnless(65535)), s)

	e := newEngine(t)
	m, err := compileBytes(e, startingWith(65536))
	if err != nil {
		t.Fatal(err)
	}
	defer m.Release()
	if _, err := e.Instantiate(t.Context(), m, s); err == nil || !strings.Contains(err.Error(), "at most 4 GiB less 64 KiB") {
		t.Errorf("a module that starts with 4 GiB: %v", err)
	}
}

func TestGuestWithTheLargestMemoryIsNotToldToRaiseIt(t *testing.T) {
	e := newEngine(t)
	m, err := compileBytes(e, startingWith(65535, []byte{0x41, 1, 0x40, 0}, trapUnless(65535)))
	if err != nil {
		t.Fatal(err)
	}
	defer m.Release()
	i, err := e.Instantiate(t.Context(), m, Spec{MemoryLimit: 4 << 30})
	if err != nil {
		t.Fatal(err)
	}
	if why := i.Explain(i.Run(t.Context()).Trap); !strings.Contains(why, "no guest can have more than 4 GiB") {
		t.Errorf("it ended with %q", why)
	}
}

// wazero's validator reads the last byte of this select as a part of its type, and its compiler as
// an instruction. Such modules ran without the rewriting, so they could execute code that nothing
// had checked.
//
//test:sandbox
func TestSandboxRefusesWhatTheRewritingCannotRead(t *testing.T) {
	operands := []byte{0xd0, 0x70, 0xd0, 0x70, 0x41, 0}
	_, err := compileBytes(newEngine(t), startingWith(1, operands, []byte{0x1c, 1, 0x63, 0, 0x1a}))
	if !errors.As(err, new(*InvalidModuleError)) || !strings.Contains(err.Error(), "type 0x63 is not part of WebAssembly 2.0") {
		t.Errorf("got %v", err)
	}
}

// These made a module run without the rewriting, too. wazero reads them correctly.
//
//test:sandbox
func TestSandboxMetersBlocksWithLongTypes(t *testing.T) {
	overlong, nullable := []byte{0x03, 0xc0, 0x7f, 0x0b}, []byte{0x02, 0x63, 0x70, 0xd0, 0x70, 0x0b, 0x1a}
	mustSucceed(t, startingWith(1, overlong, nullable), Spec{Fuel: 1000})
}

// Each ref.func took memory of the host until the guest ended.
//
//test:sandbox
func TestSandboxNeedsNoMemoryForReferencesToFunctions(t *testing.T) {
	const times = 10_000_000
	module := startingWith(1, constant(times), []byte{0x21, 0, 0x03, 0x40},
		[]byte{0xd2, 0, 0xd1}, trapUnless(0), // ref.is_null (ref.func 0)
		[]byte{0x20, 0, 0x41, 1, 0x6b, 0x22, 0, 0x0d, 0, 0x0b})
	var before, after goruntime.MemStats
	goruntime.ReadMemStats(&before)
	mustSucceed(t, module, Spec{})
	if goruntime.ReadMemStats(&after); after.Mallocs-before.Mallocs >= times {
		t.Errorf("%d references took %d allocations", times, after.Mallocs-before.Mallocs)
	}
}
