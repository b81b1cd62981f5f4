package quickjs

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// ErrThrown means that the script has thrown while its value was read.
var ErrThrown = errors.New("the script has thrown")

// Reader converts values to those of [native.Call].
type Reader struct {
	Engine *Engine
	// Budget is how many more bytes the values may take. An array can contain one long string or
	// buffer many times.
	Budget int

	kept []Value // so that views of their bytes stay valid
}

const (
	elementBytes = 32 // of each element of an array, in Go
	deepest      = 4  // arrays in arrays
	typeUint8    = 2  // JS_TYPED_ARRAY_UINT8
)

// Read converts a value.
func (r *Reader) Read(v Value) (any, error) { return r.read(v, 0) }

// Close ends the views of bytes.
func (r *Reader) Close() { r.Engine.Free(r.kept...) }

func (r *Reader) read(v Value, depth int) (any, error) {
	e := r.Engine
	switch v.tag() {
	case tagUndefined:
		return nil, nil //nolint:nilnil // nil is undefined
	case tagNull:
		return native.Null{}, nil
	case tagBool:
		return v.pointer() != 0, nil
	case tagInt:
		return float64(int32(v)), nil
	case tagFloat:
		return math.Float64frombits(uint64(v) + floatOffset), nil
	case tagException:
		return nil, ErrThrown
	case tagString:
		return r.text(v.pointer())
	case tagRope:
		flat := e.do(jsToString, uint64(v))
		if r.kept = append(r.kept, flat); flat.tag() != tagString {
			return nil, ErrThrown
		}
		return r.text(flat.pointer())
	case tagObject:
		if int32(e.call(jsGetTypedArrayType, uint64(v))) == typeUint8 {
			b := e.bytesOf(v)
			if depth == 0 { // there are few of these, so they don't count
				return b, nil
			}
			return b, r.spend(uint64(len(b)))
		}
		if uint8(e.call(jsIsArray, uint64(v))) != 0 && depth < deepest {
			return r.list(v, depth)
		}
	}
	return nil, native.TypeError("the node takes only strings, numbers, booleans, Uint8Arrays and arrays of them")
}

func (r *Reader) spend(bytes uint64) error {
	if bytes > uint64(r.Budget) {
		return native.RangeError("the value is larger than the guest's memory limit: raise --memory")
	}
	r.Budget -= int(bytes)
	return nil
}

func (r *Reader) list(array Value, depth int) ([]any, error) {
	e := r.Engine
	if int32(e.do(jsGetLength, uint64(array), uint64(e.scratch()))) < 0 {
		return nil, ErrThrown
	}
	length := e.numberAt(e.scratch())
	if err := r.spend(uint64(length) * elementBytes); err != nil {
		return nil, err
	}
	list := make([]any, length)
	for n := range list {
		element := e.do(jsGetPropertyUint32, uint64(array), uint64(n))
		r.kept = append(r.kept, element)
		var err error
		if list[n], err = r.read(element, depth+1); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// bytesOf returns a view of a Uint8Array. One whose buffer is detached has no bytes.
func (e *Engine) bytesOf(array Value) []byte {
	at := uint32(e.do(jsGetUint8Array, uint64(e.scratch()), uint64(array)))
	if at == 0 {
		e.Free(e.Catch())
		return []byte{}
	}
	size := e.numberAt(e.scratch())
	return e.view(at, size)[:size:size]
}

// A JSString has its length and whether it is UTF-16 or Latin-1, and then its kind. Its characters
// follow it, unless it is a slice of another string.
const (
	wideBit, kindShift        = 1 << 31, 28
	kindNormal, kindSlice     = 0, 1
	charactersBetweenYielding = 64 << 10
)

// text returns a string as UTF-8. The C API would copy it in the guest first, and keep lone
// surrogates.
func (r *Reader) text(at uint32) (string, error) {
	e, lengthAt, charactersAt := r.Engine, Used.lengthAt, Used.charactersAt
	length, characters := e.numberAt(at+lengthAt), at+charactersAt
	switch e.numberAt(at+lengthAt+4) >> kindShift & 3 {
	case kindNormal:
	case kindSlice:
		characters = e.numberAt(characters) + charactersAt + e.numberAt(characters+4)
	default:
		characters = e.numberAt(characters)
	}
	wide := length&wideBit != 0
	if length &^= wideBit; wide {
		length *= 2
	}
	if err := r.spend(uint64(length)); err != nil {
		return "", err
	}
	if wide {
		return r.fromUTF16(e.view(characters, length)), nil
	}
	return r.fromLatin1(e.view(characters, length)), nil
}

func (r *Reader) fromLatin1(b []byte) string {
	var text strings.Builder
	text.Grow(len(b))
	for piece := range slices.Chunk(b, charactersBetweenYielding) {
		if text.Len() > 0 {
			r.Engine.host.Yield()
		}
		for n := leadingASCII(piece); ; n = leadingASCII(piece) {
			text.Write(piece[:n])
			if n == len(piece) {
				break
			}
			text.WriteRune(rune(piece[n]))
			piece = piece[n+1:]
		}
	}
	return text.String()
}

// leadingASCII returns how many bytes at the start are ASCII.
func leadingASCII(b []byte) (n int) {
	for len(b)-n >= 8 && le.Uint64(b[n:])&0x8080808080808080 == 0 {
		n += 8
	}
	for n < len(b) && b[n] < utf8.RuneSelf {
		n++
	}
	return n
}

func (r *Reader) fromUTF16(b []byte) string {
	var text strings.Builder
	text.Grow(len(b) / 2)
	for n := 1; len(b) > 0; n++ {
		c := rune(le.Uint16(b))
		if b = b[2:]; utf16.IsSurrogate(c) && len(b) > 0 {
			if c = utf16.DecodeRune(c, rune(le.Uint16(b))); c != utf8.RuneError {
				b = b[2:]
			}
		}
		text.WriteRune(c) // a surrogate becomes U+FFFD
		if n%charactersBetweenYielding == 0 {
			r.Engine.host.Yield()
		}
	}
	return text.String()
}

// From converts a result of a [native.Function], except for a Later. It throws if the guest has no
// memory for it.
func (e *Engine) From(result any) Value {
	switch r := result.(type) {
	case nil:
		return Undefined
	case native.Null:
		return null
	case bool:
		if r {
			return tagBool<<32 | 1
		}
		return tagBool << 32
	case int:
		return Number(float64(r))
	case int64:
		return Number(float64(r))
	case float64:
		return Number(r)
	case string:
		return withText(e, r, func(at uint64) Value { return e.do(jsNewStringLen, at, uint64(len(r))) })
	case native.JSON:
		return withText(e, []byte(r), func(at uint64) Value { return e.do(jsParseJSON, at, uint64(len(r)), at+uint64(len(r))) })
	case []byte:
		array := e.do(jsNewUint8ArrayCopy, 0, uint64(min(len(r), math.MaxUint32))) // of zeros
		if !array.Threw() {
			copy(e.bytesOf(array), r)
		}
		return array
	case []string:
		return arrayOf(e, r)
	case []any:
		return arrayOf(e, r)
	}
	panic(fmt.Sprintf("a function of the host has returned a %T", result))
}

func arrayOf[T any](e *Engine, list []T) Value {
	values := make([]Value, len(list))
	for n, element := range list {
		if values[n] = e.From(element); values[n].Threw() {
			e.Free(values...)
			return exception
		}
	}
	return e.withValues(values, func(at uint64) Value { return e.do(jsNewArrayFrom, uint64(len(values)), at) })
}
