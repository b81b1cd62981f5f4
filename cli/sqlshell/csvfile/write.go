package csvfile

import (
	"bufio"
	"fmt"
	"io"
	"math"
	"strconv"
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
		if style.NoFormulas && strings.IndexAny(strings.TrimLeft(text, " "), "=+-@\t\r\n＝＋－＠") == 0 {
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
	case v.Kind == capability.Null:
		return ""
	case v.Kind == capability.Integer:
		return strconv.FormatInt(v.Int, 10)
	case v.Kind == capability.Boolean:
		return strconv.FormatBool(v.Int != 0)
	case v.Kind == capability.Real && math.IsInf(v.Float, 0):
		return strings.Replace(strings.TrimPrefix(Real(v.Float), "+"), "Inf", "9.0e+999", 1) // as SQLite writes it
	case v.Kind == capability.Real:
		return Real(v.Float)
	case v.Kind == capability.Blob, !utf8.Valid(v.Bytes):
		return fmt.Sprintf("x'%x'", v.Bytes)
	}
	return textField(string(v.Bytes))
}

// Real returns the shortest text for a floating-point number that doesn't look like an integer.
func Real(f float64) string {
	size := math.Abs(f)
	switch {
	case size != 0 && size < 1e-4 || size >= 1e15 || math.IsNaN(size):
		return strconv.FormatFloat(f, 'g', -1, 64)
	case f == math.Trunc(f):
		return strconv.FormatFloat(f, 'f', 1, 64)
	}
	return strconv.FormatFloat(f, 'f', -1, 64)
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
