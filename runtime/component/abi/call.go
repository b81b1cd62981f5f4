package abi

import (
	"context"
	"errors"
	"runtime"

	"github.com/tetratelabs/wazero/api"
)

// Builtin is a function that the host provides to core modules.
type Builtin struct {
	Params, Results []api.ValueType

	run func(ctx context.Context, g *Guest, stack []uint64)
}

// Runs reports whether the builtin is implemented. Others have only a type, for validation.
func (b *Builtin) Runs() bool { return b.run != nil }

// errNoGuest ends code that runs outside of a guest, such as that of a closed one.
var errNoGuest = errors.New("the function was not called by a running component")

// Call implements [api.GoModuleFunc].
func (b *Builtin) Call(ctx context.Context, _ api.Module, stack []uint64) {
	c, ok := ctx.(*guestContext)
	if !ok {
		panic(errNoGuest)
	}
	b.run(ctx, c.guest, stack)
}

var one = []api.ValueType{api.ValueTypeI32}

// NewResource returns the builtin resource.new, with which a component instance creates handles.
func NewResource(p int, r *Resource) *Builtin {
	return &Builtin{one, one, func(_ context.Context, g *Guest, stack []uint64) {
		from := g.caller(p)
		stack[0] = uint64(g.open(from, handle{resource: r, content: content{number: uint32(stack[0])}, own: true}))
	}}
}

// ResourceRep returns the builtin resource.rep, which returns the number that a resource was
// created with.
func ResourceRep(p int, r *Resource) *Builtin {
	return &Builtin{one, one, func(_ context.Context, g *Guest, stack []uint64) {
		stack[0] = uint64(g.parts[p].lookup(uint32(stack[0]), r).content.number)
	}}
}

// DropResource returns the builtin resource.drop, which closes a handle.
func DropResource(p int, r *Resource) *Builtin {
	return &Builtin{one, nil, func(ctx context.Context, g *Guest, stack []uint64) {
		g.drop(ctx, g.caller(p), uint32(stack[0]), r)
	}}
}

// caller returns the component instance that calls the host, if it may.
func (g *Guest) caller(p int) *part {
	from := &g.parts[p]
	if from.closed {
		trap("cannot leave component instance")
	}
	return from
}

// HostFunc is a function of the host. It reads its arguments, then writes the result.
type HostFunc func(ctx context.Context, c *Call)

// Call is a call of a component to the host or to another component.
type Call struct {
	Guest *Guest
	// Restricted is set while a function of the host runs for a caller with fewer rights.
	Restricted bool

	from, to end
	params   Value
	slot     Slot
	loans    []loan // handles of the caller that the callee has borrowed
	borrowed int    // handles that the callee has to drop
	// Values that take few core values are passed in these buffers.
	given, passed, returned [maxFlatBytes]byte
	stack                   [MaxFlat + 1]uint64
}

// Arg returns an argument.
func (c *Call) Arg(i int) Value { return c.params.Field(i) }

// Result returns the place for the result.
func (c *Call) Result() Slot { return c.slot }

// keptLoans is the number of loans for which a [Call] keeps the memory.
const keptLoans = 16

// begin returns the state for a new call. It is reused, so that calls allocate nothing.
func (g *Guest) begin() *Call {
	if g.depth == len(g.calls) {
		g.calls = append(g.calls, &Call{Guest: g})
	}
	g.depth++
	return g.calls[g.depth-1]
}

// setEnd sets the end of a call. Assigning the whole struct would copy it twice.
func (c *Call) setEnd(ctx context.Context, e *end, p int, o *Options) {
	e.ctx, e.guest, e.part, e.options, e.call = ctx, c.Guest, &c.Guest.parts[p], o, c
}

func (g *Guest) end(c *Call) {
	g.returnLoans(c.loans)
	if c.loans = c.loans[:0]; cap(c.loans) > keptLoans {
		c.loans = nil
	}
	g.depth--
}

// LowerHost returns the builtin with which a component calls a function of the host.
func LowerHost(t *FuncType, o *Options, f HostFunc) *Builtin {
	if o.Async {
		return lowerAsync(t, o, func(ctx context.Context, s *subtask) { s.callHost(ctx, f) })
	}
	return lower(t, o, func(ctx context.Context, c *Call) { f(ctx, c) })
}

// LowerLifted returns the builtin with which a component calls another one.
func LowerLifted(o *Options, f *Lifted) *Builtin {
	switch {
	case o.Async:
		return lowerAsync(f.Type, o, func(ctx context.Context, s *subtask) { s.callLifted(ctx, f) })
	case f.Type.Async:
		return lower(f.Type, o, func(ctx context.Context, c *Call) { c.await(ctx, f) })
	case f.Type.numbers && f.Options.PostReturn == nil:
		return lowerNumbers(o, f)
	}
	return lower(f.Type, o, func(ctx context.Context, c *Call) {
		g, from, to := c.Guest, o.Part, f.Options.Part
		caller := g.enter(from, to)
		c.invoke(ctx, f, c.params.copyTo, c.receive)
		g.leave(from, to, caller)
	})
}

