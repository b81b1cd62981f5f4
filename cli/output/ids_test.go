package output

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

func TestShortIDsAreUnique(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ids := rapid.SliceOf(rapid.Custom(func(t *rapid.T) string {
			// Few different timestamps and sequence numbers, so that the ids share long prefixes.
			return fmt.Sprintf("01930000-%04x-7%03x-8000-%012x",
				rapid.IntRange(0, 2).Draw(t, "ms"), rapid.IntRange(0, 2).Draw(t, "seq"), rapid.IntRange(0, 20).Draw(t, "random"))
		})).Draw(t, "ids")
		width := PrefixWidth(ids, ShortestID)
		if width < ShortestID {
			t.Fatalf("ids are shortened to %d characters", width)
		}
		ofPrefix := map[string]string{}
		for _, id := range ids {
			short := id[:min(width, len(id))]
			if other, taken := ofPrefix[short]; taken && other != id {
				t.Fatalf("%s stands for %s and %s", short, id, other)
			}
			ofPrefix[short] = id
			if short[len(short)-1] == '-' {
				t.Fatalf("%s ends in a dash", short)
			}
		}
	})
}
