package wasm

import (
	"reflect"
	"slices"
	"strconv"

	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"
	wazerotable "github.com/tetratelabs/wazero/experimental/table"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// table is a table of wazero, which has no API for them.
type table struct{ reflect.Value }

func (i *instance) tables() (all []table) {
	for _, t := range reflect.Indirect(reflect.ValueOf(i.module)).FieldByName("Tables").Seq2() {
		all = append(all, table{t})
	}
	return all
}

func (t table) elements() []uintptr {
	return t.Elem().FieldByName("References").Interface().([]uintptr)
}

func (t table) isExternal() bool { return t.Elem().FieldByName("Type").Uint() == externRef }

// grow returns the former length, or -1.
func (t table) grow(count uint64, element uintptr) int {
	growing := t.Interface().(interface{ Grow(uint32, uintptr) uint32 })
	return int(int32(growing.Grow(uint32(min(count, mostElements+1)), element)))
}

func (i *instance) functionTables() (all [][]uintptr) {
	for _, t := range i.tables() {
		if !t.isExternal() {
			all = append(all, slices.Clone(t.elements()))
		}
	}
	return all
}

// globals returns the mutable ones with numbers.
func (i *instance) globals() (all []api.MutableGlobal) {
	for n := 0; ; n++ {
		global, ok := i.module.ExportedGlobal(meter.Global(n)).(api.MutableGlobal)
		if !ok {
			return all
		}
		all = append(all, global)
	}
}

// save returns the globals, and the length and the elements of each external table. It also reports
// whether that is all of the instance's state.
func save(_ *native.Call, i *instance) (any, error) {
	var state []byte
	for _, global := range i.globals() {
		state = le.AppendUint64(state, narrow(global.Type(), global.Get()))
	}
	for _, t := range i.tables() {
		if !t.isExternal() {
			continue
		}
		state = le.AppendUint64(state, uint64(len(t.elements())))
		for _, element := range t.elements() {
			state = le.AppendUint64(state, uint64(element))
		}
	}
	return []any{state, !i.hasOtherGlobals() && slices.EqualFunc(i.initial, i.functionTables(), slices.Equal)}, nil
}

// hasOtherGlobals reports whether a vector or a reference is mutable.
func (i *instance) hasOtherGlobals() bool {
	all := i.module.(experimental.InternalModule)
	for n := range all.NumGlobal() {
		described := reflect.Indirect(reflect.ValueOf(i.module)).FieldByName("Globals").Index(n).Elem().FieldByName("Type")
		if t := all.Global(n).Type(); described.FieldByName("Mutable").Bool() && (!isValue(t) || t == externRef) {
			return true
		}
	}
	return false
}

// restore is the opposite of [save].
func (i *instance) restore(state []byte) error {
	damaged := false
	next := func() (value uint64) {
		if damaged = damaged || len(state) < slotBytes; !damaged {
			value, state = le.Uint64(state), state[slotBytes:]
		}
		return value
	}
	for _, global := range i.globals() {
		global.Set(narrow(global.Type(), next()))
	}
	for _, t := range i.tables() {
		if !t.isExternal() {
			continue
		}
		t.grow(next()-uint64(len(t.elements())), 0)
		for elements, n := t.elements(), 0; n < len(elements); n++ {
			elements[n] = uintptr(uint32(next()))
		}
	}
	if damaged || len(state) > 0 {
		return native.TypeError("the saved state doesn't fit the module")
	}
	return nil
}

// accessGlobal takes an instance, the number of an export, a slot, and whether to set the global to
// that. It leaves the value in the slot, and returns its type.
func accessGlobal(c *native.Call, i *instance) (any, error) {
	global, slot := i.module.ExportedGlobal(strconv.Itoa(c.Int(1))), c.Bytes(2)
	if global == nil || !isValue(global.Type()) || len(slot) < slotBytes {
		return nil, native.TypeError("JavaScript can't access a vector, or a reference to a function")
	}
	if mutable, ok := global.(api.MutableGlobal); c.Bool(3) && !ok {
		return nil, native.TypeError("the global is immutable")
	} else if c.Bool(3) {
		mutable.Set(narrow(global.Type(), le.Uint64(slot)))
	}
	le.PutUint64(slot, narrow(global.Type(), global.Get()))
	return string(rune(global.Type())), nil
}

// accessTable takes an instance, a table's index, a method, its number, and a reference. For a
// function, get returns the index of its type as a negative number, from -1 on.
func accessTable(c *native.Call, i *instance) (any, error) {
	all, index, method, n, reference := i.tables(), uint(c.Int(1)), c.Text(2), uint(c.Int(3)), uintptr(uint32(c.Int(4)))
	if index >= uint(len(all)) {
		return nil, native.RangeError("the module has no table %d", index)
	}
	switch t, elements := all[index], all[index].elements(); {
	case method == "length":
		return len(elements), nil
	case !t.isExternal() && (method != "get" || index != 0):
		return nil, native.TypeError("scripts can't change a table of functions, and can read only the first one")
	case method == "grow":
		return t.grow(uint64(n), reference), nil
	case n >= uint(len(elements)):
		return nil, native.RangeError("the table has no element %d", n)
	case method == "set":
		elements[n] = reference
		return 0, nil
	case t.isExternal() || elements[n] == 0:
		return int(elements[n]), nil
	}
	return -1 - slices.IndexFunc(i.Types, func(t [2]string) bool { c.Yield(); return i.hasType(uint32(n), t) }), nil
}

// hasType reports whether a function in the first table has a type.
func (i *instance) hasType(element uint32, signature [2]string) (has bool) {
	defer func() { has = recover() == nil }() // that is wazero's only answer
	wazerotable.LookupFunction(i.module, 0, element, []byte(signature[0]), []byte(signature[1]))
	return true
}
