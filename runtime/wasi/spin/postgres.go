package spin

import (
	"fmt"
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// This file converts between Spin's structured values and the text that PostgreSQL reads and writes
// for them.

// The kinds of a range's bound.
const (
	inclusive = iota
	exclusive
)

// postgresText returns the text of an argument. The server checks it.
func (a *arguments) postgresText(kind string, v abi.Value) string {
	switch kind {
	case "date":
		return dateText(v)
	case "time":
		return a.clockText(v, 0)
	case "datetime":
		return dateText(v) + " " + a.clockText(v, 3) + "+00"
	case "timestamp":
		return time.Unix(v.Int(), 0).UTC().Format(time.DateTime) + "+00"
	case "interval":
		return fmt.Sprintf("%+d microseconds %+d days %+d months", v.Field(0).Int(), v.Field(1).Int(), v.Field(2).Int())
	case "range-int32", "range-int64", "range-decimal":
		lower, from := a.boundText(v.Field(0))
		upper, to := a.boundText(v.Field(1))
		return "[("[from:from+1] + lower + "," + upper + "])"[to:to+1]
	}
	return a.arrayText(v.Items())
}

func dateText(v abi.Value) string {
	year, era := v.Field(0).Int(), ""
	if year < 1 {
		year, era = 1-year, " BC"
	}
	return fmt.Sprintf("%04d-%02d-%02d%s", year, v.Field(1).Uint(), v.Field(2).Uint(), era)
}

// clockText returns the time of day in four fields of a tuple.
func (a *arguments) clockText(v abi.Value, first int) string {
	field := func(n int) uint64 { return v.Field(first + n).Uint() }
	if field(3) >= uint64(time.Second) {
		a.err = capability.Errorf(capability.InvalidRequest, "a time has %d nanoseconds, which is a second or more", field(3))
	}
	return fmt.Sprintf("%02d:%02d:%02d.%09d", field(0), field(1), field(2), field(3))
}

func (a *arguments) boundText(bound abi.Value) (text string, kind int) {
	which, pair := bound.Case()
	if which == abi.None {
		return "", exclusive
	}
	kind, _ = pair.Field(1).Case()
	return a.itemText(pair.Field(0)), kind
}

func (a *arguments) arrayText(items abi.Items) string {
	var text strings.Builder
	for i := 0; i < items.Len() && a.fits(text.Len()); i++ {
		if i > 0 {
			text.WriteByte(',')
		}
		if which, item := items.At(i).Case(); which == abi.None {
			text.WriteString("NULL")
		} else {
			text.WriteString(a.itemText(item))
		}
	}
	return "{" + text.String() + "}"
}

var escapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// itemText returns a number or string in an array or range.
func (a *arguments) itemText(v abi.Value) string {
	if v.Type().Kind == abi.String {
		return `"` + escapes.Replace(a.text(v)) + `"`
	}
	return strconv.FormatInt(v.Int(), 10)
}

// setPostgresValue writes a value, and reports whether Spin's type can hold it. It can't hold
// infinite times, empty ranges, or arrays with several dimensions.
func setPostgresValue(c world.Call, to abi.Slot, kind string, v capability.Value) bool {
	text := string(v.Bytes)
	switch kind {
	case "date", "datetime":
		t, err := time.Parse(time.RFC3339, text)
		t = t.UTC()
		setFields(to, t.Year(), int(t.Month()), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond())
		return err == nil
	case "time":
		t, err := time.Parse(time.TimeOnly, text)
		setFields(to, t.Hour(), t.Minute(), t.Second(), t.Nanosecond())
		return err == nil
	case "interval":
		micros, days, months, valid := parseInterval(text)
		setFields(to, micros, days, months)
		return valid
	case "range-int32", "range-int64", "range-decimal":
		lower, upper, valid := strings.Cut(text, ",")
		return valid && lower != "" && upper != "" &&
			setBound(to.Field(0), lower[1:], lower[0] == '[') && setBound(to.Field(1), upper[:len(upper)-1], upper[len(upper)-1] == ']')
	}
	return setArray(c, to, text)
}

// setFields writes the first numbers into the fields of a tuple or record.
func setFields[T int | int64](to abi.Slot, numbers ...T) {
	for i := range to.Type().Fields {
		to.Field(i).SetUint(uint64(numbers[i]))
	}
}

func setBound(to abi.Slot, text string, included bool) bool {
	if text == "" {
		to.SetCase(abi.None)
		return true
	}
	pair, kind := to.SetCase(abi.Some), exclusive
	if included {
		kind = inclusive
	}
	pair.Field(1).SetCase(kind)
	return setItem(pair.Field(0), text)
}

func setItem(to abi.Slot, text string) bool {
	if to.Type().Kind == abi.String {
		to.SetText(text)
		return true
	}
	n, err := strconv.ParseInt(text, 10, 64)
	to.SetUint(uint64(n))
	return err == nil
}

func setArray(c world.Call, to abi.Slot, text string) bool {
	if !strings.HasPrefix(text, "{") || strings.HasPrefix(text, "{{") || !strings.HasSuffix(text, "}") {
		return false
	}
	items, n := arrayItems(c, text[1:len(text)-1]), 0
	for range items {
		n++
	}
	out, i := to.SetLen(n), 0
	for item, null := range items {
		if null {
			out.At(i).SetCase(abi.None)
		} else if !setItem(out.At(i).SetCase(abi.Some), item) {
			return false
		}
		i++
	}
	return true
}

// arrayItems returns each item between the braces of an array, and whether it is NULL.
func arrayItems(c world.Call, text string) iter.Seq2[string, bool] {
	return func(yield func(string, bool) bool) {
		for n, rest := 1, text; rest != ""; n++ {
			if n%itemsPerTurn == 0 {
				c.Yield(c.Context)
			}
			var item string
			quoted := rest[0] == '"'
			if quoted {
				item, rest = unquote(rest[1:])
				rest = strings.TrimPrefix(rest, ",")
			} else {
				item, rest, _ = strings.Cut(rest, ",")
			}
			if !yield(item, !quoted && item == "NULL") {
				return
			}
		}
	}
}

// unquote returns the text up to the closing quote without escapes, and what follows the quote.
func unquote(text string) (item, rest string) {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] == '"':
			return b.String(), text[i+1:]
		case text[i] == '\\' && i+1 < len(text):
			i++
		}
		b.WriteByte(text[i])
	}
	return b.String(), ""
}

// parseInterval reads an interval in the server's default style, such as
// "1 year 2 mons -3 days +04:05:06.5".
func parseInterval(text string) (micros, days, months int64, valid bool) {
	words := strings.Fields(text)
	for ; len(words) >= 2; words = words[2:] {
		n, err := strconv.ParseInt(words[0], 10, 32)
		switch unit := strings.TrimSuffix(words[1], "s"); {
		case err == nil && unit == "year":
			months += 12 * n
		case err == nil && unit == "mon":
			months += n
		case err == nil && unit == "day":
			days += n
		default:
			return 0, 0, 0, false
		}
	}
	if len(words) == 0 {
		return 0, days, months, true
	}
	// The hours may be too many for a time.Duration.
	hours, clock, _ := strings.Cut(strings.TrimLeft(words[0], "+-"), ":")
	h, err := strconv.ParseInt(hours, 10, 64)
	t, errClock := time.Parse("04:05", clock)
	micros = ((h*60+int64(t.Minute()))*60+int64(t.Second()))*1e6 + int64(t.Nanosecond())/1e3
	if words[0][0] == '-' {
		micros = -micros
	}
	return micros, days, months, err == nil && errClock == nil
}
