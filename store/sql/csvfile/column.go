package csvfile

import (
	"fmt"
	"strings"
)

// Column is a column of a file, and what its fields have in common.
type Column struct {
	Name string
	Line int // of the name

	// Index is set for a first column without a name, as pandas and R write the numbers of rows.
	Index bool

	at      int  // in a row of the file
	entered bool // its only field comes from a form

	texts, blobs, numbers bool
	others                bool // any field that is no IP address
	quoted                bool // any field
	quotedAsText          bool // a field that has no comma
	// The first fields of their kind; Line is 0 if there is none.
	only      [Comma + 1]Field // a number with just one of the marks
	ambiguous Field            // another number with each mark
	code      Field

	fractions [Comma + 1]bool
	long      bool // a whole number would lose digits as a REAL
}

// see takes the next field into account.
func (c *Column) see(field Field, decimal Mark) {
	c.quoted = c.quoted || field.quoted
	c.quotedAsText = c.quotedAsText || field.quoted && !strings.Contains(field.Text, ",")
	c.others = c.others || strings.TrimSpace(field.Text) != "" && !isAddress(field.Text)
	var read [Comma + 1]number
	var fits [Comma + 1]bool
	for mark := Point; mark <= Comma; mark++ {
		if decimal == Unknown || decimal == mark {
			read[mark], fits[mark] = parseNumber(field.Text, mark)
		}
		if n := read[mark]; fits[mark] {
			c.numbers, c.fractions[mark] = true, c.fractions[mark] || !n.whole
			c.long = c.long || n.whole && len(strings.TrimPrefix(n.literal, "-")) > exactDigits
			keepFirst(&c.code, field, n.code)
		}
	}
	keepFirst(&c.only[Point], field, fits[Point] && !fits[Comma])
	keepFirst(&c.only[Comma], field, fits[Comma] && !fits[Point])
	keepFirst(&c.ambiguous, field, fits[Point] && fits[Comma] && read[Point].literal != read[Comma].literal)
	switch {
	case fits[Point] || fits[Comma] || strings.TrimSpace(field.Text) == "":
	case isBlob(field.Text):
		c.blobs = true
	default:
		c.texts = true
	}
}

func keepFirst(first *Field, field Field, is bool) {
	if is && first.Line == 0 {
		*first = field
	}
}

func (c *Column) has(mark Mark) bool { return c.only[mark].Line != 0 }

// onlyNumbers reports whether all fields can be stored as numbers without a loss.
func (c *Column) onlyNumbers() bool {
	return c.numbers && c.others && !c.texts && !c.blobs && c.code.Line == 0 && (!c.has(Point) || !c.has(Comma))
}

func (c *Column) errorf(field Field, format string, args ...any) error {
	if c.entered {
		return fmt.Errorf("%s: %s", c.Name, fmt.Sprintf(format, args...))
	}
	return fmt.Errorf("line %d, column %q: %s", field.Line, c.Name, fmt.Sprintf(format, args...))
}
