package component

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// A bundle has the header of a component. A custom section with its manifest follows, then a
// nested component for each dependency, and the main one last.
const (
	manifestName      = "wasmatrix-dependencies"
	customSection     = 0
	componentsSection = 4
)

// manifest is the JSON at the start of a bundle. Nodes store bundles, so its names never change.
type manifest struct {
	Dependencies []Dependency `json:"dependencies"`
	// Imports and Exports only describe the main component.
	Imports []string `json:"imports"`
	Exports []string `json:"exports"`
}

// Dependency is a component that satisfies imports of another one.
type Dependency struct {
	// Name selects the imports: a plain name, or NAMESPACE:PACKAGE[/INTERFACE][@VERSION].
	Name string `json:"name"`
	// Inherits lists what it may use of the other component's grants: see [fact.Inherits].
	Inherits []string `json:"inherits"`
	// Links has the name of its export for each import. [Bundle] sets it.
	Links map[string]string `json:"links"`

	Export string `json:"-"` // "" for the one that is named like the import
	Wasm   []byte `json:"-"`
}

// DependencyError explains why a dependency can't be bundled.
type DependencyError struct{ Name, Reason string }

func (e *DependencyError) Error() string { return "dependency " + e.Name + ": " + e.Reason }

// MisfitError means that the export of a dependency has another type than the import.
type MisfitError struct{ Dependency, Reason string }

func (e *MisfitError) Error() string {
	return fmt.Sprintf("the dependency %s doesn't fit the component (%s)", e.Dependency, e.Reason)
}

// IsBundle reports whether a file that starts with some bytes is a bundle.
func IsBundle(start []byte) bool {
	rest, ok := bytes.CutPrefix(start, append(slices.Clip(header), customSection))
	_, n := binary.Uvarint(rest)
	return ok && n > 0 && bytes.HasPrefix(rest[n:], appendSized(nil, []byte(manifestName)))
}

// DependenciesOf returns the dependencies of a bundle without their content. It reports false
// unless the start of the file has their whole list.
func DependenciesOf(start []byte) ([]Dependency, bool) {
	if !IsBundle(start) {
		return nil, false
	}
	_, text, _ := bytes.Cut(start, []byte(manifestName))
	var m manifest
	err := json.NewDecoder(bytes.NewReader(text)).Decode(&m)
	return m.Dependencies, err == nil
}

// Bundle returns one file with a component and its dependencies. It compares only names, and
// returns a [*DependencyError] if one of them is to blame.
func Bundle(main []byte, dependencies []Dependency) ([]byte, error) {
	m := manifest{Dependencies: slices.Clone(dependencies)}
	var err error
	if m.Imports, m.Exports, err = namesOf(main); err != nil {
		return nil, fmt.Errorf("the module can't have dependencies: %w", err)
	}
	taken := map[string]string{}
	for n := range m.Dependencies {
		d := &m.Dependencies[n]
		if err := d.link(m.Imports, taken); err != nil {
			return nil, &DependencyError{d.Name, err.Error()}
		}
	}
	text, err := json.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("bundle the dependencies: %w", err)
	}
	out := appendSized(append(slices.Clip(header), customSection), append(appendSized(nil, []byte(manifestName)), text...))
	for _, d := range dependencies {
		out = appendSized(append(out, componentsSection), d.Wasm)
	}
	return appendSized(append(out, componentsSection), main), nil
}

func appendSized(to, b []byte) []byte { return append(binary.AppendUvarint(to, uint64(len(b))), b...) }

func namesOf(wasm []byte) (imports, exports []string, err error) {
	if !bytes.HasPrefix(wasm, header) || IsBundle(wasm) {
		return nil, nil, &InvalidError{"it is not a component; build it for WASI 0.2, as with cargo build --target wasm32-wasip2"}
	}
	return ReadInterface(bytes.NewReader(wasm), int64(len(wasm)))
}

