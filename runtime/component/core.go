package component

import (
	"bytes"
)

// coreKind is the kind of an import or export of a core module.
type coreKind byte

const (
	coreFunc coreKind = iota
	coreTable
	coreMemory
	coreGlobal
	coreTag
)

var coreKinds = [...]string{"function", "table", "memory", "global", "tag"}

// coreType is the type of an import or export of a core module. Equal types are ==.
type coreType struct {
	kind            coreKind
	params, results string // value types of a function or tag
	value           byte   // of a table's elements or a global
	flags           byte   // whether a global is mutable, or a memory is shared or has 64 bits
	least, most     uint64 // the size of a table or memory
}

const unlimited = 1<<64 - 1

// fits reports whether something of this type can be imported as another type.
func (t coreType) fits(want coreType) bool {
	if t.least < want.least || t.most > want.most {
		return false
	}
	t.least, t.most = want.least, want.most
	return t == want
}

// coreImport is an import of a core module.
type coreImport struct {
	module, name string
	t            coreType
	at, end      int // where its type is in the import section
}

// module is a core module, or the type of one.
type module struct {
	bytes   []byte // nil if only the type is known
	imports []coreImport
	exports map[string]coreType
}

// addTo checks that nothing is imported twice.
func (i coreImport) addTo(all map[[2]string]bool) {
	key := [2]string{i.module, i.name}
	if all[key] {
		fail("duplicate import name `%s:%s`", i.module, i.name)
	}
	all[key] = true
}

var coreHeader = []byte{0, 'a', 's', 'm', 1, 0, 0, 0}

// parseModule reads the imports and exports of a core module. wazero validates the rest.
func (l *linker) parseModule(b []byte) *module {
	m := &module{bytes: b, exports: map[string]coreType{}}
	imported := map[[2]string]bool{}
	if !bytes.HasPrefix(b, coreHeader) {
		fail("bad magic number or unknown binary version of a core module")
	}
	var types []coreType
	var spaces [coreTag + 1][]coreType
	for all := readerAt(b, len(coreHeader)); all.More(); {
		id := all.Byte()
		r := all.sized()
		switch id {
		case 1, 2, 3, 4, 5, 6, 7, 13:
		default:
			continue
		}
		for range r.count() {
			l.spend(1)
			switch id {
			case 1:
				types = append(types, r.coreFuncType(r.Byte()))
			case 2:
				i := coreImport{module: r.name(), name: r.name(), at: r.At}
				i.t = r.coreExtern(types)
				i.end = r.At
				i.addTo(imported)
				m.imports = append(m.imports, i)
				spaces[i.t.kind] = append(spaces[i.t.kind], i.t)
			case 3:
				spaces[coreFunc] = append(spaces[coreFunc], indexed(types, r.U32(), "type"))
			case 4:
				spaces[coreTable] = append(spaces[coreTable], r.coreTableType())
			case 5:
				spaces[coreMemory] = append(spaces[coreMemory], r.coreLimits(coreMemory))
			case 6:
				spaces[coreGlobal] = append(spaces[coreGlobal], r.coreGlobalType())
				r.skipExpression()
			case 7:
				name, kind := r.name(), coreKind(r.Byte())
				if kind > coreTag {
					fail("unknown kind %#x of an export of a core module", kind)
				}
				if _, twice := m.exports[name]; twice {
					fail("duplicate export name `%s` already defined", name)
				}
				m.exports[name] = indexed(spaces[kind], r.U32(), coreKinds[kind])
			case 13:
				r.Byte()
				t := indexed(types, r.U32(), "type")
				t.kind = coreTag
				spaces[coreTag] = append(spaces[coreTag], t)
			}
		}
		r.end()
	}
	return m
}

func indexed[T any](all []T, i uint32, what string) T {
	if uint64(i) >= uint64(len(all)) {
		fail("unknown %s %d: %s index out of bounds", what, i, what)
	}
	return all[i]
}

// coreFuncType reads a function type, whose first byte has already been read.
func (r *reader) coreFuncType(form byte) coreType {
	if form != 0x60 {
		fail("core type %#x is not part of WebAssembly 2.0", form)
	}
	return coreType{kind: coreFunc, params: r.coreValueTypes(), results: r.coreValueTypes()}
}

