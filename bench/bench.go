package main

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// bench runs measurements one after another. Its scope removes their clusters after each.
//
// Its methods are what many figures need: reports, clusters, guests and Go's benchmarks. A figure
// is a function that takes a bench, and keeps its own steps as functions in its file.
type bench struct {
	rig.Scope

	root    string
	product rig.Product
	rounds  int
	steady  time.Duration
	hosts   int
	agents  int // in the figure growth
	// databaseMiB is the size of the large database.
	databaseMiB int
	commits     int // that follow its first backup
	keys        int // in the figure of that name
	tenants     int // databases in the figure sql/tenants
	blobMiB     int // in the figure blobs/memory
	versions    int // in the figure pocketbase
	// against is the binary of another version, or "".
	against string
	rows    []row

	figure string // the current one
}

// row is a line of the results.
type row struct {
	figure, what, result, target string
	missed                       bool
}

// take runs a measurement and reports whether it succeeded.
func (b *bench) take(f figure) bool {
	b.figure = f.group()
	return b.Do(func() { f.measure(b) })
}

// report adds a result with its maximum, or 0 if it has none.
func report[V int | float64 | time.Duration](b *bench, what string, result, most V, unit string) {
	r := row{what: what, result: show(result, unit), missed: most != 0 && result > most}
	if most != 0 {
		r.target = "≤ " + show(most, unit)
	}
	b.add(r)
}

// reportLeast adds a rate with its minimum.
func (b *bench) reportLeast(what string, result, least float64) {
	format := "%.0f"
	if 0 < least && least < 10 { // a ratio
		format = "%.2f times"
	}
	b.add(row{what: what, result: fmt.Sprintf(format, result), target: fmt.Sprintf("≥ "+format, least), missed: result < least})
}

// reportNone adds a count that should be 0.
func (b *bench) reportNone(what string, result float64) {
	b.add(row{what: what, result: fmt.Sprintf("%.0f", result), target: "0", missed: result > 0})
}

func (b *bench) add(r row) {
	r.figure = b.figure
	b.rows = append(b.rows, r)
	b.Logf("  %s: %s", r.what, r.result)
}

func show(v any, unit string) string {
	switch v := v.(type) {
	case time.Duration:
		switch {
		case v < time.Microsecond:
			return fmt.Sprintf("%d ns", v)
		case v < 100*time.Microsecond:
			return fmt.Sprintf("%.2f µs", float64(v)/float64(time.Microsecond))
		case v < 10*time.Millisecond:
			return fmt.Sprintf("%.2f ms", float64(v)/float64(time.Millisecond))
		case v < time.Second:
			return fmt.Sprintf("%.0f ms", float64(v)/float64(time.Millisecond))
		}
		return fmt.Sprintf("%.2f s", v.Seconds())
	case float64:
		if unit == "times" { // ratios need more precision
			return fmt.Sprintf("%.2f %s", v, unit)
		}
		return fmt.Sprintf("%.1f %s", v, unit)
	}
	return fmt.Sprintf("%v %s", v, unit)
}

// print writes a Markdown table for each figure, with the command that measures it.
func (b *bench) print(w io.Writer) {
	t := tabwriter.NewWriter(w, 0, 0, 1, ' ', 0)
	figure := ""
	for _, r := range b.rows {
		if r.figure != figure {
			figure = r.figure
			fmt.Fprintf(t, "\n`go run ./bench -only %s`\n\n", figure)
			fmt.Fprintln(t, "| measurement\t| result\t| target\t|")
			fmt.Fprintln(t, "| ---\t| ---\t| ---\t|")
		}
		if r.missed {
			r.target += " (missed)"
		}
		fmt.Fprintf(t, "| %s\t| %s\t| %s\t|\n", r.what, r.result, r.target)
	}
	_ = t.Flush() // to stdout
}

// quantile returns the q-quantile of a sample.
func quantile(sample []time.Duration, q float64) time.Duration {
	sorted := slices.Sorted(slices.Values(sample))
	return sorted[min(len(sorted)-1, int(q*float64(len(sorted))))]
}
