package csvfile

import (
	"fmt"
	"strings"
)

// Guards says what an apostrophe before a formula means in a file.
type Guards int

const (
	// Unclear keeps the apostrophe, but refuses the file if [Write] may have added it.
	Unclear Guards = iota
	// Added removes the apostrophe, and so reverses [Style.NoFormulas].
	Added
	// Data keeps the apostrophe.
	Data
)

// needsGuard reports whether a spreadsheet would run a text, after any apostrophes at its start.
// These get one more, so that removing the first one is always right.
func needsGuard(text string) bool {
	return strings.IndexAny(strings.TrimLeft(strings.TrimLeft(text, "'"), " "), "=+-@\t\r\n＝＋－＠") == 0
}

// unguard removes the apostrophes that keep the fields of a row from being formulas.
func (f *File) unguard(row []Field) error {
	for n, field := range row {
		switch {
		case !strings.HasPrefix(field.Text, "'") || !needsGuard(field.Text):
		case f.guards == Added:
			row[n].Text = field.Text[1:]
			row[n].quoted = needsQuotes(row[n].Text)
		case f.guards == Unclear && f.hasBOM:
			return fmt.Errorf("line %d, column %d: %s begins with an apostrophe, which the console and --spreadsheet put before "+
				"formulas; add --spreadsheet to remove it, or --spreadsheet=false to keep it", field.Line, n+1, shown(field))
		}
	}
	return nil
}
