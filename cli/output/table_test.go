package output

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// At any width: columns that users copy are never shortened, required columns stay, and nothing is
// hidden if it fits.
func TestNarrowTablesHideTheLeastImportantColumns(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		columns := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Column {
			return Column{
				Heading: strings.Repeat("H", rapid.IntRange(1, 8).Draw(t, "heading")),
				Least:   rapid.IntRange(0, 12).Draw(t, "least"), Spare: rapid.IntRange(0, 3).Draw(t, "spare"),
			}
		}), 1, 6).Draw(t, "columns")
		widths := make([]int, len(columns))
		for n, c := range columns {
			widths[n] = rapid.IntRange(len(c.Heading), 40).Draw(t, "width")
		}
		room := rapid.IntRange(1, 120).Draw(t, "room")
		fitting, whole := fit(columns, widths, room)
		for n, c := range columns {
			switch width := fitting[n]; {
			case width == 0 && c.Spare == 0:
				t.Fatalf("required column %d is hidden", n)
			case width > widths[n], width > 0 && width < widths[n] && (c.Least == 0 || width < min(widths[n], c.Least)):
				t.Fatalf("column %d is %d wide", n, width)
			}
		}
		if whole != !slices.Contains(fitting, 0) {
			t.Fatalf("whole: %v, with %v", whole, fitting)
		}
		spared := slices.ContainsFunc(columns, func(c Column) bool { return c.Spare > 0 })
		if total(fitting) > room && spared && whole {
			t.Fatalf("%v is wider than %d, but no column is hidden", fitting, room)
		}
		if total(widths) <= room && !slices.Equal(fitting, widths) {
			t.Fatalf("%v fits, but the table is %v", widths, fitting)
		}
	})
}
