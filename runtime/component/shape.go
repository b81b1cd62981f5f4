package component

import (
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// description is the type of an import or export.
type description struct {
	sort sort
	// t is the *abi.FuncType of a function, the *shape of an instance or component, the *module of a
	// core module, or the type that a type must equal. It is nil for any resource type.
	t any
}

// describe reads the type of an import or export.
func (l *linker) describe(s *scope, r *reader) description {
	switch k := r.Byte(); k {
	case 0:
		if r.Byte() != 0x11 {
			fail("a component can only import and export core modules, not other core items")
		}
		return description{coreModules, at[*module](s, coreTypes, r.U32())}
	case 1:
		return description{funcs, at[*abi.FuncType](s, types, r.U32())}
	case 2:
		fail("values as imports and exports are not part of the component model yet")
	case 3:
		if r.flag("the bounds of a type") {
			return description{types, nil}
		}
		return description{types, indexed(s.spaces[types], r.U32(), "type")}
	case 4, 5:
		t := at[*shape](s, types, r.U32())
		if t.instance != (k == 5) {
			fail("type index does not refer to the type of an instance or component")
		}
		if k == 5 {
			return description{instances, t}
		}
		return description{components, t}
	default:
		fail("invalid leading byte (%#x) for the type of an import or export", k)
	}
	return description{}
}

// defineShape validates the type of a component or instance, by evaluating it once.
func (l *linker) defineShape(s *scope, r *reader, isInstance bool) *shape {
	t := &shape{instance: isInstance, outer: s}
	start := r.At
	var named *names
	if l.CheckNames {
		named = newNames()
	}
	inner := l.declare(t, r, nil, nil, "", named)
	t.body = r.Bytes[start:r.At]
	t.foreign = inner.foreign
	return t
}

// evaluate returns the imports and exports that a type describes. If args are given, they are the
// imports. If exports are given, they must match, and the result contains them.
func (l *linker) evaluate(t *shape, args, exports *instance, path string) *scope {
	return l.declare(t, readerAt(t.body, 0), args, exports, path, nil)
}

// declare does that. named is set when the type is checked.
func (l *linker) declare(t *shape, r *reader, args, exports *instance, path string, named *names) *scope {
	defer l.nest()()
	s := &scope{
		outer: t.outer, isType: true, part: abi.Host, path: path,
		imports: newInstance(), exports: newInstance(), exported: named,
	}
	if named != nil && !t.instance {
		s.imported = newNames()
	}
	for range r.count() {
		l.spend(1)
		switch k := r.Byte(); {
		case k == 0:
			s.add(coreTypes, l.coreType(s, r))
		case k == 1:
			s.add(types, l.defineType(s, r))
		case k == 2:
			l.alias(s, r)
		case k == 3 && !t.instance:
			l.declareItem(s, s.imports, r, args, "import")
		case k == 4:
			l.declareItem(s, s.exports, r, exports, "export")
		default:
			fail("invalid leading byte (%#x) for a declaration in a type", k)
		}
	}
	return s
}

// declareItem evaluates an import or export in a type. The item is taken from given, if it is not
// nil.
func (l *linker) declareItem(s *scope, to *instance, r *reader, given *instance, what string) {
	extern := r.externName()
	d := l.describe(s, r)
	name := extern.check(d.sort)
	m := member{sort: d.sort}
	switch given {
	case nil:
		m.item = l.fresh(d, join(s.path, name))
	case ofHost:
		m.item = l.fromHost(name, d)
	default:
		have, ok := given.members[name]
		if other, two := given.members[name+otherType]; two && l.lenient && l.matches(other, d) {
			have = other
		}
		switch {
		case ok && (!l.lenient || l.matches(have, d)):
			l.match(have, d, join(s.path, name))
			m = have
		case l.lenient:
			l.missing = append(l.missing, join(s.path, name))
			m.item = l.fresh(d, join(s.path, name))
		default:
			fail("missing expected %s `%s`", what, name)
		}
	}
	m = l.publishDeclared(s, name, m, what)
	to.addUnique(name, m, what)
	s.add(d.sort, m.item)
}

// publishDeclared checks names in a type. The exports of instance types may use types without a
// name, as long as the type is not used for an import or export itself.
func (l *linker) publishDeclared(s *scope, name string, m member, what string) member {
	switch {
	case s.exported == nil:
		return m
	case s.imported == nil:
		l.checkAnnotation(name, m, s.exported)
		if t, ok := m.item.(*abi.Resource); ok {
			s.exported.resources[name] = t
		}
		return m
	}
	return l.publish(s, name, m, what)
}

func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "#" + name
}

// fresh returns an item of which only the type is known.
func (l *linker) fresh(d description, path string) any {
	switch d.sort {
	case coreModules:
		return d.t
	case funcs:
		return &function{t: d.t.(*abi.FuncType), name: path}
	case types:
		if d.t == nil {
			return &abi.Resource{Name: path, Part: abi.Host}
		}
		return d.t
	case instances:
		return l.evaluate(d.t.(*shape), nil, nil, path).exports
	default:
		return &component{shape: d.t.(*shape)}
	}
}

// matches reports whether match would succeed.
func (l *linker) matches(have member, want description) (ok bool) {
	var err error
	defer func() { ok = err == nil }()
	defer recovered(&err)
	l.match(have, want, "")
	return true
}

// match checks that an item has a type.
func (l *linker) match(have member, want description, name string) {
	l.spend(1)
	if have.sort != want.sort {
		fail("type mismatch for `%s`: expected %s, found %s", name, sortNames[want.sort], sortNames[have.sort])
	}
	switch item := have.item.(type) {
	case *function:
		if !abi.EqualFunc(item.t, want.t.(*abi.FuncType), &l.left) {
			l.spend(0)
			fail("type mismatch for function `%s`", name)
		}
	case *instance:
		l.evaluate(want.t.(*shape), nil, item, name)
	case *component:
		l.matchComponent(item, want.t.(*shape))
	case *module:
		if have.sort == coreModules {
			matchModule(item, want.t.(*module))
		}
	default:
		if !l.sameType(item, want.t) {
			fail("type mismatch for type `%s`", name)
		}
	}
}

func (l *linker) sameType(have, want any) bool {
	if want == nil {
		_, ok := have.(*abi.Resource)
		return ok
	}
	switch t := have.(type) {
	case *abi.Type:
		other, ok := want.(*abi.Type)
		return ok && abi.Equal(t, other, &l.left)
	case *abi.FuncType:
		other, ok := want.(*abi.FuncType)
		return ok && abi.EqualFunc(t, other, &l.left)
	case *shape:
		other, ok := want.(*shape)
		if !ok || t.instance != other.instance {
			return false
		}
		if t != other { // each must be usable as the other
			l.matchShapes(t, other)
			l.matchShapes(other, t)
		}
		return true
	}
	r, ok := have.(*abi.Resource)
	other, okay := want.(*abi.Resource)
	return ok && okay && abi.EqualResource(r, other)
}

func (l *linker) matchShapes(have, want *shape) {
	if have.instance {
		l.evaluate(want, nil, l.evaluate(have, nil, nil, "").exports, "")
		return
	}
	l.matchComponent(&component{shape: have}, want)
}

// matchComponent checks that a component can be instantiated with the imports of a type, and then
// has the exports of that type.
func (l *linker) matchComponent(have *component, want *shape) {
	l.dry(func() {
		imports := l.evaluate(want, nil, nil, "").imports
		exports := l.instantiate(have, imports, abi.Host)
		l.evaluate(want, imports, exports, "")
	})
}
