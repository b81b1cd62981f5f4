package bindings

import (
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/encoding"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/js/sqlite"
)

// sqlValue converts a bound value. As in D1, each number is a real one: columns of integers convert
// it, and those of text store 1 as 1.0.
func sqlValue(v any) capability.Value {
	switch v := v.(type) {
	case float64:
		if isFinite(v) {
			return capability.Value{Kind: capability.Real, Float: v + 0} // without the sign of zero
		}
	case string:
		return capability.Value{Kind: capability.Text, Bytes: []byte(v)}
	case []byte:
		return capability.Value{Kind: capability.Blob, Bytes: v}
	}
	return capability.Value{}
}

func isFinite(f float64) bool { return !math.IsNaN(f) && !math.IsInf(f, 0) }

// encodeResults returns a list with an Outcome of d1.ts for each query. With the form "arrays", the
// rows are lists, and follow that of the columns' names. With "first", there is at most one.
func encodeResults(r *native.Run, queries []query, form string) (any, error) {
	out := []byte{'['}
	for _, q := range queries {
		var names [][]byte
		for _, column := range q.result.Columns {
			names = append(names, appendText(r, nil, []byte(column.Name)))
		}
		out = append(out, "[["...)
		opens, closes, count := byte('{'), byte('}'), 0
		if form == "arrays" {
			opens, closes = '[', ']'
			out = append(out, '[')
			for _, name := range names {
				out = append(append(out, name...), ',')
			}
			out = end(out, ']')
		}
		for rows := q.result.Rows; len(rows) > 0 && len(names) > 0 && (form != "first" || count == 0); count++ {
			out = append(out, opens)
			for _, name := range names {
				if form != "arrays" {
					out = append(append(out, name...), ':')
				}
				var v capability.Value
				v, rows, _ = rows.Next() // after damage, it is null
				if out = append(appendValue(r, out, v), ','); len(out) > r.MemoryLimit {
					return nil, errLargeResult
				}
			}
			out = end(out, closes)
		}
		out = end(out, ']')
		for _, n := range [...]int64{int64(count), q.changes, q.result.LastInsertID, q.took.Microseconds()} {
			out = append(strconv.AppendInt(out, n, 10), ',')
		}
		out = end(strconv.AppendBool(out, q.changed), ']')
	}
	out = end(out, ']')
	return native.JSON(out[:len(out)-1]), nil
}

// end replaces the comma after the last element by a bracket, and adds a comma after that.
func end(out []byte, bracket byte) []byte {
	if out[len(out)-1] == ',' {
		out = out[:len(out)-1]
	}
	return append(out, bracket, ',')
}

// yieldEvery is how many bytes of a value are encoded between two calls of Yield.
const yieldEvery = 16 << 10

func appendValue(r *native.Run, out []byte, v capability.Value) []byte {
	r.Yield()
	switch {
	case v.Kind == capability.Integer:
		return strconv.AppendInt(out, v.Int, 10)
	case v.Kind == capability.Real && isFinite(v.Float):
		return strconv.AppendFloat(out, v.Float, 'g', -1, 64)
	case v.Kind == capability.Text:
		return appendText(r, out, v.Bytes)
	case v.Kind == capability.Blob:
		out = append(out, '[')
		for n, b := range v.Bytes {
			if out = append(strconv.AppendUint(out, uint64(b), 10), ','); n%yieldEvery == yieldEvery-1 {
				r.Grown(len(out))
			}
		}
		out = end(out, ']')
		return out[:len(out)-1]
	}
	return append(out, "null"...)
}

func appendText(r *native.Run, out, text []byte) []byte {
	if !utf8.Valid(text) {
		text = []byte(encoding.WellFormed(r, text))
	}
	const hex = "0123456789abcdef"
	out = append(out, '"')
	for n, b := range text {
		if n%yieldEvery == yieldEvery-1 {
			r.Grown(len(out))
		}
		switch {
		case b == '"', b == '\\':
			out = append(out, '\\', b)
		case b < ' ':
			out = append(out, '\\', 'u', '0', '0', hex[b>>4], hex[b&15])
		default:
			out = append(out, b)
		}
	}
	return append(out, '"')
}

// d1Message returns the text of an error as D1 has it.
func d1Message(err error) string {
	e := capability.FromError(err)
	if strings.HasPrefix(e.Message, "there is no argument for parameter") ||
		strings.HasSuffix(e.Message, "more arguments than parameters") {
		return "Wrong number of parameter bindings for SQL query."
	}
	code, _ := strconv.Atoi(e.Code) // without one, it has no name
	switch name := sqlite.CodeName(code); {
	case strings.HasPrefix(name, "SQLITE_CONSTRAINT_"):
		return e.Message + ": SQLITE_CONSTRAINT (extended: " + name + ")"
	case name != "":
		return e.Message + ": " + name
	}
	return e.Message
}
