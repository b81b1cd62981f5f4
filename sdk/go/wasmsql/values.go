package wasmsql

import (
	"database/sql/driver"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// The kinds of values in docs/guest-abi.md.
const (
	kindNull byte = iota
	kindInteger
	kindReal
	kindText
	kindBlob
	kindBoolean
	kindTime
)

// sortableTime is RFC 3339 with a fixed length. SQLite compares times as text.
const sortableTime = "2006-01-02T15:04:05.000000000Z07:00"

// encode appends the arguments of a statement to a list of values. names is nil if none has a name.
func encode(to []byte, args []driver.NamedValue, dialect string) (list, names []byte, err error) {
	named := slices.ContainsFunc(args, func(arg driver.NamedValue) bool { return arg.Name != "" })
	for _, arg := range args {
		if named {
			names = abi.AppendItem(names, arg.Name)
		}
		switch v := arg.Value.(type) {
		case nil:
			to = append(to, kindNull)
		case int64:
			to = binary.LittleEndian.AppendUint64(append(to, kindInteger), uint64(v))
		case float64:
			to = binary.LittleEndian.AppendUint64(append(to, kindReal), math.Float64bits(v))
		case string:
			to = abi.AppendItem(append(to, kindText), v)
		case []byte:
			to = appendBlob(to, v)
		case bool:
			var n uint64
			if v {
				n = 1
			}
			to = binary.LittleEndian.AppendUint64(append(to, kindBoolean), n)
		case time.Time:
			if dialect == sqlite {
				v = v.UTC()
			}
			to = abi.AppendItem(append(to, kindTime), v.Format(sortableTime))
		default:
			return nil, nil, errorf(abi.ErrInvalidRequest, "argument %d has the type %T; implement driver.Valuer for it", arg.Ordinal, v)
		}
	}
	return to, names, nil
}

// appendBlob appends bytes. nil is NULL, as in other drivers.
func appendBlob(to, blob []byte) []byte {
	if blob == nil {
		return append(to, kindNull)
	}
	return append(binary.LittleEndian.AppendUint32(append(to, kindBlob), uint32(len(blob))), blob...)
}

// values is the unread part of a list of values from the node.
type values []byte

// integer takes a value of 8 bytes.
func (l *values) integer() int64 {
	n := binary.LittleEndian.Uint64((*l)[1:])
	*l = (*l)[1+8:]
	return int64(n)
}

// bytes takes a value that has a length.
func (l *values) bytes() []byte {
	end := 1 + 4 + int(binary.LittleEndian.Uint32((*l)[1:]))
	b := (*l)[1+4 : end : end]
	*l = (*l)[end:]
	return b
}

// next takes any value.
func (l *values) next() driver.Value {
	switch (*l)[0] {
	case kindNull:
		*l = (*l)[1:]
		return nil
	case kindInteger:
		return l.integer()
	case kindReal:
		return math.Float64frombits(uint64(l.integer()))
	case kindBoolean:
		return l.integer() != 0
	case kindText:
		return string(l.bytes())
	case kindTime:
		return asTime(string(l.bytes()))
	}
	return l.bytes()
}

// timeLayouts are the formats of times that SQLite's functions and other drivers write. Parsing
// accepts fractions of seconds in all of them.
var timeLayouts = []string{
	time.RFC3339, time.DateTime, "2006-01-02 15:04:05Z07:00", "2006-01-02T15:04:05", time.DateOnly,
	"2006-01-02 15:04", "2006-01-02T15:04",
}

// asTime returns the time that a text describes, in UTC unless it has a zone. Any other text stays
// as it is.
func asTime(text string) driver.Value {
	for _, layout := range timeLayouts {
		if t, err := time.ParseInLocation(layout, text, time.UTC); err == nil {
			return t
		}
	}
	return text
}
