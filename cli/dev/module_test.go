//go:build all

package dev

import (
	"os"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// A prefix of a module looks complete only if it ends with a section, so few prefixes do.
func TestPartiallyWrittenModuleIsIncomplete(t *testing.T) {
	raw, err := os.ReadFile(guest.Actor(t))
	if err != nil {
		t.Fatal(err)
	}
	if err := checkSections(raw); err != nil {
		t.Fatal(err)
	}
	whole := 0
	for n := range raw {
		if checkSections(raw[:n]) == nil {
			whole++
		}
	}
	if whole == 0 || whole > 30 { // a dozen standard sections, and some custom ones
		t.Errorf("%d of %d prefixes look complete, want 1 to 30", whole, len(raw))
	}
}

func FuzzCheckSections(f *testing.F) {
	for _, raw := range []string{
		"", "\x00asm\x01\x00\x00\x00", "\x00asm\x01\x00\x00\x00\x0a\x01\x01",
		"\x00asm\x01\x00\x00\x00\x0a\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
	} {
		f.Add([]byte(raw))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		if checkSections(raw) == nil && checkSections(append(raw, 0, 2, 1)) == nil {
			t.Error("a module with a truncated section looks complete")
		}
	})
}
