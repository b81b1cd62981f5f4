package component

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// Plan says how to instantiate a component.
type Plan struct {
	Program *abi.Program
	// Modules are the core modules. Their imports are renamed: they come from the module with the
	// builtins, or from the core instance whose number is the name of the module.
	Modules [][]byte
	// Instances are the core instances in the order in which they start, as indices of modules.
	Instances []int
	// Builtins are the functions that the host provides, named after their index.
	Builtins []*abi.Builtin
	// Imports and Exports are the names of the component's imports and exports.
	Imports, Exports []string

	builtins  string                 // the name of the module with the builtins
	functions int                    // canonical definitions
	exported  map[string]*abi.Lifted // functions by interface and name
	dry       bool
	copies    map[string]int // modules by their original and links
}

// Export returns a function of an exported interface, for example run of wasi:cli/run@0.2.0. Any
// compatible version of the interface matches. iface is empty for a function outside of
// interfaces. It returns nil if there is none.
func (p *Plan) Export(iface, name string) *abi.Lifted {
	return p.exported[join(compatible(iface), name)]
}

func (p *Plan) finish(s *scope) {
	p.Imports, p.Exports = s.imports.names, s.exports.names
	p.exported = map[string]*abi.Lifted{}
	for name, m := range s.exports.members {
		switch item := m.item.(type) {
		case *function:
			p.exported[name] = item.lifted
		case *instance:
			for f, m := range item.members {
				if item, ok := m.item.(*function); ok {
					p.exported[join(compatible(name), f)] = item.lifted
				}
			}
		}
	}
}

// instantiateCore adds a core instance to the plan.
func (l *linker) instantiateCore(m *module, args map[string]*coreInstance) *coreInstance {
	items := make([]*coreItem, len(m.imports))
	for n, i := range m.imports {
		l.spend(1)
		from, ok := args[i.module]
		if !ok {
			fail("missing module instantiation argument named `%s`", i.module)
		}
		item := from.export(i.name)
		if item == nil {
			fail("module instantiation argument `%s` does not export an item named `%s`", i.module, i.name)
		}
		if !item.t.fits(i.t) {
			fail("type mismatch for export `%s` of module instantiation argument `%s`", i.name, i.module)
		}
		items[n] = item
	}
	p := l.plan
	if len(p.Instances) >= maxCoreInstances {
		fail("the component has more than %d core instances", maxCoreInstances)
	}
	copied := 0
	if !p.dry && m.bytes != nil { // it is nil if the host doesn't provide the module
		copied = l.copyModule(m, items)
	}
	p.Instances = append(p.Instances, copied)
	return &coreInstance{module: m, number: len(p.Instances) - 1}
}

// copyModule adds a module to the plan, with its imports renamed after their source.
func (l *linker) copyModule(m *module, items []*coreItem) int {
	p := l.plan
	links := make([]string, 0, 2*len(items))
	for _, item := range items {
		if item.builtin == nil {
			links = append(links, cmp.Or(item.module, strconv.Itoa(item.instance)), item.name)
			continue
		}
		l.checkRuns(item.builtin)
		if item.builtin.slot < 0 {
			item.builtin.slot = len(p.Builtins)
			p.Builtins = append(p.Builtins, item.builtin.Builtin)
		}
		links = append(links, l.Builtins, strconv.Itoa(item.builtin.slot))
	}
	key := fmt.Sprintf("%p %q", &m.bytes[0], links)
	if n, ok := p.copies[key]; ok {
		return n
	}
	size := len(m.bytes) + len(strings.Join(links, "12345"))
	if l.room -= size; l.room < 0 {
		fail("the component instantiates copies of its modules that have more than %d times its size", maxGrowth)
	}
	if p.copies == nil {
		p.copies = map[string]int{}
	}
	p.copies[key] = len(p.Modules)
	p.Modules = append(p.Modules, m.rename(links, size))
	return len(p.Modules) - 1
}

// rename returns the module with other names for its imports.
func (m *module) rename(links []string, size int) []byte {
	out := append(make([]byte, 0, size), coreHeader...)
	for all := readerAt(m.bytes, len(coreHeader)); all.More(); {
		start := all.At
		id := all.Byte()
		body := all.Take(all.U32())
		if id != 2 {
			out = append(out, m.bytes[start:all.At]...)
			continue
		}
		imports := binary.AppendUvarint(nil, uint64(len(m.imports)))
		for n, i := range m.imports {
			for _, name := range links[2*n : 2*n+2] {
				imports = append(binary.AppendUvarint(imports, uint64(len(name))), name...)
			}
			imports = append(imports, body[i.at:i.end]...)
		}
		out = append(binary.AppendUvarint(append(out, id), uint64(len(imports))), imports...)
	}
	return out
}