// link finds an export for each import that the dependency names. taken has the dependencies of
// the imports so far.
func (d *Dependency) link(imports []string, taken map[string]string) error {
	_, exports, err := namesOf(d.Wasm)
	if err != nil {
		return err
	}
	d.Links = map[string]string{}
	for _, name := range imports {
		if !d.selects(name) {
			continue
		}
		if other := taken[name]; other != "" {
			return fmt.Errorf("it satisfies the import %s, and so does %s; remove one, or give it a longer name", name, other)
		}
		wanted := name
		if d.Export != "" {
			wanted = d.Export
		}
		n := slices.Index(exports, wanted)
		if n < 0 {
			n = slices.IndexFunc(exports, func(e string) bool { return compatible(e) == compatible(wanted) })
		}
		if n < 0 {
			return fmt.Errorf("it doesn't export %s, only %s; check the file, or set `export`", wanted, listOf(exports))
		}
		d.Links[name], taken[name] = exports[n], d.Name
	}
	if len(d.Links) == 0 {
		own := slices.DeleteFunc(slices.Clone(imports), func(name string) bool { return strings.HasPrefix(name, "wasi:") })
		return fmt.Errorf("the component has no such import; beside WASI, it imports %s", listOf(own))
	}
	return nil
}

// selects reports whether the name of a dependency includes an import.
func (d *Dependency) selects(imported string) bool {
	name, version, _ := strings.Cut(d.Name, "@")
	base, _, _ := strings.Cut(imported, "@")
	return (base == name || strings.HasPrefix(base, name+"/")) &&
		(version == "" || compatible(base+"@"+version) == compatible(imported))
}

func listOf(names []string) string {
	const most = 8
	switch {
	case len(names) == 0:
		return "nothing"
	case len(names) > most:
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

// readManifest reads the body of a bundle's first section.
func readManifest(r *reader) (m manifest) {
	r.name()
	if err := json.Unmarshal(r.Bytes[r.At:], &m); err != nil {
		fail("the list of dependencies is damaged: %s", err)
	}
	return m
}

// supply is the export of a dependency.
type supply struct {
	member

	from string
}

// dependencies instantiates the dependencies of a bundle, and returns its main component.
func (l *linker) dependencies(bundle []byte) (main []byte, err error) {
	all := readerAt(bundle, len(header)+1)
	next := func() []byte {
		if all.Byte() != componentsSection {
			fail("a component of the bundle is missing")
		}
		return all.sized().Bytes
	}
	supplied := map[string]supply{}
	for _, d := range readManifest(all.sized()).Dependencies {
		l.dependency = &d
		exports := l.component(&component{body: next()}, nil, abi.Host).exports
		if len(l.missing) > 0 {
			return nil, &MissingError{Imports: l.missing, Dependency: d.Name}
		}
		for _, name := range slices.Sorted(maps.Keys(d.Links)) {
			m, ok := exports.members[d.Links[name]]
			if !ok {
				fail("the dependency %s has no export named `%s`", d.Name, d.Links[name])
			}
			supplied[name] = supply{m, d.Name}
		}
	}
	l.dependency, l.supplied = nil, supplied
	main = next()
	all.end()
	return main, nil
}

// fromOutside returns what a dependency or the host provides for an import.
func (l *linker) fromOutside(name string, d description) member {
	if s, ok := l.supplied[name]; ok {
		defer func() {
			switch p := recover().(type) {
			case nil:
			case *InvalidError:
				panic(&MisfitError{s.from, p.Reason})
			default:
				panic(p)
			}
		}()
		l.match(s.member, d, name)
		return s.member
	}
	item := l.fromHost(name, d)
	if i, ok := item.(*instance); ok && l.dependency != nil {
		item = restricted(i, func(function string) bool { return fact.Inherits(l.dependency.Inherits, name, function) })
	}
	return member{d.sort, item}
}

// restricted returns an interface of the host in which only inherited functions have grants. That
// belongs to the function and not to its caller, so it also holds if a dependency exports it.
func restricted(i *instance, inherited func(function string) bool) *instance {
	to := newInstance()
	for _, name := range i.names {
		m := i.members[name]
		if f, ok := m.item.(*function); ok && f.call != nil && !inherited(name) {
			m.item = &function{t: f.t, name: f.name, call: func(ctx context.Context, c *abi.Call) {
				c.Restricted = true
				f.call(ctx, c)
				c.Restricted = false
			}}
		}
		to.add(name, m)
	}
	return to
}