func (r *reader) coreValueTypes() string {
	types := r.Take(r.U32())
	for _, t := range types {
		checkCoreValue(t)
	}
	return string(types)
}

func checkCoreValue(t byte) byte {
	if bytes.IndexByte([]byte{0x7f, 0x7e, 0x7d, 0x7c, 0x7b, 0x70, 0x6f}, t) < 0 {
		fail("core value type %#x is not part of WebAssembly 2.0", t)
	}
	return t
}

// coreExtern reads the type of an import or export.
func (r *reader) coreExtern(types []coreType) coreType {
	switch kind := coreKind(r.Byte()); kind {
	case coreFunc:
		return indexed(types, r.U32(), "type")
	case coreTable:
		return r.coreTableType()
	case coreMemory:
		return r.coreLimits(kind)
	case coreGlobal:
		return r.coreGlobalType()
	case coreTag:
		r.Byte()
		t := indexed(types, r.U32(), "type")
		t.kind = coreTag
		return t
	default:
		fail("unknown kind %#x of an import of a core module", kind)
		return coreType{}
	}
}

func (r *reader) coreTableType() coreType {
	value := r.Byte()
	hasValue := value == 0x40 // and an expression, since WebAssembly 3.0
	if hasValue {
		r.Byte()
		value = r.Byte()
	}
	checkCoreValue(value)
	t := r.coreLimits(coreTable)
	t.value = value
	if hasValue {
		r.skipExpression()
	}
	return t
}

func (r *reader) coreLimits(kind coreKind) coreType {
	flags := r.Byte()
	if flags > 7 {
		fail("unknown limits %#x of a %s", flags, coreKinds[kind])
	}
	bits := 32
	if flags&4 != 0 {
		bits = 64
	}
	t := coreType{kind: kind, flags: flags &^ 1, least: r.Unsigned(bits), most: unlimited}
	if flags&1 != 0 {
		t.most = r.Unsigned(bits)
	}
	if kind == coreMemory && bits == 32 && t.least > 1<<16 {
		fail("memory size must be at most 4 GiB")
	}
	return t
}

func (r *reader) coreGlobalType() coreType {
	return coreType{kind: coreGlobal, value: checkCoreValue(r.Byte()), flags: r.Byte()}
}

// skipExpression skips a constant expression of WebAssembly 2.0 with extended constants.
func (r *reader) skipExpression() {
	for {
		switch op := r.Byte(); op {
		case 0x0b: // end
			return
		case 0x41, 0x42, 0x23, 0xd2: // i32.const, i64.const, global.get, ref.func
			for r.Byte() >= 0x80 {
				continue
			}
		case 0x43:
			r.Take(4)
		case 0x44:
			r.Take(8)
		case 0xd0:
			r.Byte()
		case 0xfd:
			r.U32()
			r.Take(16)
		case 0x6a, 0x6b, 0x6c, 0x7c, 0x7d, 0x7e: // extended constants
		default:
			fail("constant expression required: opcode %#x", op)
		}
	}
}

// coreItem is a function, table, memory or global in a component.
type coreItem struct {
	t        coreType
	instance int // the core instance that exports it
	name     string
	builtin  *builtin // if the host provides it, instead
	module   string   // if the runtime has it in a module with this name, instead
}

// coreInstance is an instance of a core module, or a collection of items under new names.
type coreInstance struct {
	module *module
	number int
	items  map[string]*coreItem
}

// export returns an item of an instance, or nil.
func (i *coreInstance) export(name string) *coreItem {
	if i.module == nil {
		return i.items[name]
	}
	t, ok := i.module.exports[name]
	if !ok {
		return nil
	}
	return &coreItem{t: t, instance: i.number, name: name}
}

// matchModule checks that a core module can be used where a type is expected.
func matchModule(have, want *module) {
	for name, t := range want.exports {
		if actual, ok := have.exports[name]; !ok || !actual.fits(t) {
			fail("type mismatch for export `%s` of a core module", name)
		}
	}
	given := map[[2]string]coreType{}
	for _, i := range want.imports {
		given[[2]string{i.module, i.name}] = i.t
	}
	for _, i := range have.imports {
		if t, ok := given[[2]string{i.module, i.name}]; !ok || !t.fits(i.t) {
			fail("type mismatch for import `%s::%s` of a core module", i.module, i.name)
		}
	}
}
