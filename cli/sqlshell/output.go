package sqlshell

import (
	"bufio"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/charmbracelet/x/ansi"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/csvfile"
)

// result is the JSON output of a statement.
type result struct {
	Columns []string `json:"columns"`
	Rows    [][]any  `json:"rows"`
	Changes int64    `json:"changes"`
}

// printer handles the result of a statement.
type printer func(statement string, r *pb.UseDatabaseResponse) error

// print prints the result of a statement.
func (s *shell) print(statement string, r *pb.UseDatabaseResponse) (err error) {
	out := s.client.IO.Out
	switch {
	case s.client.IO.JSON:
		return output.JSONLine(out, resultOf(r))
	case len(r.GetColumns()) == 0:
	case WantsCSV(s.client):
		err = s.printCSV(r, false)
	default:
		err = printRows(out, r.GetColumns(), r.GetRows())
	}
	if err == nil && s.chatty && (r.GetChanges() > 0 || changesRows(statement, r)) {
		_, err = fmt.Fprintf(out, "changed %s\n", output.Count(int(r.GetChanges()), "row"))
	}
	return err
}

// changesRows reports whether a statement is meant to change rows, even if it has found none.
func changesRows(statement string, r *pb.UseDatabaseResponse) bool {
	word, _ := capability.Keyword(statement)
	return slices.Contains([]string{"INSERT", "UPDATE", "DELETE", "REPLACE", "MERGE"}, word) ||
		word == "WITH" && len(r.GetColumns()) == 0
}

// WantsCSV reports whether --output asks for CSV.
func WantsCSV(c *client.Client) bool { return c.String("output") == "csv" }

// printCSV prints a result, or a further part of one.
func (s *shell) printCSV(r *pb.UseDatabaseResponse, continued bool) error {
	style := CSVStyle(s.client)
	style.BOM, style.NoHeader, s.printedCSV = style.BOM && !s.printedCSV, continued, true
	return PrintCSV(s.client.IO.Out, r.GetColumns(), r.GetRows(), style)
}

// CSVStyle returns what --spreadsheet asks for.
func CSVStyle(c *client.Client) csvfile.Style {
	return csvfile.Style{BOM: c.Bool("spreadsheet"), NoFormulas: c.Bool("spreadsheet")}
}

// PrintCSV prints rows as CSV. A terminal gets escapes for the characters that could control it.
func PrintCSV(w io.Writer, columns []string, rows capability.Values, style csvfile.Style) error {
	if !output.ScreenOf(w).Terminal {
		return csvfile.Write(w, columns, rows, style)
	}
	var b strings.Builder
	err := csvfile.Write(&b, columns, rows, style)
	if err == nil {
		_, err = io.WriteString(w, escaped(b.String(), "\n\t"))
	}
	return err
}

// printLines prints the values of a result as they are, one after the other.
func (s *shell) printLines(statement string, r *pb.UseDatabaseResponse) error {
	if s.client.IO.JSON || WantsCSV(s.client) {
		return s.print(statement, r)
	}
	var b strings.Builder
	for v := range capability.Values(r.GetRows()).All() {
		b.WriteString(escaped(strings.ReplaceAll(string(v.Bytes), "\r\n", "\n"), "\n\t") + "\n")
	}
	_, err := io.WriteString(s.client.IO.Out, b.String())
	return err
}

func rowsOf(r *pb.UseDatabaseResponse) [][]capability.Value {
	return slices.Collect(slices.Chunk(slices.Collect(capability.Values(r.GetRows()).All()), max(len(r.GetColumns()), 1)))
}

func resultOf(r *pb.UseDatabaseResponse) result {
	var all []any
	for v := range capability.Values(r.GetRows()).All() {
		all = append(all, jsonValue(v))
	}
	rows := slices.AppendSeq([][]any{}, slices.Chunk(all, max(len(r.GetColumns()), 1)))
	return result{append([]string{}, r.GetColumns()...), rows, r.GetChanges()}
}

func jsonValue(v capability.Value) any {
	switch v.Kind {
	case capability.Null:
		return nil
	case capability.Integer:
		return v.Int
	case capability.Boolean:
		return v.Int != 0
	case capability.Real:
		if math.IsInf(v.Float, 0) || math.IsNaN(v.Float) { // JSON has no such numbers
			return textValue(v)
		}
		return v.Float
	case capability.Blob:
		return map[string][]byte{"base64": append([]byte{}, v.Bytes...)}
	default:
		return string(v.Bytes)
	}
}

func textValue(v capability.Value) string {
	if v.Kind == capability.Null {
		return csvfile.Null
	}
	return escaped(csvfile.Text(v), "")
}

// escaped writes what could control the terminal as escapes such as \n and \x1b, except for some
// characters. Unlike clean, it shows what is there.
func escaped(text, except string) string {
	var b strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		piece := text[:size]
		text = text[size:]
		controls := unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp) && !strings.ContainsRune(except, r)
		if controls || r == utf8.RuneError && size == 1 {
			piece = strings.Trim(strconv.QuoteToASCII(piece), `"`)
		}
		b.WriteString(piece)
	}
	return b.String()
}

// widestCell limits the padding: one long value must not make all rows long. No value is shortened.
const widestCell = 100

// printRows prints a result as a table. Columns of numbers are aligned to the right.
func printRows(w io.Writer, columns []string, rows capability.Values) error {
	n := len(columns)
	widths, textual := make([]int, n), make([]bool, n)
	var cells []string
	for at, name := range columns {
		cells, textual[at] = append(cells, escaped(name, "")), len(rows) == 0
	}
	cells = append(cells, make([]string, n)...) // for the rule below the headings
	for v := range rows.All() {
		at := len(cells) % n
		textual[at] = textual[at] || v.Kind != capability.Null && v.Kind != capability.Integer && v.Kind != capability.Real
		cells = append(cells, textValue(v))
	}
	for at, cell := range cells {
		widths[at%n] = max(widths[at%n], min(ansi.StringWidth(cell), widestCell), 1)
	}
	for at, width := range widths {
		cells[n+at] = strings.Repeat("-", width)
	}
	out := bufio.NewWriter(w)
	for row := range slices.Chunk(cells, n) {
		for at, cell := range row {
			blanks := strings.Repeat(" ", max(widths[at]-ansi.StringWidth(cell), 0))
			if !textual[at] {
				row[at] = blanks + cell
			} else if at < n-1 {
				row[at] = cell + blanks
			}
		}
		fmt.Fprintln(out, strings.Join(row, output.Gap)) // Flush returns the error
	}
	return out.Flush()
}
