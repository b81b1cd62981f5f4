package component

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// Compilers that know nothing about components write core modules that follow the canonical ABI.
// The names of their imports and exports are those of interfaces and functions, and custom sections
// have the types. Each such section is a component that only describes a world.
const (
	worldSection    = "component-type" // the start of its name
	encodingSection = "wit-component-encoding"
	// In version 4 of the format, the component has the version and the encoding of strings in its
	// encodingSection. In version 3, they and the name of the world come before the component.
	encodingVersion, prefixedVersion = 4, 3

	rootModule   = "$root" // has the imported functions that belong to no interface
	dropPrefix   = "[resource-drop]"
	postPrefix   = "cabi_post_"
	reallocName  = "cabi_realloc"
	memoryName   = "memory"
	sectionStart = 8
)

// The functions without parameters and results that a module for WASI preview 1 may export.
const (
	StartFunction = "_start"
	InitFunction  = "_initialize"
)

// HasWorlds reports whether a core module has sections with the types of its imports and exports.
func HasWorlds(module []byte) bool {
	var ignored error // whoever reads the module next explains it
	defer recovered(&ignored)
	worlds, _ := readWorlds(module)
	return len(worlds) > 0
}

// readWorlds returns the sections of a module that describe worlds, and whether it has a start
// section.
func readWorlds(module []byte) (worlds [][]byte, starts bool) {
	for all := readerAt(module, len(coreHeader)); all.More(); {
		id, r := all.Byte(), all.sized()
		if id == 0 && strings.HasPrefix(r.name(), worldSection) {
			worlds = append(worlds, r.Rest())
		}
		starts = starts || id == sectionStart
	}
	return worlds, starts
}

// moduleLinker links a core module as the only core instance of a component.
type moduleLinker struct {
	*linker

	module *module
	part   int
	// What the worlds import and export, by INTERFACE#NAME or only NAME.
	imports, exports map[string]declared
}

// declared is a function or type of a world.
type declared struct {
	item     any
	encoding abi.Encoding
}

// LinkModule is like [Link] for a core module with worlds. Only what the module really imports must
// be provided, since its worlds usually have much more. The plan also exports [StartFunction] and
// [InitFunction], if the module does.
func LinkModule(wasm []byte, cfg Config) (plan *Plan, err error) {
	if cfg.Host == nil {
		cfg.Host = &Host{}
	}
	defer recovered(&err)
	l := &moduleLinker{linker: newLinker(wasm, cfg), imports: map[string]declared{}, exports: map[string]declared{}}
	l.module, l.part = l.parseModule(wasm), l.plan.Program.AddPart(abi.Host)
	worlds, starts := readWorlds(wasm)
	if starts { // the host can only use the memory once the instance exists
		fail("the module has a start section, which could call the host too early")
	}
	for _, world := range worlds {
		l.addWorlds(world)
	}
	l.missing = nil
	items := make([]*coreItem, len(l.module.imports))
	for n, i := range l.module.imports {
		items[n] = l.provide(i)
	}
	if len(l.missing) > 0 {
		return nil, &MissingError{Imports: l.missing}
	}
	l.plan.Instances = []int{l.copyModule(l.module, items)}
	l.liftExports()
	return l.plan, nil
}

// addWorlds adds the imports and exports of the world in a section.
func (l *moduleLinker) addWorlds(section []byte) {
	body, only, encoding := openSection(section)
	var worlds []*shape
	l.dry(func() {
		types := l.component(&component{body: body}, nil, abi.Host).exports
		for _, name := range types.names {
			t, ok := types.members[name].item.(*shape)
			if !ok {
				continue
			}
			inner := l.evaluate(t, nil, nil, "").exports
			for _, name := range inner.names {
				if c, ok := inner.members[name].item.(*component); ok && c.shape != nil && (only == "" || worldName(name) == only) {
					worlds = append(worlds, c.shape)
				}
			}
		}
	})
	for _, world := range worlds {
		s := l.evaluate(world, ofHost, nil, "")
		l.collect(l.imports, "", s.imports, encoding)
		l.collect(l.exports, "", s.exports, encoding)
	}
}

// worldName returns NAME for PACKAGE/NAME@VERSION. The type around a world has this name, too,
// unless it holds a whole package, as in Spin's SDK 2.
func worldName(qualified string) string {
	_, name, _ := strings.Cut(qualified, "/")
	name, _, _ = strings.Cut(name, "@")
	return name
}

