package component

import (
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// defineType evaluates the definition of a type.
func (l *linker) defineType(s *scope, r *reader) any {
	switch form := r.Byte(); form {
	case 0x40, 0x43:
		return l.funcType(s, r, form == 0x43)
	case 0x41, 0x42:
		return l.defineShape(s, r, form == 0x42)
	case 0x3f:
		if s.isType {
			fail("resources can only be defined within a concrete component")
		}
		if rep := r.Byte(); rep != 0x7f {
			fail("resources can only be represented by `i32`")
		}
		t := &abi.Resource{Name: "resource", Part: s.part}
		if r.flag("an optional destructor") {
			t.Destructor = l.coreFunc(s, r.U32(), coreType{params: "\x7f"})
		}
		return t
	default:
		return l.valueType(s, r, form)
	}
}

func (l *linker) funcType(s *scope, r *reader, async bool) *abi.FuncType {
	params := make([]abi.Field, 0, 4)
	for range r.count() {
		l.spend(1)
		params = append(params, abi.Field{Name: r.label(), Type: l.valType(s, r)})
	}
	unique(params, "function parameter")
	var result *abi.Type
	if r.flag("a function's result") {
		if r.Byte() != 0 {
			fail("a function can't have named results")
		}
	} else {
		result = l.valType(s, r)
	}
	if result.Has(abi.HasBorrow) {
		fail("function result cannot contain a `borrow` type")
	}
	return must(abi.NewFunc(params, result, async))
}

func must[T any](t T, err error) T {
	if err != nil {
		fail("%v", err)
	}
	return t
}

// valType reads the type of a value: a simple one, or the index of another one.
func (l *linker) valType(s *scope, r *reader) *abi.Type {
	b := r.Rest()
	if len(b) > 0 && b[0] >= 0x40 && b[0] < 0x80 {
		return simpleType(r.Byte())
	}
	return at[*abi.Type](s, types, r.U32())
}

var simpleKinds = map[byte]abi.Kind{
	0x7f: abi.Bool, 0x7e: abi.S8, 0x7d: abi.U8, 0x7c: abi.S16, 0x7b: abi.U16, 0x7a: abi.S32, 0x79: abi.U32, 0x78: abi.S64,
	0x77: abi.U64, 0x76: abi.F32, 0x75: abi.F64, 0x74: abi.Char, 0x73: abi.String, 0x64: abi.ErrorContext,
}

func simpleType(form byte) *abi.Type {
	k, ok := simpleKinds[form]
	if !ok {
		fail("invalid leading byte (%#x) for a type", form)
	}
	return abi.Plain(k)
}

func (l *linker) optionalType(s *scope, r *reader) *abi.Type {
	if r.flag("an optional type") {
		return l.valType(s, r)
	}
	return nil
}

// valueType evaluates the definition of a value type, whose first byte has already been read.
func (l *linker) valueType(s *scope, r *reader, form byte) *abi.Type {
	var t abi.Type
	switch form {
	case 0x72:
		t.Kind = abi.Record
		t.Fields = l.fields(r, func() abi.Field { return abi.Field{Name: r.label(), Type: l.valType(s, r)} })
		unique(t.Fields, "record field")
	case 0x71:
		t.Kind = abi.Variant
		t.Fields = l.fields(r, func() abi.Field {
			f := abi.Field{Name: r.label(), Type: l.optionalType(s, r)}
			if r.Byte() != 0 {
				fail("invalid leading byte for a variant case: zero byte required")
			}
			return f
		})
		unique(t.Fields, "variant case")
	case 0x70:
		t = abi.Type{Kind: abi.List, Elem: l.valType(s, r)}
	case 0x67:
		t = abi.Type{Kind: abi.FixedList, Elem: l.valType(s, r), Length: r.U32()}
		if t.Length == 0 {
			fail("fixed-length lists must have more than zero elements")
		}
	case 0x6f:
		t.Kind = abi.Tuple
		t.Fields = l.fields(r, func() abi.Field { return abi.Field{Type: l.valType(s, r)} })
	case 0x6e, 0x6d:
		t.Kind = abi.Flags
		if form == 0x6d {
			t.Kind = abi.Enum
		}
		t.Fields = l.fields(r, func() abi.Field { return abi.Field{Name: r.label()} })
		unique(t.Fields, "label")
		if t.Kind == abi.Flags && len(t.Fields) > 32 {
			fail("cannot have more than 32 flags")
		}
	case 0x6b:
		t = abi.Type{Kind: abi.Option, Fields: []abi.Field{{Name: "none"}, {Name: "some", Type: l.valType(s, r)}}}
	case 0x6a:
		t = abi.Type{Kind: abi.Result, Fields: []abi.Field{
			{Name: "ok", Type: l.optionalType(s, r)}, {Name: "error", Type: l.optionalType(s, r)},
		}}
	case 0x69:
		t = abi.Type{Kind: abi.Own, Resource: at[*abi.Resource](s, types, r.U32())}
	case 0x68:
		t = abi.Type{Kind: abi.Borrow, Resource: at[*abi.Resource](s, types, r.U32())}
	case 0x66, 0x65:
		t = abi.Type{Kind: abi.Stream, Elem: l.optionalType(s, r)}
		if form == 0x65 {
			t.Kind = abi.Future
		}
		if t.Elem.Has(abi.HasBorrow) {
			fail("streams and futures cannot contain a `borrow` type")
		}
		if t.Kind == abi.Stream && t.Elem == abi.Plain(abi.Char) {
			fail("`stream<char>` is not valid at this time")
		}
	case 0x63:
		t.Kind = abi.Map
		t.Elem = l.mapEntry(s, r)
	default:
		return simpleType(form)
	}
	return must(abi.New(t))
}

// fields reads the parts of a type, which must have at least one.
func (l *linker) fields(r *reader, read func() abi.Field) []abi.Field {
	n := r.count()
	if n == 0 {
		fail("a type must have at least one field, case, flag or name")
	}
	all := make([]abi.Field, n)
	for i := range all {
		l.spend(1)
		all[i] = read()
	}
	return all
}

func (l *linker) mapEntry(s *scope, r *reader) *abi.Type {
	key, value := l.valType(s, r), l.valType(s, r)
	switch key.Kind {
	case abi.Bool, abi.S8, abi.U8, abi.S16, abi.U16, abi.S32, abi.U32, abi.S64, abi.U64, abi.Char, abi.String:
	default:
		fail("invalid type of the keys of a map")
	}
	return must(abi.NewEntry(key, value))
}

// coreType evaluates the definition of a core type.
func (l *linker) coreType(s *scope, r *reader) any {
	switch form := r.Byte(); form {
	case 0x50:
	case 0: // a type that others may extend
		if r.Byte() != 0x50 || r.count() != 0 {
			fail("core types that extend others are not supported")
		}
		return r.coreFuncType(r.Byte())
	default:
		return r.coreFuncType(form)
	}
	m := &module{exports: map[string]coreType{}}
	var inner []coreType
	given := map[[2]string]bool{}
	for range r.count() {
		l.spend(1)
		switch k := r.Byte(); k {
		case 0:
			i := coreImport{module: r.name(), name: r.name()}
			i.t = r.coreExtern(inner)
			i.addTo(given)
			m.imports = append(m.imports, i)
		case 1:
			inner = append(inner, r.coreFuncType(r.Byte()))
		case 2:
			inner = append(inner, l.coreOuterType(s, r))
		case 3:
			name := r.name()
			if _, twice := m.exports[name]; twice {
				fail("duplicate export name `%s` already defined", name)
			}
			m.exports[name] = r.coreExtern(inner)
		default:
			fail("invalid leading byte (%#x) for a declaration of a core module", k)
		}
	}
	return m
}

// coreOuterType reads an alias in the type of a core module. The module type itself counts as a
// scope.
func (l *linker) coreOuterType(s *scope, r *reader) coreType {
	if r.Byte() != 0x10 || r.Byte() != 1 {
		fail("a core module type can only contain aliases of outer types")
	}
	count := r.U32()
	if count == 0 {
		fail("a core module type can't contain aliases of its own types")
	}
	for range count - 1 {
		if s = s.outer; s == nil {
			fail("invalid outer alias count of %d", count)
		}
		l.spend(1)
	}
	return at[coreType](s, coreTypes, r.U32())
}
