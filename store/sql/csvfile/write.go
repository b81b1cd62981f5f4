package csvfile

import (
	"bufio"
	"io"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Style says how rows are written.
type Style struct {
	BOM bool // a byte order mark comes first, by which Excel recognizes UTF-8
	// NoFormulas puts an apostrophe before text that a spreadsheet would run.
	NoFormulas bool
	NoHeader   bool // the rows continue earlier ones
}

// ForSpreadsheets is the style in which a spreadsheet shows all text as text.
var ForSpreadsheets = Style{BOM: true, NoFormulas: true}

// Write writes a header and rows, with commas between the fields.
func Write(w io.Writer, columns []string, rows capability.Values, style Style) error {
	out, n := bufio.NewWriter(w), 0
	write := func(field string) {
		end := ","
		if n++; n%len(columns) == 0 {
			end = "\n"
		}
		_, _ = out.WriteString(field + end) // Flush returns the error
	}
	harmless := func(text string) string {
		if style.NoFormulas && needsGuard(text) {
			return "'" + text
		}
		return text
	}
	if style.BOM {
		_, _ = out.WriteString(byteOrder) // as above
	}
	if !style.NoHeader {
		for _, name := range columns {
			write(textField(harmless(name)))
		}
	}
	for v := range rows.All() {
		if style.NoFormulas && v.Kind == capability.Text && utf8.Valid(v.Bytes) {
			v.Bytes = []byte(harmless(string(v.Bytes)))
		}
		write(fieldOf(v))
	}
	return out.Flush()
}

func fieldOf(v capability.Value) string {
	switch {
	case v.Kind == capability.Real && math.IsInf(v.Float, 0):
		return strings.Replace(strings.TrimPrefix(Real(v.Float), "+"), "Inf", "9.0e+999", 1) // as SQLite writes it
	case !utf8.Valid(v.Bytes):
		v.Kind = capability.Blob
	case v.Kind == capability.Text, v.Kind == capability.Time:
		return textField(Text(v))
	}
	return Text(v)
}

func textField(text string) string {
	if needsQuotes(text) {
		return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
	}
	return text
}

// needsQuotes reports whether a text would be read as something else without quotes.
func needsQuotes(text string) bool {
	_, isTruth := truth(text)
	return text == "" || text != strings.TrimSpace(text) || strings.ContainsAny(text, separators+"\"\r\n"+byteOrder) ||
		isTruth || isNumber(text) || isBlob(text)
}
