package cli

import (
	"io"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"
)

// column describes a table column and how it adapts to a narrow terminal. Pipes always get full
// tables.
type column struct {
	heading string
	// least is the width below which cells are not shortened. 0 means never shorten, for values
	// that users copy, such as ids.
	least int
	// spare decides which columns are hidden first: those with the highest number. Columns with 0
	// are always shown.
	spare int
	// states colors the cells, which hold states.
	states bool
}

// gap separates columns.
const gap = "  "

// mark follows the heading of a table with hidden columns.
const (
	mark      = gap + "…"
	markWidth = len(gap) + 1
)

// table prints rows under a heading, in aligned columns.
func table(w io.Writer, columns []column, rows [][]string) error {
	out := screenOf(w)
	heading := make([]string, 0, len(columns))
	for _, c := range columns {
		heading = append(heading, c.heading)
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
	if out.width > 0 {
		widths, whole = fit(columns, widths, out.width)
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
		if row[n] = clean(cell); row[n] == "" {
			row[n] = "-"
		}
	}
	return row
}

// line formats a row. Columns with width 0 are hidden.
func (s screen) line(columns []column, widths []int, row []string, painted bool) string {
	var b strings.Builder
	blanks := 0 // written before the next cell, so that no line ends with blanks
	for n, cell := range row {
		if widths[n] == 0 {
			continue
		}
		b.WriteString(strings.Repeat(" ", blanks))
		cell = shorten(cell, widths[n])
		blanks = widths[n] - ansi.StringWidth(cell) + len(gap)
		if painted && columns[n].states {
			cell = s.paint(stateColor(cell), cell)
		}
		b.WriteString(cell)
	}
	return b.String()
}

// fit returns the column widths for a terminal that is room wide, and whether all columns are
// shown. It first shortens columns as far as they allow, then hides columns by setting their width
// to 0. The result may still be wider than room if the remaining columns don't fit.
func fit(columns []column, widths []int, room int) (fitting []int, whole bool) {
	if fitting = squeeze(columns, widths, room); total(fitting) <= room {
		return fitting, true
	}
	order := make([]int, len(columns))
	for n := range order {
		order[n] = n
	}
	slices.SortStableFunc(order, func(a, b int) int { return columns[a].spare - columns[b].spare })
	shown := make([]int, len(columns))
	whole = true
	for _, n := range order {
		shown[n] = widths[n]
		if columns[n].spare > 0 && total(squeeze(columns, shown, room-markWidth)) > room-markWidth {
			shown[n], whole = 0, false
		}
	}
	if !whole {
		room -= markWidth
	}
	return squeeze(columns, shown, room), whole
}

// squeeze shortens the widest columns, as far as they allow, until the line fits.
func squeeze(columns []column, widths []int, room int) []int {
	widths = slices.Clone(widths)
	for over := total(widths) - room; over > 0; over-- {
		widest := -1
		for n, c := range columns {
			if c.least > 0 && widths[n] > max(c.least, len(c.heading)) && (widest < 0 || widths[n] >= widths[widest]) {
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
	return sum + max(shown-1, 0)*len(gap)
}

// field is one line in the description of a single object.
type field struct{ name, value string }

// fields prints the description of a single object. It omits empty fields.
func fields(w io.Writer, all []field) error {
	out := screenOf(w)
	all = slices.DeleteFunc(slices.Clone(all), func(f field) bool { return f.value == "" })
	width := 0
	for _, f := range all {
		width = max(width, ansi.StringWidth(clean(f.name)))
	}
	var b strings.Builder
	for _, f := range all {
		value := clean(f.value)
		if f.name == "status" || f.name == "state" {
			value = out.paint(stateColor(value), value)
		}
		b.WriteString(pad(clean(f.name)+":", width+1) + gap + value + "\n")
	}
	_, err := io.WriteString(out, b.String())
	return err
}
