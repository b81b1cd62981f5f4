package component

import "github.com/wasmatrix/wasmatrix/runtime/component/abi"

// sort is what an index refers to. Each sort has an index space of its own.
type sort byte

const (
	coreFuncs     = sort(coreFunc)
	coreTypes     = sort(coreTag) + 1
	coreModules   = coreTypes + 1
	coreInstances = coreModules + 1
	funcs         = coreInstances + 1
	types         = funcs + 1
	components    = types + 1
	instances     = components + 1
	sorts         = instances + 1
)

var sortNames = [sorts]string{
	"core function", "core table", "core memory", "core global", "core tag", "core type", "core module", "core instance",
	"function", "type", "component", "instance",
}

// sort reads a sort.
func (r *reader) sort() sort {
	switch k := r.Byte(); k {
	case 0:
		return r.coreSort()
	case 1:
		return funcs
	case 2:
		fail("values as imports and exports are not part of the component model yet")
	case 3:
		return types
	case 4:
		return components
	case 5:
		return instances
	default:
		fail("invalid leading byte (%#x) for a sort", k)
	}
	return 0
}

func (r *reader) coreSort() sort {
	switch k := r.Byte(); k {
	case 0, 1, 2, 3, 4:
		return sort(k)
	case 0x10:
		return coreTypes
	case 0x11:
		return coreModules
	case 0x12:
		return coreInstances
	default:
		fail("invalid leading byte (%#x) for a core sort", k)
	}
	return 0
}

// scope holds the definitions of a component, a component type or an instance type while it is
// evaluated. The items of a space have the type that belongs to their sort:
//
//	core functions to tags    *coreItem
//	core types                coreType or *module
//	core modules              *module
//	core instances            *coreInstance
//	functions                 *function
//	types                     *abi.Type, *abi.FuncType, *abi.Resource or *shape
//	components                *component
//	instances                 *instance
type scope struct {
	outer  *scope
	isType bool // it is a component type or an instance type
	part   int  // the number of the component instance
	path   string
	spaces [sorts][]any

	foreign          bool // it refers to resource types outside of it
	imports, exports *instance
	// Named types are known while the scope is checked, and nil when it is instantiated. Exports may
	// use all of them.
	imported, exported *names
}

func (s *scope) add(k sort, item any) { s.spaces[k] = append(s.spaces[k], item) }

// at returns an item of a scope. T must belong to the sort.
func at[T any](s *scope, k sort, i uint32) T {
	item, ok := indexed(s.spaces[k], i, sortNames[k]).(T)
	if !ok {
		fail("%s index %d is not of the expected kind", sortNames[k], i)
	}
	return item
}

// instance is a component instance, seen from outside.
type instance struct {
	names   []string // in their order
	members map[string]member
	keys    map[string]string // names by strongKey
}

// member is an export of an instance, or an import or export of a component.
type member struct {
	sort sort
	item any
}

func newInstance() *instance { return &instance{members: map[string]member{}} }

func (i *instance) add(name string, m member) {
	i.names = append(i.names, name)
	i.members[name] = m
}

// component is a component that can be instantiated, or the type of one.
type component struct {
	body  []byte // nil if only the type is known
	outer *scope
	shape *shape
}

// function is a function of a component or of the host.
type function struct {
	t      *abi.FuncType
	name   string       // of the host's function
	call   abi.HostFunc // of the host; nil if only the type is known
	lifted *abi.Lifted  // of a component
}

// shape is the type of a component or instance. It is evaluated anew for each use, as each use may
// have other resource types.
type shape struct {
	instance bool
	body     []byte
	outer    *scope
	foreign  bool // it refers to resource types outside of it
}
