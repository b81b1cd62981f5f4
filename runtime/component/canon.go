package component

import (
	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// builtin is a function that the host provides to core modules. The plan includes it when a core
// module imports it.
type builtin struct {
	*abi.Builtin

	slot int // its number in the plan, or -1
}

// canon evaluates a canonical definition: a function at the border between core modules and
// components.
func (l *linker) canon(s *scope, r *reader) {
	if l.plan.functions++; l.plan.functions > maxFunctions {
		fail("the component defines more than %d functions at the border to its core modules", maxFunctions)
	}
	var b *abi.Builtin
	switch form := r.Byte(); form {
	case 0:
		l.lift(s, r)
		return
	case 1:
		b = l.lower(s, r)
	case 2, 4:
		t := at[*abi.Resource](s, types, r.U32())
		if t.Part != s.part || s.part == abi.Host {
			fail("type index is not a resource defined in this component")
		}
		if b = abi.ResourceRep(s.part, t); form == 2 {
			b = abi.NewResource(s.part, t)
		}
	case 3:
		b = abi.DropResource(s.part, at[*abi.Resource](s, types, r.U32()))
	default:
		b = l.async(s, r, form)
	}
	s.add(coreFuncs, &coreItem{t: typeOf(b), builtin: &builtin{b, -1}})
}

func typeOf(b *abi.Builtin) coreType {
	return coreType{kind: coreFunc, params: string(b.Params), results: string(b.Results)}
}

// lift turns a core function into a function of the component.
func (l *linker) lift(s *scope, r *reader) {
	if k := r.Byte(); k != 0 {
		fail("invalid leading byte (%#x) for a function to lift", k)
	}
	n := r.U32()
	o, more := l.options(s, r)
	t := at[*abi.FuncType](s, types, r.U32())
	params, results := t.Lift()
	if more.async {
		results = nil
		if more.callback != nil {
			results = []api.ValueType{api.ValueTypeI32}
			o.Callback = l.coreFunc(s, *more.callback, coreType{params: "\x7f\x7f\x7f", results: "\x7f"})
		}
	}
	more.check(t)
	lifted := &abi.Lifted{
		Type: t, Options: o, Core: l.coreFunc(s, n, coreType{params: string(params), results: string(results)}),
	}
	if more.post != nil {
		if more.async {
			fail("canonical option `post-return` can't be combined with `async`")
		}
		o.PostReturn = l.coreFunc(s, *more.post, coreType{params: string(results)})
	}
	memory := t.NeedsMemory()
	if more.async { // the result is passed to another function
		memory = t.Has(abi.HasPointer) || t.ParamsInMemory()
	}
	l.needs(o, memory, t.Params, t.ParamsInMemory())
	s.add(funcs, &function{t: t, lifted: lifted})
}

// lower turns a function of a component into one that core modules can import.
func (l *linker) lower(s *scope, r *reader) *abi.Builtin {
	if k := r.Byte(); k != 0 {
		fail("invalid leading byte (%#x) for a function to lower", k)
	}
	f := at[*function](s, funcs, r.U32())
	o, more := l.options(s, r)
	if more.post != nil || more.callback != nil {
		fail("canonical options `post-return` and `callback` are not allowed on a lowered function")
	}
	more.check(f.t)
	memory := f.t.NeedsMemory()
	if more.async {
		memory = memory || f.t.Result != nil || f.t.AsyncParamsInMemory()
	}
	l.needs(o, memory, []abi.Field{{Type: f.t.Result}}, false)
	if f.lifted != nil {
		return abi.LowerLifted(o, f.lifted)
	}
	return abi.LowerHost(f.t, o, f.call)
}

// needs checks that a function has the options that its type requires. received are the values that
// others pass to the component.
func (l *linker) needs(o *abi.Options, memory bool, received []abi.Field, inMemory bool) {
	allocates := inMemory
	for _, f := range received {
		allocates = allocates || f.Type.Has(abi.HasPointer)
	}
	switch {
	case memory && o.Memory == nil:
		fail("canonical option `memory` is required")
	case allocates && o.Realloc == nil:
		fail("canonical option `realloc` is required")
	}
}

// checkRuns fails if a component uses a builtin of which only the type is known.
func (l *linker) checkRuns(b *builtin) {
	if !l.plan.dry && !b.Runs() {
		fail("the component uses threads, which are not supported yet")
	}
}

// moreOptions are options that can only be checked together with the type of the function. post and
// callback are indices of core functions.
type moreOptions struct {
	post, callback *uint32
	async          bool
}

func (o moreOptions) check(t *abi.FuncType) {
	if o.async && !t.Async {
		fail("the `async` canonical option requires an async function type")
	}
	if o.callback != nil && !o.async {
		fail("cannot specify callback without async")
	}
}

// options reads how a function passes values.
func (l *linker) options(s *scope, r *reader) (o *abi.Options, more moreOptions) {
	o = &abi.Options{Part: s.part}
	encoded := false
	for range r.count() {
		l.spend(1)
		switch option := r.Byte(); option {
		case 0, 1, 2:
			if encoded {
				fail("canonical encoding option conflicts with a previous one")
			}
			encoded, o.Encoding = true, abi.Encoding(option)
		case 3:
			if o.Memory != nil {
				fail("canonical option `memory` is specified more than once")
			}
			o.Memory = l.memory(s, r.U32())
		case 4:
			if o.Realloc != nil {
				fail("canonical option `realloc` is specified more than once")
			}
			o.Realloc = l.coreFunc(s, r.U32(), coreType{params: "\x7f\x7f\x7f\x7f", results: "\x7f"})
		case 5:
			if more.post != nil {
				fail("canonical option `post-return` is specified more than once")
			}
			n := r.U32()
			more.post = &n
		case 6:
			if more.async {
				fail("canonical option `async` is specified more than once")
			}
			more.async, o.Async = true, true
		case 7:
			if more.callback != nil {
				fail("canonical option `callback` is specified more than once")
			}
			n := r.U32()
			more.callback = &n
		default:
			fail("invalid leading byte (%#x) for a canonical option", option)
		}
	}
	if o.Realloc != nil && o.Memory == nil {
		fail("canonical option `realloc` requires `memory` to also be specified")
	}
	return o, more
}

func (l *linker) memory(s *scope, i uint32) *abi.CoreMemory {
	m := at[*coreItem](s, sort(coreMemory), i)
	if m.t.flags != 0 {
		fail("canonical option `memory` requires a 32-bit memory that is not shared")
	}
	return l.plan.Program.Memory(m.instance, m.name)
}

// coreFunc returns a core function that the host calls. It must have the given type.
func (l *linker) coreFunc(s *scope, i uint32, t coreType) *abi.CoreFunc {
	f := at[*coreItem](s, coreFuncs, i)
	if f.t != t {
		fail("core function %d has the wrong type: expected parameters %x and results %x, found %x and %x",
			i, t.params, t.results, f.t.params, f.t.results)
	}
	if f.builtin != nil {
		l.checkRuns(f.builtin)
		return &abi.CoreFunc{Builtin: f.builtin.Builtin}
	}
	return l.plan.Program.Func(f.instance, f.name)
}
