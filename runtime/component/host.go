package component

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// Host is what the host provides to components: interfaces with their types, and functions.
type Host struct{ interfaces map[string]*instance }

// otherType ends the name of a second function that guests import under the name before it. Copies
// of a draft can differ, although they have the same version.
const otherType = "-other-type"

// NewHost returns a host. Each definition is a component that imports interfaces. Functions are
// named after their interface without its version, for example wasi:cli/stdin#get-stdin. If
// versions differ, the name contains the version or its compatible part:
// wasi:cli/stdin@0.3#read-via-stream. Functions of the interfaces that are not in the map are not
// provided.
func NewHost(functions map[string]abi.HostFunc, definitions ...[]byte) (host *Host, err error) {
	defer recovered(&err)
	host = &Host{interfaces: map[string]*instance{}}
	unknown := maps.Clone(functions)
	for _, definition := range definitions {
		l := newLinker(definition, Config{})
		for name, m := range l.component(&component{body: definition}, nil, abi.Host).imports.members {
			i, ok := m.item.(*instance)
			if !ok {
				continue
			}
			base, _, _ := strings.Cut(name, "@")
			for f, m := range i.members {
				offered, ok := m.item.(*function)
				if !ok {
					continue
				}
				for _, key := range []string{base + "#" + f, compatible(name) + "#" + f, name + "#" + f} {
					if call := functions[key]; call != nil {
						offered.call = call
						delete(unknown, key)
					}
				}
				if offered.call == nil {
					delete(i.members, f)
				}
			}
			host.interfaces[name] = i
			if _, version, _ := strings.Cut(name, "@"); host.interfaces[compatible(name)] == nil || !strings.Contains(version, "-") {
				host.interfaces[compatible(name)] = i // a release goes before its candidates
			}
		}
	}
	for name := range unknown {
		return nil, fmt.Errorf("%s is not part of any interface", name)
	}
	return host, nil
}

// MissingError lists the imports of a component that the host doesn't provide: interfaces such as
// wasi:http/types@0.2.0, and functions such as wasi:io/streams@0.2.0#[method]input-stream.read.
type MissingError struct {
	Imports    []string
	Dependency string // that has the imports, or ""
}

func (e *MissingError) Error() string { return "missing imports: " + strings.Join(e.Imports, ", ") }

// ofHost stands for the imports of a component type if the host provides them.
var ofHost = newInstance()

// fromHost returns what the host provides for an import of the component.
func (l *linker) fromHost(name string, d description) any {
	if d.sort == types && d.t != nil { // it only gives a known type a name
		return d.t
	}
	i, ok := l.Host.interfaces[name]
	if !ok {
		i, ok = l.Host.interfaces[compatible(name)]
	}
	if !ok || d.sort != instances {
		item := l.fresh(d, name)
		if !onlyNamesTypes(item) {
			l.missing = append(l.missing, name)
		}
		return item
	}
	l.lenient = true
	defer func() { l.lenient = false }()
	return l.evaluate(d.t.(*shape), nil, i, name).exports
}

// onlyNamesTypes reports whether an item is an interface with types of values, and nothing that a
// host could provide.
func onlyNamesTypes(item any) bool {
	i, ok := item.(*instance)
	return ok && len(i.names) > 0 && !slices.ContainsFunc(i.names, func(name string) bool {
		_, isValue := i.members[name].item.(*abi.Type)
		return !isValue
	})
}
