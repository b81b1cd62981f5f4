package abi

import (
	"encoding/binary"
	"math"
	"unsafe"
)

// The cases of options.
const (
	None = iota
	Some
)

// The cases of results.
const (
	OK = iota
	Failed
)

// Value is a value that a component passes to the host. Its methods read the component's memory, so
// host functions must read all their arguments before they write the result. They must read each
// handle exactly once. Methods that don't fit the type return nonsense, so match the interface's
// definition.
type Value struct {
	t  *Type
	at view
	of *end
}

// view is a slice without a capacity. With one, values would not fit into registers, and calls
// would take 40 % longer.
type view struct {
	first  *byte
	length int
}

func viewOf(b []byte) view { return view{unsafe.SliceData(b), len(b)} } //nolint:gosec // bytes undoes it

func (v view) bytes() []byte { return unsafe.Slice(v.first, v.length) } //nolint:gosec // it was a slice

func (v view) from(offset int) view { return viewOf(v.bytes()[offset:]) }

// Uint returns a number of any size, the bits of flags, or a character.
func (v Value) Uint() uint64 { return get(v.at.bytes(), v.t.size) }

// Int returns a signed number of any size.
func (v Value) Int() int64 {
	unused := 64 - 8*v.t.size
	return int64(v.Uint()<<unused) >> unused
}

// Float returns a number with a fraction.
func (v Value) Float() float64 {
	if v.t.Kind == F32 {
		return float64(math.Float32frombits(uint32(v.Uint())))
	}
	return math.Float64frombits(v.Uint())
}

// Bool returns a truth value.
func (v Value) Bool() bool { return v.at.bytes()[0] != 0 }

// Text returns a copy of a string. Its length is limited: the guest must not decide how much memory
// the host allocates.
func (v Value) Text(most int) string {
	s := v.text()
	if len(s.at) > most {
		trap("a string has %d bytes, the limit is %d", len(s.at), most)
	}
	return s.decode(v.of)
}

// TextSize returns how many bytes a string has in the component's memory.
func (v Value) TextSize() int { return len(v.text().at) }

// Bytes returns a view of a list of bytes. It is valid until the guest runs again.
func (v Value) Bytes() []byte { return v.Items().at.bytes() }

// Field returns a field of a record or tuple.
func (v Value) Field(i int) Value {
	f := &v.t.Fields[i]
	return Value{f.Type, v.at.from(int(f.offset)), v.of}
}

// Case returns which case a variant, enum, option or result has, and its value.
func (v Value) Case() (which int, value Value) {
	n := uint32(get(v.at.bytes(), caseSize(len(v.t.Fields))))
	return int(n), Value{v.t.caseAt(n), v.at.from(int(v.t.payload)), v.of}
}

// Items returns the items of a list.
func (v Value) Items() Items {
	t := v.t.Elem
	if v.t.Kind == FixedList {
		return Items{t, viewOf(v.at.bytes()[:v.t.size]), v.of}
	}
	b := v.at.bytes()
	at, n := binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:])
	return Items{t, viewOf(v.of.list(t, at, n)), v.of}
}

func (e *end) list(t *Type, at, n uint32) []byte {
	size := uint64(n) * uint64(t.size)
	if size > maxSize {
		trap("list content out-of-bounds: a list of %d bytes is too long", size)
	}
	checkAligned(at, t.align)
	return e.view(at, size, "list content out-of-bounds: list pointer/length")
}

// Items are the items of a list.
type Items struct {
	t  *Type
	at view
	of *end
}

// Len returns the number of items.
func (i Items) Len() int { return i.at.length / int(i.t.size) }

// At returns an item.
func (i Items) At(n int) Value { return Value{i.t, i.at.from(n * int(i.t.size)), i.of} }

// Peek returns the host's object that an item refers to, in a list of borrowed handles. It is
// faster than [Value.Object], but the guest could drop the handle if its other tasks ran.
func (i Items) Peek(n int) any {
	return i.of.part.lookup(binary.LittleEndian.Uint32(i.at.bytes()[4*n:]), i.t.Resource).content.object
}

