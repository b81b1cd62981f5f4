package component

import (
	"fmt"
	"unicode/utf8"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// InvalidError explains why a component is invalid, or not supported.
type InvalidError struct{ Reason string }

func (e *InvalidError) Error() string { return e.Reason }

// fail ends the linking of an invalid component. Link returns the error.
func fail(format string, args ...any) { panic(&InvalidError{fmt.Sprintf(format, args...)}) }

// reader reads the parts of a component. An error ends the linking.
type reader struct{ wasmbin.Reader }

func readerAt(b []byte, at int) *reader {
	return &reader{wasmbin.Reader{Bytes: b, At: at, Abort: func(err error) { fail("%s", err) }}}
}

func (r *reader) sized() *reader { return &reader{r.Sized()} }

func (r *reader) count() int { return int(r.Count()) }

func (r *reader) name() string {
	b := r.Take(r.U32())
	if !utf8.Valid(b) {
		fail("malformed UTF-8 encoding")
	}
	return string(b)
}

// flag reads a byte that must be 0 or 1.
func (r *reader) flag(what string) bool {
	b := r.Byte()
	if b > 1 {
		fail("invalid leading byte (%#x) for %s", b, what)
	}
	return b == 1
}

// end fails if bytes are left over.
func (r *reader) end() {
	if r.More() {
		fail("section size mismatch: %d bytes are left over", len(r.Bytes)-r.At)
	}
}
