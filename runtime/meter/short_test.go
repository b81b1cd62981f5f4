package meter

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestShortCopiesMoveAllOrNothing(t *testing.T) {
	m, err := (&budget{quantum: 1, left: 1 << 60}).instantiate(t, rewritten(t, moving(typeI32, opMisc, miscMemoryCopy, 0, 0)))
	if err != nil {
		t.Fatal(err)
	}
	size := uint64(m.Memory().Size())
	memory, _ := m.Memory().Read(0, uint32(size))
	want, noise, move := make([]byte, size), rand.NewChaCha8([32]byte{}), m.ExportedFunction("f")
	for length := range uint64(140) {
		places := []uint64{0, 1, 70, size - length, size - length + 1, 1<<32 - 1 - length/2}
		for n := range len(places) * len(places) {
			for _, edge := range []uint64{0, size - 256} {
				_, _ = noise.Read(want[edge:][:256]) // never fails
				copy(memory[edge:], want[edge:][:256])
			}
			to, from := places[n/len(places)], places[n%len(places)]
			fits := max(to, from)+length <= size
			if fits {
				copy(want[to:], want[from:][:length])
			}
			if _, err := move.Call(t.Context(), to, from, length); (err == nil) != fits || !bytes.Equal(memory, want) {
				t.Fatalf("%d bytes from %#x to %#x are wrong: %v", length, from, to, err)
			}
		}
	}
}
