package output

import (
	"io"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"
)

// Column describes a table column and how it adapts to a narrow terminal. Pipes always get full
// tables.
type Column struct {
	Heading string
	// Least is the width below which cells are not shortened. 0 means never shorten, for values
	// that users copy, such as ids.
	Least int
	// Spare decides which columns are hidden first: those with the highest number. Columns with 0
	// are always shown.
	Spare int
	// States colors the cells, which hold states.
	States bool
}

// Gap separates columns.
const Gap = "  "

// mark follows the heading of a table with hidden columns.
const (
	mark      = Gap + "…"
	markWidth = len(Gap) + 1
)

// Table prints rows under a heading, in aligned columns.
func Table(w io.Writer, columns []Column, rows [][]string) error {
	out := ScreenOf(w)
	heading := make([]string, 0, len(columns))
	for _, c := range columns {
		heading = append(heading, c.Heading)
	}
	cells := [][]string{heading}
	for _, row := range rows {
		cells = append(cells, cleaned(row))
	}
	widths := make([]int, len(columns))
	for _, row := range cells {
		for n, cell := range row {
			widths[n] = max(widths[n], ansi.StringWidth(cell))
		}
	}
	whole := true
	if out.Width > 0 {
		widths, whole = fit(columns, widths, out.Width)
	}
	var b strings.Builder
	for n, row := range cells {
		line := out.line(columns, widths, row, n > 0)
		if n == 0 && !whole {
			line += mark
		}
		b.WriteString(line + "\n")
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// cleaned returns a row that is safe for the terminal, with a dash in empty cells.
func cleaned(row []string) []string {
	row = slices.Clone(row)
	for n, cell := range row {
		if row[n] = Clean(cell); row[n] == "" {
			row[n] = "-"
		}
	}
	return row
}

// line formats a row. Columns with width 0 are hidden.
func (s Screen) line(columns []Column, widths []int, row []string, painted bool) string {
	var b strings.Builder
	blanks := 0 // written before the next cell, so that no line ends with blanks
	for n, cell := range row {
		if widths[n] == 0 {
			continue
		}
		b.WriteString(strings.Repeat(" ", blanks))
		cell = Shorten(cell, widths[n])
		blanks = widths[n] - ansi.StringWidth(cell) + len(Gap)
		if painted && columns[n].States {
			cell = s.Paint(StateColor(cell), cell)
		}
		b.WriteString(cell)
	}
	return b.String()
}

// fit returns the column widths for a terminal that is room wide, and whether all columns are
// shown. It first shortens columns as far as they allow, then hides columns by setting their width
// to 0. The result may still be wider than room if the remaining columns don't fit.
func fit(columns []Column, widths []int, room int) (fitting []int, whole bool) {
	if fitting = squeeze(columns, widths, room); total(fitting) <= room {
		return fitting, true
	}
	order := make([]int, len(columns))
	for n := range order {
		order[n] = n
	}
	slices.SortStableFunc(order, func(a, b int) int { return columns[a].Spare - columns[b].Spare })
	shown := make([]int, len(columns))
	whole = true
	for _, n := range order {
		shown[n] = widths[n]
		if columns[n].Spare > 0 && total(squeeze(columns, shown, room-markWidth)) > room-markWidth {
			shown[n], whole = 0, false
		}
	}
	if !whole {
		room -= markWidth
	}
	return squeeze(columns, shown, room), whole
}

// squeeze shortens the widest columns, as far as they allow, until the line fits.
func squeeze(columns []Column, widths []int, room int) []int {
	widths = slices.Clone(widths)
	for over := total(widths) - room; over > 0; over-- {
		widest := -1
		for n, c := range columns {
			if c.Least > 0 && widths[n] > max(c.Least, len(c.Heading)) && (widest < 0 || widths[n] >= widths[widest]) {
				widest = n
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	return widths
}

// total returns the width of a line.
func total(widths []int) int {
	sum, shown := 0, 0
	for _, width := range widths {
		if width > 0 {
			sum, shown = sum+width, shown+1
		}
	}
	return sum + max(shown-1, 0)*len(Gap)
}

// Field is one line in the description of a single object.
type Field struct{ Name, Value string }

// Fields prints the description of a single object. It omits empty fields.
func Fields(w io.Writer, all []Field) error {
	out := ScreenOf(w)
	all = slices.DeleteFunc(slices.Clone(all), func(f Field) bool { return f.Value == "" })
	width := 0
	for _, f := range all {
		width = max(width, ansi.StringWidth(Clean(f.Name)))
	}
	var b strings.Builder
	for _, f := range all {
		value := Clean(f.Value)
		if f.Name == "status" || f.Name == "state" {
			value = out.Paint(StateColor(value), value)
		}
		b.WriteString(Pad(Clean(f.Name)+":", width+1) + Gap + value + "\n")
	}
	_, err := io.WriteString(out, b.String())
	return err
}
