package wasmbin

import (
	"encoding/binary"
	"errors"
)

// A module or component begins with Magic, and then has four bytes for its version.
const (
	Magic      = "\x00asm"
	HeaderSize = 8
)

var (
	// ErrShort means that bytes are missing.
	ErrShort = errors.New("unexpected end")
	// ErrLong means that a number has more bits than its type allows.
	ErrLong = errors.New("invalid number: integer representation too long, or integer too large")
)

// Reader reads untrusted bytes. After an error it is at the end, and returns zeros.
type Reader struct {
	Bytes []byte
	At    int
	Err   error // the first one
	// Abort is called with each error, unless it is nil. It may panic.
	Abort func(error)
}

// Fail records an error.
func (r *Reader) Fail(err error) {
	if r.Err == nil {
		r.Err = err
	}
	if r.At = len(r.Bytes); r.Abort != nil {
		r.Abort(err)
	}
}

// More reports whether bytes are left.
func (r *Reader) More() bool { return r.At < len(r.Bytes) }

// Rest returns the bytes that are left, without reading them.
func (r *Reader) Rest() []byte { return r.Bytes[min(r.At, len(r.Bytes)):] }

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if !r.More() {
		r.Fail(ErrShort)
		return 0
	}
	r.At++
	return r.Bytes[r.At-1]
}

// Take reads n bytes.
func (r *Reader) Take(n uint32) []byte {
	rest := r.Rest()
	if uint64(n) > uint64(len(rest)) {
		r.Fail(ErrShort)
		return nil
	}
	r.At += int(n)
	return rest[:n:n]
}

// U32 reads an unsigned LEB128 number of 32 bits.
func (r *Reader) U32() uint32 { return uint32(r.Unsigned(32)) }

// Unsigned reads an unsigned LEB128 number of so many bits.
func (r *Reader) Unsigned(bits int) (n uint64) {
	for shift := 0; ; shift += 7 {
		b := r.Byte()
		if left := bits - shift; left < 7 && b>>left != 0 {
			r.Fail(ErrLong)
			return 0
		}
		if n |= uint64(b&0x7f) << shift; b < 0x80 {
			return n
		}
	}
}

// Signed reads a signed LEB128 number of so many bits. It checks only the number of its bytes.
func (r *Reader) Signed(bits int) (n int64) {
	for shift := 0; shift < bits; shift += 7 {
		b := r.Byte()
		if n |= int64(b&0x7f) << shift; b < 0x80 {
			if b&0x40 != 0 {
				n |= -1 << (shift + 7)
			}
			return n
		}
	}
	r.Fail(ErrLong)
	return 0
}

// Count reads the number of items that follow. An item takes at least one byte.
func (r *Reader) Count() uint32 {
	n := r.U32()
	if uint64(n) > uint64(len(r.Rest())) {
		r.Fail(ErrShort)
		return 0
	}
	return n
}

// Sized reads a length, and returns a reader for that many bytes. A section is a byte with its id,
// and then that.
func (r *Reader) Sized() Reader {
	b := r.Take(r.U32())
	return Reader{Bytes: b, Err: r.Err, Abort: r.Abort}
}

// AppendU32 appends an unsigned LEB128 number.
func AppendU32(to []byte, n uint32) []byte { return binary.AppendUvarint(to, uint64(n)) }

// AppendS64 appends a signed LEB128 number.
func AppendS64(to []byte, n int64) []byte {
	for {
		b := byte(n & 0x7f)
		n >>= 7
		if n == 0 && b&0x40 == 0 || n == -1 && b&0x40 != 0 {
			return append(to, b)
		}
		to = append(to, b|0x80)
	}
}

// AppendSized appends the length of b, then b.
func AppendSized(to, b []byte) []byte {
	return append(AppendU32(to, uint32(len(b))), b...)
}

// AppendSection appends a section with an id.
func AppendSection(to []byte, id byte, body []byte) []byte { return AppendSized(append(to, id), body) }
