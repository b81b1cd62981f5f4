package meter

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// valueTypeBytes are the value types of WebAssembly 2.0: numbers, vectors and references.
var valueTypeBytes = []byte{typeI32, typeI64, 0x7d, 0x7c, 0x7b, typeFuncref, typeExternref}

// TooManyElementsError is returned if a module's tables or passive element segments have too many
// elements.
type TooManyElementsError struct{ Elements, Most uint64 }

func (e *TooManyElementsError) Error() string {
	return fmt.Sprintf("its tables start with %d elements, more than the limit of %d", e.Elements, e.Most)
}

// Bound returns a module that is safe to compile. It returns an error if the module is malformed.
//
// Compilers trust the counts in a module and allocate memory for them, though a few bytes can
// announce four billion items. So Bound checks that all announced items exist, and limits their
// number. It also rejects functions that would take far more time or memory to compile than their
// size suggests.
//
// The module's tables get a maximum size, so that they never have more than the given number of
// elements in total. Beyond that, table.grow returns -1. Tables that can grow share the remaining
// elements equally. Elements take eight bytes of the host's memory each, which the limit for linear
// memory doesn't cover.
//
// Bound drops name sections that are unreadable, and the name of the module itself.
func Bound(wasm []byte, elements uint32) ([]byte, error) {
	if !bytes.HasPrefix(wasm, header) {
		return nil, errHeader
	}
	out := append(make([]byte, 0, len(wasm)+len(wasm)>>10), header...)
	last := 0
	named := false
	for r := readerAt(wasm, len(header)); r.More(); {
		id := r.Byte()
		body := r.sized()
		err := r.Err
		if err == nil && id == secTag {
			return nil, ErrExceptions
		}
		if at, known := order[id]; err == nil && id != secCustom {
			if !known || at <= last {
				err = errOrder
			}
			last = at
		}
		content := body.Bytes
		if err == nil {
			err = checkCount(id, content)
		}
		switch {
		case err != nil:
		case id == secCustom:
			name := body.text()
			if err = body.Err; err == nil && name == "name" {
				if named || !readable(content) {
					continue
				}
				named, content = true, withoutModule(content)
			}
		case id == secTable:
			content, err = boundTables(body, elements)
		default:
			err = walk(id, body, elements)
		}
		if large, ok := errors.AsType[*TooLargeError](err); ok {
			large.Name = nameOf(wasm, large.Function)
		}
		if err != nil {
			return nil, fmt.Errorf("section %d: %w", id, err)
		}
		out = wasmbin.AppendSection(out, id, content)
	}
	return out, nil
}

// walk checks a section to its end.
func walk(id byte, r *reader, elements uint32) error {
	switch id {
	case secStart, secCount:
		r.U32()
		return r.whole()
	case secElement:
		return boundSegments(r, elements)
	}
	var e effort
	for range r.Count() {
		switch id {
		case secType:
			if form := r.Byte(); form != typeFunc {
				r.Fail(fmt.Errorf("type form %#x is not part of WebAssembly 2.0", form))
			}
			r.limitedTypes(maxParams, "parameters of a function or block")
			r.limitedTypes(maxResults, "results of a function or block")
		case secImport:
			r.skipName()
			r.skipName()
			r.imported()
		case secFunction:
			r.U32()
		case secMemory:
			r.limits()
		case secGlobal:
			r.types(1)
			r.Byte()
			r.expression()
		case secExport:
			r.skipName()
			r.Byte()
			r.U32()
		case secCode:
			r.code(&e)
		case secData:
			r.data()
		}
		if r.Err != nil {
			break
		}
	}
	return r.whole()
}

// types skips value types and checks that they are known.
func (r *reader) types(n uint32) {
	for _, t := range r.Take(n) {
		if !bytes.Contains(valueTypeBytes, []byte{t}) {
			r.Fail(fmt.Errorf("type %#x is not part of WebAssembly 2.0", t))
		}
	}
}

// imported skips the description of an import, which follows its name.
func (r *reader) imported() {
	switch kind := r.Byte(); kind {
	case 0:
		r.U32()
	case 1:
		r.types(1)
		r.limits()
	case 2:
		r.limits()
	case 3:
		r.types(1)
		r.Byte()
	case 4:
		r.Fail(ErrExceptions)
	default:
		r.Fail(fmt.Errorf("import kind %d is not part of WebAssembly 2.0", kind))
	}
}

// code skips a function, and checks its locals and the effort of compiling it.
func (r *reader) code(e *effort) {
	body := r.sized()
	var locals uint64
	for range body.Count() {
		locals += uint64(body.U32())
		body.types(1)
	}
	switch {
	case body.Err != nil:
		r.Fail(body.Err)
	case locals > maxLocals:
		r.Fail(within(locals, maxLocals, "locals in a function"))
	default:
		e.locals += locals
		err := within(e.locals, maxAllLocals, "locals in all functions")
		if err == nil {
			err = e.add(body)
		}
		if err != nil {
			r.Fail(err)
		}
	}
}

// data skips a data segment.
func (r *reader) data() {
	flags := r.U32()
	if flags > 2 {
		r.Fail(fmt.Errorf("a data segment with flags %d is not part of WebAssembly 2.0", flags))
	}
	if flags == 2 {
		r.U32()
	}
	if flags != 1 {
		r.expression()
	}
	r.skipName()
}

func boundTables(r *reader, most uint32) ([]byte, error) {
	type table struct {
		what        byte
		least, most uint32
	}
	var (
		tables         []table
		least, growing uint64
	)
	for range r.Count() {
		t := table{what: r.Byte()}
		if t.what != typeFuncref && t.what != typeExternref {
			r.Fail(fmt.Errorf("table type %#x is not part of WebAssembly 2.0", t.what))
		}
		t.least, t.most = r.limits()
		least += uint64(t.least)
		if t.most > t.least {
			growing++
		}
		tables = append(tables, t)
	}
	if err := r.whole(); err != nil {
		return nil, err
	}
	if least > uint64(most) {
		return nil, &TooManyElementsError{least, uint64(most)}
	}
	share := (uint64(most) - least) / max(growing, 1)
	out := wasmbin.AppendU32(nil, uint32(len(tables)))
	for _, t := range tables {
		out = wasmbin.AppendU32(append(out, t.what, 1), t.least)
		// A table that starts above its own maximum stays that way, and the compiler rejects it.
		out = wasmbin.AppendU32(out, uint32(min(uint64(t.most), uint64(t.least)+share)))
	}
	return out, nil
}

// boundSegments limits the elements of passive segments. Each instance holds a copy of them that is
// as large as a table.
func boundSegments(r *reader, most uint32) error {
	var elements uint64
	for range r.Count() {
		s := r.segment()
		if !s.passive {
			r.expression()
		}
		if s.passive || s.explicit {
			if kind := r.Byte(); kind != 0 && kind != typeFuncref && kind != typeExternref {
				r.Fail(fmt.Errorf("element segment kind %#x is not part of WebAssembly 2.0", kind))
			}
		}
		count := r.Count()
		if r.Err != nil {
			break
		}
		if s.passive {
			elements += uint64(count)
		}
		for range count {
			if s.expressions {
				r.expression()
			} else {
				r.U32()
			}
		}
	}
	if elements > uint64(most) {
		return &TooManyElementsError{elements, uint64(most)}
	}
	return r.whole()
}

// expression skips a constant expression.
func (r *reader) expression() {
	for r.Err == nil {
		var i instruction
		if err := r.next(&i); err != nil {
			r.Fail(err)
		}
		if i.op == opEnd {
			return
		}
	}
}
