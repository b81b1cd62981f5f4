package csvfile

import (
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

// IsTextType reports whether a column with a declared type stores numbers as text.
func IsTextType(declared string) bool { return textType.MatchString(declared) }

// IsAnyType reports whether a column with a declared type is for text and numbers alike.
func IsAnyType(declared string) bool { return anyType.MatchString(declared) }