// openSection returns the component in a section, and how its functions pass strings. If the
// component may have several worlds, it also returns the name of the module's.
func openSection(section []byte) (body []byte, world string, _ abi.Encoding) {
	const utf8, lastEncoding = 0, 2
	encoding := byte(utf8)
	switch r := readerAt(section, 0); {
	case bytes.HasPrefix(section, header):
		for body, r.At = section, len(header); r.More(); {
			if id, custom := r.Byte(), r.sized(); id == 0 && custom.name() == encodingSection {
				if version := custom.Byte(); version != encodingVersion {
					fail("a section %s has the unknown format %d", worldSection, version)
				}
				encoding = custom.Byte()
			}
		}
	case r.Byte() == prefixedVersion:
		encoding, world = r.Byte(), r.name()
		body = section[r.At:]
	default:
		fail("a section %s has the unknown format %d", worldSection, section[0])
	}
	if encoding > lastEncoding {
		fail("a section %s has the unknown encoding %d of strings", worldSection, encoding)
	}
	return body, world, abi.Encoding(encoding)
}

// collect adds the members of an instance, and of the interfaces in it. If several worlds have a
// name, the first one counts for which the host provides it.
func (l *moduleLinker) collect(to map[string]declared, path string, i *instance, encoding abi.Encoding) {
	for _, name := range i.names {
		l.spend(1 + len(path)/bytesPerStep)
		item := i.members[name].item
		if inner, ok := item.(*instance); ok && path == "" {
			l.collect(to, name, inner, encoding)
			continue
		}
		key := join(path, name)
		if f, ok := to[key].item.(*function); to[key].item == nil || ok && f.call == nil {
			to[key] = declared{item, encoding}
		}
	}
}

// bytesPerStep is how many bytes of a copied name count as one step of the effort.
const bytesPerStep = 100

// provide returns the function for an import of the module. It returns nil if that is missing.
func (l *moduleLinker) provide(i coreImport) *coreItem {
	if i.t.kind == coreFunc && l.Native != nil && l.Native(i.module, i.name, []byte(i.t.params), []byte(i.t.results)) {
		return &coreItem{module: i.module, name: i.name}
	}
	iface := i.module
	if iface == rootModule {
		iface = ""
	}
	name, drops := strings.CutPrefix(i.name, dropPrefix)
	d := l.imports[join(iface, name)]
	var b *abi.Builtin
	if r, ok := d.item.(*abi.Resource); ok && drops {
		b = abi.DropResource(l.part, r)
	} else if f, ok := d.item.(*function); ok && !drops && f.call != nil {
		o := l.moduleOptions(d.encoding)
		l.needs(o, f.t.NeedsMemory(), []abi.Field{{Type: f.t.Result}}, false)
		b = abi.LowerHost(f.t, o, f.call)
	} else {
		l.missing = append(l.missing, join(i.module, i.name))
		return nil
	}
	if typeOf(b) != i.t {
		fail("the import `%s` doesn't have the type that its world declares", join(i.module, i.name))
	}
	return &coreItem{t: i.t, builtin: &builtin{b, -1}}
}

// moduleOptions returns how the module passes values.
func (l *moduleLinker) moduleOptions(encoding abi.Encoding) *abi.Options {
	o := &abi.Options{Part: l.part, Encoding: encoding}
	if t, ok := l.module.exports[memoryName]; ok && t.kind == coreMemory && t.flags == 0 {
		o.Memory = l.plan.Program.Memory(0, memoryName)
		o.Realloc = l.exportedFunc(reallocName, coreType{params: "\x7f\x7f\x7f\x7f", results: "\x7f"})
	}
	return o
}

// exportedFunc returns a function of the module, or nil. It must have the given type.
func (l *moduleLinker) exportedFunc(name string, want coreType) *abi.CoreFunc {
	t, ok := l.module.exports[name]
	if !ok {
		return nil
	}
	if t != want {
		fail("the export `%s` has the wrong type", name)
	}
	return l.plan.Program.Func(0, name)
}

// liftExports adds the functions of the worlds that the module exports to the plan.
func (l *moduleLinker) liftExports() {
	plain := declared{item: &function{t: must(abi.NewFunc(nil, nil, false))}}
	l.exports[StartFunction], l.exports[InitFunction] = plain, plain
	p := l.plan
	p.exported = map[string]*abi.Lifted{}
	for _, name := range slices.Sorted(maps.Keys(l.module.exports)) {
		d := l.exports[name]
		f, ok := d.item.(*function)
		if !ok {
			continue
		}
		params, results := f.t.Lift()
		o := l.moduleOptions(d.encoding)
		o.PostReturn = l.exportedFunc(postPrefix+name, coreType{params: string(results)})
		l.needs(o, f.t.NeedsMemory(), f.t.Params, f.t.ParamsInMemory())
		core := l.exportedFunc(name, coreType{params: string(params), results: string(results)})
		outer, function, inInterface := strings.Cut(name, "#")
		if inInterface {
			name = join(compatible(outer), function)
		}
		p.exported[name] = &abi.Lifted{Type: f.t, Options: o, Core: core}
		p.Exports = append(p.Exports, outer)
	}
	p.Exports = slices.Compact(p.Exports)
}
