package wasmsql

import (
	"database/sql/driver"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// The kinds of values in docs/reference/guest-abi.md.
const (
	kindNull byte = iota
	kindInteger
	kindReal
	kindText
	kindBlob
	kindBoolean
	kindTime
)

// encode appends the arguments of a statement to a list of values. names is nil if none has a name.
// format is that of an SQLite database, or nil for other databases.
func encode(to []byte, args []driver.NamedValue, format *timeFormat) (list, names []byte, err error) {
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
			if format == nil {
				to = abi.AppendItem(append(to, kindTime), v.Format(rfc3339Times.layout))
			} else {
				to = abi.AppendItem(append(to, kindText), v.UTC().Format(format.layout))
			}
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