// lowerNumbers is a faster version for functions that only pass numbers.
func lowerNumbers(o *Options, f *Lifted) *Builtin {
	params, results := f.Type.Lower()
	size := max(len(params), len(results))
	return &Builtin{params, results, func(ctx context.Context, g *Guest, stack []uint64) {
		g.caller(o.Part)
		caller := g.enter(o.Part, f.Options.Part)
		for i := range f.Type.Params {
			stack[i] = f.Type.Params[i].Type.convert(stack[i])
		}
		g.run(ctx, f.Core, stack[:size])
		if f.Type.Result != nil {
			stack[0] = f.Type.Result.convert(stack[0])
		}
		g.leave(o.Part, f.Options.Part, caller)
	}}
}

func lower(t *FuncType, o *Options, call HostFunc) *Builtin {
	params, results := t.Lower()
	inMemory := t.resultInMemory()
	return &Builtin{params, results, func(ctx context.Context, g *Guest, stack []uint64) {
		c := g.begin()
		g.caller(o.Part)
		c.setEnd(ctx, &c.from, o.Part, o)
		c.readParams(t, stack, t.params.tooFlat)
		if t.Result != nil {
			c.slot = Slot{t.Result, viewOf(c.returned[:]), &c.from}
			if inMemory {
				c.slot.at = viewOf(c.from.aligned(uint32(stack[len(params)-1]), t.Result))
			}
		}
		call(ctx, c)
		if t.Result != nil && !inMemory {
			t.Result.spread(c.returned[:], stack)
		}
		g.end(c)
	}}
}

// receive passes the result of the callee to the caller. There may be none.
func (c *Call) receive(v Value) {
	if v.t != nil {
		v.copyTo(c.slot)
	}
}

// readParams finds the parameters that the caller passes.
func (c *Call) readParams(t *FuncType, stack []uint64, inMemory bool) {
	c.params = Value{t.params, viewOf(c.given[:]), &c.from}
	if inMemory {
		c.params.at = viewOf(c.from.aligned(uint32(stack[0]), t.params))
	} else {
		t.params.gather(c.given[:], stack)
	}
}

// Lifted is a function that a component exports.
type Lifted struct {
	Type    *FuncType
	Core    *CoreFunc
	Options *Options
}

// Call calls a function that a component exports. The host writes the arguments and reads the
// result. It returns an error if the guest traps or exits. Asynchronous functions may continue
// after they have returned their result: see [Guest.Finish].
func (g *Guest) Call(ctx context.Context, f *Lifted, args func(Slot), result func(Value)) (err error) {
	defer recovered(&err)
	ctx = g.In(ctx)
	if args == nil {
		args = func(Slot) {}
	}
	if result == nil || f.Type.Result == nil {
		result = func(Value) {}
	}
	if f.Type.Async {
		g.await(ctx, f, args, result)
		return nil
	}
	c := g.begin()
	caller := g.enter(Host, f.Options.Part)
	c.invoke(ctx, f, args, result)
	g.leave(Host, f.Options.Part, caller)
	g.end(c)
	return nil
}

// await calls an asynchronous function and runs the guest until it has returned its result.
func (g *Guest) await(ctx context.Context, f *Lifted, args func(Slot), result func(Value)) {
	returned := false
	g.start(ctx, f, Host, args, func(v Value, ok bool) {
		if returned = true; ok {
			result(v)
		}
	})
	g.runUntil(ctx, func() bool { return returned })
}

// recovered turns the panic of a guest that has ended into an error.
func recovered(err *error) {
	switch p := recover().(type) {
	case nil:
	case runtime.Error:
		panic(p)
	case error:
		*err = p
	default:
		panic(p)
	}
}

// invoke runs a function that returns its result the synchronous way. pass writes the arguments,
// and receive reads the result.
func (c *Call) invoke(ctx context.Context, f *Lifted, pass func(Slot), receive func(Value)) {
	c.runCore(ctx, f, pass)
	if c.borrowed > 0 {
		trap("borrow handles still remain at the end of the call")
	}
	result := Value{}
	if t := f.Type; t.Result != nil {
		result = Value{t.Result, viewOf(c.passed[:]), &c.to}
		if t.resultInMemory() {
			result.at = viewOf(c.to.aligned(uint32(c.stack[0]), t.Result))
		} else {
			t.Result.gather(c.passed[:], c.stack[:])
		}
	}
	receive(result)
	if f.Options.PostReturn != nil {
		c.to.part.closed = true
		c.Guest.run(ctx, f.Options.PostReturn, c.stack[:])
		c.to.part.closed = false
	}
}

// runCore passes the arguments to a function and runs it.
func (c *Call) runCore(ctx context.Context, f *Lifted, pass func(Slot)) {
	t, g := f.Type, c.Guest
	c.setEnd(ctx, &c.to, f.Options.Part, f.Options)
	if t.params.tooFlat {
		at, b := c.to.allocate(uint64(t.params.size), t.params.align)
		pass(Slot{t.params, viewOf(b), &c.to})
		c.stack[0] = uint64(at)
	} else {
		pass(Slot{t.params, viewOf(c.passed[:]), &c.to})
		t.params.spread(c.passed[:], c.stack[:])
	}
	g.run(ctx, f.Core, c.stack[:])
}