// Object returns the host's object that a handle refers to. An owned handle is removed from the
// component. A borrowed one can't be dropped until the call ends.
func (v Value) Object() any { return v.take().object }

func (v Value) take() content {
	i := uint32(v.Uint())
	if v.t.Kind == Own {
		return v.of.guest.takeOwned(v.of.part, i, v.t.Resource)
	}
	return v.of.call.borrow(v.of.part, i, v.t.Resource)
}

// Slot is a place for a value that the host passes to a component. Each part must be written, as it
// may contain anything before.
type Slot struct {
	t  *Type
	at view
	of *end
}

// SetUint writes a number of any size, flags or a character.
func (s Slot) SetUint(n uint64) { put(s.at.bytes(), s.t.size, n) }

// SetFloat writes a number with a fraction.
func (s Slot) SetFloat(f float64) {
	if s.t.Kind == F32 {
		s.SetUint(uint64(math.Float32bits(float32(f))))
		return
	}
	s.SetUint(math.Float64bits(f))
}

// SetBool writes a truth value.
func (s Slot) SetBool(b bool) {
	n := uint64(0)
	if b {
		n = 1
	}
	s.SetUint(n)
}

// SetText writes a string.
func (s Slot) SetText(text string) {
	s.setList(encode(s.of, text))
}

// SetBytes writes a list of bytes.
func (s Slot) SetBytes(b []byte) { copy(s.Room(len(b)), b) }

// Room allocates a list of bytes and returns it, so that the caller can fill it.
func (s Slot) Room(n int) []byte { return s.SetLen(n).at.bytes() }

// SetLen allocates a list and returns the places of its items.
func (s Slot) SetLen(n int) Slots {
	t := s.t.Elem
	if s.t.Kind == FixedList {
		return Slots{t, viewOf(s.at.bytes()[:s.t.size]), s.of}
	}
	at, b := s.of.allocate(uint64(n)*uint64(t.size), t.align)
	s.setList(at, uint32(n))
	return Slots{t, viewOf(b), s.of}
}

// setList writes the address and length of a list or string.
func (s Slot) setList(at, length uint32) {
	b := s.at.bytes()
	binary.LittleEndian.PutUint32(b, at)
	binary.LittleEndian.PutUint32(b[4:], length)
}

// Slots are places for the items of a list.
type Slots struct {
	t  *Type
	at view
	of *end
}

// Len returns the number of places.
func (s Slots) Len() int { return s.at.length / int(s.t.size) }

// At returns the place of an item.
func (s Slots) At(n int) Slot { return Slot{s.t, s.at.from(n * int(s.t.size)), s.of} }

// Bytes returns the places of bytes.
func (s Slots) Bytes() []byte { return s.at.bytes() }

// Field returns the place of a field of a record or tuple.
func (s Slot) Field(i int) Slot {
	f := &s.t.Fields[i]
	return Slot{f.Type, s.at.from(int(f.offset)), s.of}
}

// SetCase chooses a case of a variant, enum, option or result, and returns the place of its value.
func (s Slot) SetCase(which int) Slot {
	put(s.at.bytes(), caseSize(len(s.t.Fields)), uint64(which))
	return Slot{s.t.caseAt(uint32(which)), s.at.from(int(s.t.payload)), s.of}
}

// SetObject gives the component a resource of the host.
func (s Slot) SetObject(object any) { s.give(content{object: object}) }

func (s Slot) give(c content) {
	g, r := s.of.guest, s.t.Resource
	if s.t.Kind == Own {
		s.SetUint(uint64(g.open(s.of.part, handle{resource: r, content: c, own: true})))
		return
	}
	s.SetUint(uint64(s.of.call.lend(s.of.part, r, c)))
}

// Type returns the type of the value.
func (v Value) Type() *Type { return v.t }

// Type returns the type of the value to write.
func (s Slot) Type() *Type { return s.t }
