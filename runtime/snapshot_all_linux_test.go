//go:build all && !portable

//test:norace

package runtime

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// wazero doesn't document this. Without it, guests whose memory has grown are not restored.
func TestMemoriesShrinkAgain(t *testing.T) {
	e := newEngine(t)
	i, err := e.Instantiate(t.Context(), compile(t, e, guest.Actor(t)), Spec{MemoryLimit: 16 * mib})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = i.Close(t.Context()) }() // the test is over
	if err := i.findState(i.memory.memories); err != nil {
		t.Fatal(err)
	}
	m := i.memories[0]
	before := m.size
	if _, ok := m.access.Grow(10); !ok || m.size != before+10*pageBytes {
		t.Fatalf("it grows from %d to %d bytes", before, m.size)
	}
	if err := m.resize(before); err != nil {
		t.Fatal(err)
	}
	if _, ok := m.access.Read(uint32(before), 1); ok || m.size != before || i.Usage().Memory != before {
		t.Errorf("%d bytes, and the end is still accessible: %t", m.size, ok)
	}
}
