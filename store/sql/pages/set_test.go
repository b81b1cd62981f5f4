package pages

import (
	"maps"
	"os"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestSetHoldsWhatAMapWould(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, model := &set{}, map[uint32]byte{}
		number := rapid.Uint32Range(0, 12)
		write := func(t *rapid.T, n uint32) {
			model[n] = rapid.Byte().Draw(t, "content")
			if err := s.write(n, 0, []byte{model[n]}); err != nil {
				t.Fatal(err)
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"write":  func(t *rapid.T) { write(t, number.Draw(t, "block")) },
			"append": func(t *rapid.T) { write(t, s.run) },
			"drop": func(t *rapid.T) {
				if n := number.Draw(t, "block"); s.has(n) {
					s.drop(n)
					delete(model, n)
				}
			},
			"cut": func(t *rapid.T) {
				first := number.Draw(t, "block")
				s.cut(first)
				maps.DeleteFunc(model, func(n uint32, _ byte) bool { return n >= first })
			},
			"": func(t *rapid.T) {
				if got, want := slices.Sorted(s.numbers), slices.Sorted(maps.Keys(model)); !slices.Equal(got, want) {
					t.Fatalf("it has the blocks %v, want %v", got, want)
				}
				for n, want := range model {
					var got [1]byte
					if ok, err := s.read(n, 0, got[:]); !ok || err != nil || got[0] != want {
						t.Fatalf("block %d is %v, want %d: %t, %v", n, got, want, ok, err)
					}
				}
			},
		})
	})
}

func TestClosedSetLeavesNoFile(t *testing.T) {
	for _, blocks := range []uint32{inMemory, inMemory + 2} {
		s := &set{dir: t.TempDir()}
		for n := range blocks {
			must(t, s.write(n, 0, emptyBlock[:]))
		}
		must(t, s.close())
		if left, err := os.ReadDir(s.dir); len(left) > 0 || err != nil {
			t.Errorf("%d blocks have left %v, %v", blocks, left, err)
		}
	}
}
