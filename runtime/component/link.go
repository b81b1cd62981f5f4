package component

import (
	"bytes"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

const (
	// maxEffort limits the evaluation. SpiderMonkey with all of WASI takes 20,000 steps. A step takes
	// less than a microsecond and about 100 bytes.
	maxEffort = 500_000
	// maxNesting limits how deep components, types and their uses are nested.
	maxNesting = 100
	// maxCoreInstances limits the core instances of a guest. Components from usual toolchains have
	// three to ten.
	maxCoreInstances = 200
	// maxParts and maxFunctions limit the component instances and the functions between them, as each
	// guest has a record for each.
	maxParts, maxFunctions = 1_000, 50_000
	// maxGrowth limits how much larger than the component the plan's modules may be together. A
	// module is copied if it is linked in different ways.
	maxGrowth = 4
)

var header = []byte{0, 'a', 's', 'm', 0x0d, 0, 1, 0}

// linker evaluates components.
type linker struct {
	Config

	plan    *Plan
	left    int // effort
	depth   int
	room    int // bytes for the plan's modules
	checked map[*byte]bool
	// lenient is set while an import of the component is matched with what the host provides.
	lenient bool
	missing []string
	// dependency is set while one is evaluated, and supplied has their exports by imports' names.
	dependency *Dependency
	supplied   map[string]supply
}

// Config says what core modules are linked to, beside each other.
type Config struct {
	// Host provides the imports of the component. It may be nil.
	Host *Host
	// Builtins is the name of the module with the builtins.
	Builtins string
	// CheckNames also checks whether imports and exports have the names that code generators need.
	// Running a component doesn't depend on that.
	CheckNames bool
	// Native reports whether the runtime has a function with this type that a core module may import
	// directly. Only [LinkModule] uses it. It may be nil.
	Native func(module, name string, params, results []byte) bool
}

// Link validates a component or a bundle, and links it. It returns an [*InvalidError], a
// [*MissingError] or a [*MisfitError].
func Link(wasm []byte, cfg Config) (plan *Plan, err error) {
	if cfg.Host == nil {
		cfg.Host = &Host{}
	}
	l := newLinker(wasm, cfg)
	defer recovered(&err)
	c := &component{body: wasm}
	if IsBundle(wasm) {
		c.body, err = l.dependencies(wasm)
		if err != nil {
			return nil, err
		}
	}
	if cfg.CheckNames {
		l.check(c)
	}
	s := l.component(c, nil, abi.Host)
	if len(l.missing) > 0 {
		return nil, &MissingError{Imports: l.missing}
	}
	l.plan.finish(s)
	return l.plan, nil
}

func newLinker(wasm []byte, cfg Config) *linker {
	return &linker{
		Config: cfg, plan: &Plan{Program: &abi.Program{}, builtins: cfg.Builtins},
		left: maxEffort, room: maxGrowth * len(wasm), checked: map[*byte]bool{},
	}
}

// recovered turns a panic of fail into an error.
func recovered(err *error) {
	switch p := recover().(type) {
	case nil:
	case *InvalidError:
		*err = p
	case *MisfitError:
		*err = p
	default:
		panic(p)
	}
}

// spend subtracts from the effort that is left.
func (l *linker) spend(n int) {
	if l.left -= n; l.left <= 0 {
		fail("the component is too complex: linking it takes more than %d steps", maxEffort)
	}
}

// nest limits recursion. Call the result to return from a level.
func (l *linker) nest() (leave func()) {
	if l.depth++; l.depth > maxNesting {
		fail("nesting too deep: more than %d levels", maxNesting)
	}
	return func() { l.depth-- }
}

// component evaluates a component with the given imports. If they are nil, only their types are
// known, or they come from the host.
func (l *linker) component(c *component, args *instance, parent int) *scope {
	defer l.nest()()
	if !bytes.HasPrefix(c.body, header) {
		fail("bad magic number, or unknown binary version or layer of a component")
	}
	part := l.plan.Program.AddPart(parent)
	if part >= maxParts {
		fail("the component has more than %d component instances", maxParts)
	}
	s := &scope{
		outer: c.outer, part: part, imports: newInstance(), exports: newInstance(),
	}
	if args == nil && l.Host == nil && l.CheckNames {
		s.imported, s.exported = newNames(), newNames()
	}
	for all := readerAt(c.body, len(header)); all.More(); {
		id := all.Byte()
		l.section(s, id, all.sized(), args)
	}
	return s
}

func (l *linker) section(s *scope, id byte, r *reader, args *instance) {
	switch id {
	case 0:
		r.name()
		return
	case 1:
		s.add(coreModules, l.parseModule(r.Bytes))
		return
	case 4:
		c := &component{body: r.Bytes, outer: s}
		l.check(c)
		s.add(components, c)
		return
	case 9, 12:
		fail("start functions and values are not part of the component model yet")
	}
	for range r.count() {
		l.spend(1)
		switch id {
		case 2:
			s.add(coreInstances, l.coreInstance(s, r))
		case 3:
			s.add(coreTypes, l.coreType(s, r))
		case 5:
			s.add(instances, l.instance(s, r))
		case 6:
			l.alias(s, r)
		case 7:
			s.add(types, l.defineType(s, r))
		case 8:
			l.canon(s, r)
		case 10:
			l.importItem(s, r, args)
		case 11:
			l.exportItem(s, r)
		default:
			fail("malformed section id: %d", id)
		}
	}
	r.end()
}

// check validates a nested component by evaluating it with imports of which only the type is known.
// It checks each component once.
func (l *linker) check(c *component) {
	if len(c.body) == 0 {
		fail("unexpected end of a nested component")
	}
	if l.checked[&c.body[0]] {
		return
	}
	l.checked[&c.body[0]] = true
	l.dry(func() { l.component(c, nil, abi.Host) })
}

// dry evaluates something without an effect on the plan.
func (l *linker) dry(evaluate func()) {
	plan, room, host := l.plan, l.room, l.Host
	defer func() { l.plan, l.room, l.Host = plan, room, host }() // matches continues after a failure
	l.plan, l.Host = &Plan{Program: &abi.Program{}, dry: true}, nil
	evaluate()
}

// coreInstance evaluates the definition of a core instance.
func (l *linker) coreInstance(s *scope, r *reader) *coreInstance {
	if r.flag("a core instance") {
		i := &coreInstance{items: map[string]*coreItem{}}
		for range r.count() {
			l.spend(1)
			name, k, n := r.name(), r.coreSort(), r.U32()
			if k >= coreTypes {
				fail("a core instance can't export a %s", sortNames[k])
			}
			if i.items[name] != nil {
				fail("duplicate export name `%s` already defined", name)
			}
			i.items[name] = at[*coreItem](s, k, n)
		}
		return i
	}
	m := at[*module](s, coreModules, r.U32())
	args := map[string]*coreInstance{}
	for range r.count() {
		l.spend(1)
		name := r.name()
		if k := r.coreSort(); k != coreInstances {
			fail("a core module can't be instantiated with a %s", sortNames[k])
		}
		if args[name] != nil {
			fail("duplicate module instantiation argument named `%s`", name)
		}
		args[name] = at[*coreInstance](s, coreInstances, r.U32())
	}
	return l.instantiateCore(m, args)
}

// instance evaluates the definition of an instance.
func (l *linker) instance(s *scope, r *reader) *instance {
	i := newInstance()
	if r.flag("an instance") {
		named := newNames()
		for range r.count() {
			l.spend(1)
			extern := r.externName()
			k := r.sort()
			name, m := extern.check(k), member{k, l.external(s, k, r.U32())}
			if t, ok := m.item.(*abi.Resource); ok {
				named.resources[name] = t.Renamed() // functions can't use this name yet
			}
			if s.imported != nil {
				l.checkAnnotation(name, m, named)
			}
			i.addUnique(name, m, "export")
		}
		return i
	}
	c := at[*component](s, components, r.U32())
	for range r.count() {
		l.spend(1)
		name, k := r.name(), r.sort()
		if _, twice := i.members[name]; twice {
			fail("duplicate component instantiation argument named `%s`", name)
		}
		i.add(name, member{k, l.external(s, k, r.U32())})
	}
	return l.instantiate(c, i, s.part)
}

// external returns an item that components can import and export.
func (l *linker) external(s *scope, k sort, i uint32) any {
	if k < coreModules || k == coreInstances {
		fail("a component can't import or export a %s", sortNames[k])
	}
	return indexed(s.spaces[k], i, sortNames[k])
}

// instantiate evaluates a component with the given imports.
func (l *linker) instantiate(c *component, args *instance, parent int) *instance {
	if c.body == nil {
		return l.evaluate(c.shape, args, nil, "").exports
	}
	return l.component(c, args, parent).exports
}

// alias evaluates an alias, which gives an item a place in an index space of this scope.
func (l *linker) alias(s *scope, r *reader) {
	k := r.sort()
	if s.isType && k != types && k != instances && k != coreTypes {
		fail("a type can't contain an alias of a %s", sortNames[k])
	}
	switch kind := r.Byte(); kind {
	case 0:
		i, name := at[*instance](s, instances, r.U32()), r.name()
		m, ok := i.members[name]
		if !ok || m.sort != k {
			fail("instance has no %s export named `%s`", sortNames[k], name)
		}
		s.add(k, m.item)
	case 1:
		i, name := at[*coreInstance](s, coreInstances, r.U32()), r.name()
		item := i.export(name)
		if item == nil || sort(item.t.kind) != k {
			fail("core instance has no %s export named `%s`", sortNames[k], name)
		}
		s.add(k, item)
	case 2:
		l.outerAlias(s, k, r)
	default:
		fail("invalid leading byte (%#x) for an alias", kind)
	}
}

func (l *linker) outerAlias(s *scope, k sort, r *reader) {
	from, crossed := s, false
	count := r.U32()
	for range count {
		crossed = crossed || !from.isType
		if from = from.outer; from == nil {
			fail("invalid outer alias count of %d", count)
		}
		l.spend(1)
	}
	i := r.U32()
	switch k {
	case types, coreTypes, coreModules, components:
	default:
		fail("an outer alias can't refer to a %s", sortNames[k])
	}
	item := indexed(from.spaces[k], i, sortNames[k])
	if k == types && from != s && hasResources(item) {
		if crossed {
			fail("cannot alias outer type which transitively refers to resources not defined in the current component")
		}
		for t := s; t != from; t = t.outer {
			t.foreign = true
		}
	}
	s.add(k, item)
}

func hasResources(t any) bool {
	switch t := t.(type) {
	case *abi.Type:
		return t.Has(abi.HasResource)
	case *abi.FuncType:
		return t.Has(abi.HasResource)
	case *abi.Resource:
		return true
	case *shape:
		return t.foreign
	}
	return false
}

func (l *linker) importItem(s *scope, r *reader, args *instance) {
	extern := r.externName()
	d := l.describe(s, r)
	name := extern.check(d.sort)
	var m member
	switch {
	case args != nil:
		var ok bool
		if m, ok = args.members[name]; !ok {
			fail("missing import named `%s`", name)
		}
		l.match(m, d, name)
	case l.Host != nil:
		m = l.fromOutside(name, d)
	default:
		m = member{d.sort, l.fresh(d, name)}
	}
	if s.imported != nil {
		m = l.publish(s, name, m, "import")
	}
	s.imports.addUnique(name, m, "import")
	s.add(m.sort, m.item)
}

func (l *linker) exportItem(s *scope, r *reader) {
	extern := r.externName()
	k := r.sort()
	name := extern.check(k)
	m := member{k, l.external(s, k, r.U32())}
	if r.flag("an optional type") {
		d := l.describe(s, r)
		l.match(m, d, name)
		m.item = l.ascribe(m, d, name)
	}
	if s.imported != nil {
		m = l.publish(s, name, m, "export")
	}
	s.exports.addUnique(name, m, "export")
	s.add(k, m.item)
}

// ascribe returns an exported item with the type under which it is exported.
func (l *linker) ascribe(m member, d description, name string) any {
	switch item := m.item.(type) {
	case *instance:
		return l.evaluate(d.t.(*shape), nil, item, name).exports
	case *function: // the types have the names of this scope
		return &function{t: d.t.(*abi.FuncType), name: item.name, call: item.call, lifted: item.lifted}
	}
	if !l.CheckNames || !l.plan.dry { // guests need the original
		return m.item
	}
	return l.fresh(d, name)
}
