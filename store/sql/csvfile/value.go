package csvfile

import (
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Text returns a value as people read it, without quotes. NULL is empty.
func Text(v capability.Value) string {
	switch v.Kind {
	case capability.Integer:
		return strconv.FormatInt(v.Int, 10)
	case capability.Boolean:
		return strconv.FormatBool(v.Int != 0)
	case capability.Real:
		return Real(v.Float)
	case capability.Blob:
		return fmt.Sprintf("x'%x'", v.Bytes)
	}
	return string(v.Bytes)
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

// Number reads a number as SQL writes it, and returns NULL for any other text. exact reports
// whether the conversion loses nothing. It is false for 007 and +4930123.
func Number(text string) (v capability.Value, exact bool) {
	n, ok := parseNumber(text, Point)
	f, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if !ok || err != nil {
		return v, false
	}
	if whole, err := strconv.ParseInt(n.literal, 10, 64); err == nil {
		return capability.Value{Kind: capability.Integer, Int: whole}, !n.code
	}
	return capability.Value{Kind: capability.Real, Float: f}, !n.code
}

// Entered returns the value of a form's field for a column with a declared type. It reads the text
// as the only field of a file, but returns an error where a number would lose digits, as 007 does.
func Entered(column, declared, text string) (capability.Value, error) {
	unchanged := capability.Value{Kind: capability.Text, Bytes: []byte(text)}
	if IsTextType(declared) {
		return unchanged, nil
	}
	field, c := Field{Text: text, Line: 1}, &Column{Name: column, entered: true}
	c.see(field, Unknown)
	all, err := (&File{Columns: []*Column{c}, separator: ','}).Convert([]string{declared})
	if err != nil {
		return capability.Value{}, err
	}
	literal, err := all[0].Literal(field)
	if err != nil || literal == Null {
		return capability.Value{}, err
	}
	if isBlob(literal) {
		content, err := hex.DecodeString(literal[2 : len(literal)-1])
		return capability.Value{Kind: capability.Blob, Bytes: content}, err
	}
	if literal == Quote(text) { // SQLite still converts a text that looks like a number
		literal = text
	}
	number, _ := Number(literal)
	switch {
	case number.Kind == capability.Null && all[0].kind == asNumber:
		return number, c.errorf(field, "%s is too large for a number", shown(field))
	case number.Kind == capability.Null:
		return unchanged, nil
	case c.code.Line != 0:
		return number, fmt.Errorf("%s has the type %s, so SQLite would store %.200q as %s; "+
			"enter that number, or give the column the type TEXT", column, declared, text, Text(number))
	}
	return number, nil
}

// IsTextType reports whether a column with a declared type stores numbers as text.
func IsTextType(declared string) bool { return textType.MatchString(declared) }

// IsAnyType reports whether a column with a declared type is for text and numbers alike.
func IsAnyType(declared string) bool { return anyType.MatchString(declared) }
