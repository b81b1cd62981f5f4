package component

import (
	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// async evaluates the definition of a builtin for asynchronous functions.
func (l *linker) async(s *scope, r *reader, form byte) *abi.Builtin {
	messageOptions := func(allocates bool) *abi.Options {
		o, _ := l.options(s, r)
		l.needs(o, true, nil, allocates)
		return o
	}
	memory := func() *abi.Options {
		return &abi.Options{Part: s.part, Memory: l.memory(s, r.U32())}
	}
	switch form {
	case 0x05:
		return abi.TaskCancel(s.part)
	case 0x06:
		return abi.CancelSubtask(s.part, r.flag("an option of `subtask.cancel`"))
	case 0x09:
		return l.taskReturn(s, r)
	case 0x0a, 0x0b:
		return contextSlot(r, form == 0x0a)
	case 0x0c:
		notCancellable(r)
		return abi.Yield(s.part)
	case 0x0d:
		return abi.DropSubtask(s.part)
	case 0x0e, 0x0f, 0x10, 0x11, 0x12, 0x13, 0x14:
		return l.channel(s, r, abi.Stream, form-0x0e)
	case 0x15, 0x16, 0x17, 0x18, 0x19, 0x1a, 0x1b:
		return l.channel(s, r, abi.Future, form-0x15)
	case 0x1c:
		messageOptions(false)
		return abi.NewErrorContext(s.part)
	case 0x1d:
		return abi.ErrorMessage(messageOptions(true))
	case 0x1e:
		return abi.DropErrorContext(s.part)
	case 0x1f:
		return abi.NewSet(s.part)
	case 0x20, 0x21:
		notCancellable(r)
		return abi.Await(memory(), form == 0x20)
	case 0x22:
		return abi.DropSet(s.part)
	case 0x23:
		return abi.Join(s.part)
	case 0x24:
		return abi.Backpressure(s.part, 1)
	case 0x25:
		return abi.Backpressure(s.part, -1)
	}
	return l.threads(s, r, form)
}

// notCancellable reads a flag that was removed from the component model, but not from the binary
// format.
func notCancellable(r *reader) {
	if r.Byte() != 0 {
		fail("the `cancellable` option is not part of the component model any more")
	}
}

func contextSlot(r *reader, get bool) *abi.Builtin {
	value := r.Byte()
	if value != api.ValueTypeI32 && value != api.ValueTypeI64 {
		fail("context slots hold `i32` or `i64`")
	}
	slot := r.U32()
	if slot > 1 {
		fail("immediate must be zero or one: %d", slot)
	}
	if get {
		return abi.ContextGet(slot, value)
	}
	return abi.ContextSet(slot, value)
}

// channel evaluates the definition of a builtin for streams or futures. Their order is: new, read,
// write, cancel-read, cancel-write, drop-readable, drop-writable.
func (l *linker) channel(s *scope, r *reader, k abi.Kind, n byte) *abi.Builtin {
	t := at[*abi.Type](s, types, r.U32())
	if t.Kind != k {
		fail("type index is not a stream or future type, as the function requires")
	}
	switch n {
	case 0:
		return abi.NewChannel(s.part, t)
	case 1, 2:
		o, _ := l.options(s, r)
		l.needs(o, t.Elem != nil, nil, n == 1 && t.Elem.Has(abi.HasPointer))
		return abi.Copy(o, t, n == 2)
	case 3, 4:
		return abi.CancelCopy(s.part, t, n == 4, r.flag("an option of a canonical function"))
	default:
		return abi.DropEnd(s.part, t, n == 6)
	}
}

// threads evaluates the definition of a builtin for threads. They are not supported yet.
func (l *linker) threads(s *scope, r *reader, form byte) *abi.Builtin {
	b, ok := threadBuiltins[form]
	if !ok {
		fail("invalid leading byte (%#x) for a canonical function", form)
	}
	switch form {
	case 0x27:
		if t := at[coreType](s, coreTypes, r.U32()); t.params != "\x7f" || t.results != "" {
			fail("start function must take a single `i32` argument and return nothing")
		}
		at[*coreItem](s, sort(coreTable), r.U32())
	case 0x26, 0x28:
	default:
		notCancellable(r)
	}
	return &b
}

var threadBuiltins = func() map[byte]abi.Builtin {
	one := []api.ValueType{api.ValueTypeI32}
	two := []api.ValueType{api.ValueTypeI32, api.ValueTypeI32}
	return map[byte]abi.Builtin{
		0x26: {Results: one}, 0x27: {Params: two, Results: one}, 0x28: {Params: one}, 0x29: {Results: one},
		0x2a: {Params: one, Results: one}, 0x2b: {Params: one, Results: one}, 0x2c: {Params: one, Results: one},
		0x2d: {Params: one, Results: one},
	}
}()

// taskReturn evaluates the builtin with which an asynchronous function returns its result.
func (l *linker) taskReturn(s *scope, r *reader) *abi.Builtin {
	var result []abi.Field
	if !r.flag("a function's result") {
		result = []abi.Field{{Type: l.valType(s, r)}}
	} else if r.Byte() != 0 {
		fail("a function can't have named results")
	}
	t := must(abi.NewFunc(result, nil, true))
	o, _ := l.options(s, r)
	l.needs(o, t.NeedsMemory(), nil, false)
	return abi.TaskReturn(o, t)
}
