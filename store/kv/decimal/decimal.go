package decimal

import (
	"errors"
	"math"
	"strconv"
)

// Errors of [Add].
var (
	ErrNotNumber = errors.New("the value is not a 64-bit integer")
	ErrOverflow  = errors.New("the sum exceeds 64 bits")
)

// Parse parses a number.
func Parse(text []byte) (int64, error) {
	n, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil || string(strconv.AppendInt(nil, n, 10)) != string(text) {
		return 0, ErrNotNumber
	}
	return n, nil
}

// Add returns the sum of a number in text and by.
func Add(text []byte, by int64) (int64, error) {
	n, err := Parse(text)
	switch {
	case err != nil:
		return 0, err
	case by > 0 && n > math.MaxInt64-by, by < 0 && n < math.MinInt64-by:
		return 0, ErrOverflow
	}
	return n + by, nil
}
