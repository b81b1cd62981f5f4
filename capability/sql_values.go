package capability

import (
	"encoding/binary"
	"errors"
	"iter"
	"math"
)

// Values is a list of SQL values. Guests, nodes and the log of the databases all use this encoding
// (docs/reference/guest-abi.md), so rows aren't converted on their way.
//
// A value is one byte for its kind and then its content: nothing for null, 8 bytes for numbers and
// booleans, and otherwise a length of 4 bytes and that many bytes. Numbers are little-endian.
type Values []byte

// Kind is the type of a value.
type Kind byte

// The kinds of values. SQLite stores booleans as integers and times as text, and returns them so.
const (
	Null    Kind = 0
	Integer Kind = 1
	Real    Kind = 2
	Text    Kind = 3
	Blob    Kind = 4
	Boolean Kind = 5 // the number 0 or 1
	Time    Kind = 6 // text in the format of RFC 3339
)

// Value is one decoded value.
type Value struct {
	Kind  Kind
	Int   int64   // of Integer and Boolean
	Float float64 // of Real
	Bytes []byte  // of Text, Blob and Time; part of the list
}

// Append returns the list with one more value.
func (l Values) Append(v Value) Values {
	l = append(l, byte(v.Kind))
	switch v.Kind {
	case Null:
		return l
	case Integer, Boolean:
		return binary.LittleEndian.AppendUint64(l, uint64(v.Int))
	case Real:
		return binary.LittleEndian.AppendUint64(l, math.Float64bits(v.Float))
	}
	return append(binary.LittleEndian.AppendUint32(l, uint32(len(v.Bytes))), v.Bytes...)
}

// Next returns the first value and the others. ok is false if the list is empty or damaged.
func (l Values) Next() (v Value, rest Values, ok bool) {
	if len(l) == 0 {
		return v, nil, false
	}
	v.Kind, l = Kind(l[0]), l[1:]
	switch v.Kind {
	case Null:
		return v, l, true
	case Integer, Boolean, Real:
		if len(l) < 8 {
			return v, nil, false
		}
		if bits := binary.LittleEndian.Uint64(l); v.Kind == Real {
			v.Float = math.Float64frombits(bits)
		} else {
			v.Int = int64(bits)
		}
		return v, l[8:], true
	case Text, Blob, Time:
		if len(l) < 4 || uint64(binary.LittleEndian.Uint32(l)) > uint64(len(l)-4) {
			return v, nil, false
		}
		end := 4 + int(binary.LittleEndian.Uint32(l))
		v.Bytes = l[4:end:end]
		return v, l[end:], true
	}
	return v, nil, false
}

// All returns the values, up to a damaged one.
func (l Values) All() iter.Seq[Value] {
	return func(yield func(Value) bool) {
		for v, rest, ok := l.Next(); ok && yield(v); {
			v, rest, ok = rest.Next()
		}
	}
}

// Count returns the number of values, or an error if the list is damaged.
func (l Values) Count() (n int, err error) {
	for ; len(l) > 0; n++ {
		var ok bool
		if _, l, ok = l.Next(); !ok {
			return n, errors.New("a value is cut off or of an unknown kind")
		}
	}
	return n, nil
}
