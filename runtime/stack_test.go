//test:norace

package runtime

import (
	"context"
	"slices"
	"testing"
	"time"
)

// recursing returns a module of about 100 bytes that calls itself to the given depth. At the end,
// it loops forever or returns.
func recursing(depth uint32, forever bool) []byte {
	last := []byte{}
	if forever {
		last = []byte{0x03, 0x40, 0x0c, 0, 0x0b} // loop br 0 end
	}
	start := slices.Concat([]byte{0, 0x41}, sleb(depth), []byte{0x10, 1, 0x1a, 0x0b})
	// The addition after the call prevents a tail call.
	deeper := slices.Concat([]byte{0, 0x20, 0, 0x04, 0x40, 0x20, 0, 0x41, 1, 0x6b, 0x10, 1, 0x20, 0, 0x6a, 0x0f, 0x0b},
		last, []byte{0x41, 0, 0x0b})
	return slices.Concat([]byte("\x00asm\x01\x00\x00\x00"), section(1, 2, 0x60, 0, 0, 0x60, 1, 0x7f, 1, 0x7f),
		section(3, 2, 0, 1), exportStart,
		section(10, slices.Concat([]byte{2}, leb(uint32(len(start))), start, leb(uint32(len(deeper))), deeper)...))
}

// A module of 100 bytes could hold 42 MB of the host's memory with each instance, whatever its
// memory limit.
func TestDeepRecursionTraps(t *testing.T) {
	e := newEngine(t)
	hostile, err := compileBytes(e, recursing(400_000, true))
	if err != nil {
		t.Fatal(err)
	}
	defer hostile.Release()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	i, err := e.Instantiate(ctx, hostile, Spec{MemoryLimit: 64 * mib})
	if err != nil {
		t.Fatal(err)
	}
	if exit := i.Run(ctx); exit.Trap != "wasm trap: call stack exhausted in func $1" {
		t.Errorf("%+v", exit)
	}

	deep, err := compileBytes(e, recursing(100_000, false))
	if err != nil {
		t.Fatal(err)
	}
	defer deep.Release()
	if exit, _ := run(t, e, deep, Spec{}); !exit.HasCode {
		t.Errorf("a depth of 100,000 is too much: %+v", exit)
	}
	if exit, _ := run(t, e, deep, Spec{MemoryLimit: mib}); exit.Trap == "" {
		t.Error("the limit doesn't depend on the memory limit")
	}
}
