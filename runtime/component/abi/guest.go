package abi

import (
	"context"
	"fmt"
	"time"

	"github.com/tetratelabs/wazero/api"
)

// Trap is the panic with which this package ends a guest that broke a rule.
type Trap struct{ Reason string }

// Error returns the reason in the form in which wazero reports the guest's own traps.
func (t *Trap) Error() string { return "wasm error: " + t.Reason }

func trap(format string, args ...any) { panic(&Trap{fmt.Sprintf(format, args...)}) }

// Program is what all guests of a component have in common. The linker creates it.
type Program struct {
	parents             []int
	functions, memories int
}

// AddPart adds a component instance, which belongs to another one or to [Host], and returns its
// number.
func (p *Program) AddPart(parent int) int {
	p.parents = append(p.parents, parent)
	return len(p.parents) - 1
}

// CoreFunc is a function that the host calls: an export of a core instance, or a builtin.
type CoreFunc struct {
	Instance int
	Name     string
	Builtin  *Builtin // if it is set, the other fields are not

	slot int
}

// Func returns an export of a core instance.
func (p *Program) Func(instance int, name string) *CoreFunc {
	p.functions++
	return &CoreFunc{Instance: instance, Name: name, slot: p.functions - 1}
}

// CoreMemory is a memory that a core instance exports.
type CoreMemory struct {
	Instance int
	Name     string

	slot int
}

// Memory returns a memory that a core instance exports.
func (p *Program) Memory(instance int, name string) *CoreMemory {
	p.memories++
	return &CoreMemory{Instance: instance, Name: name, slot: p.memories - 1}
}

// Guest is the state of a running component. It is used by one goroutine at a time.
type Guest struct {
	// Core are the core instances. The host appends each after it has been instantiated.
	Core []api.Module
	// World is the state of the host's functions.
	World any
	// Yield is called during long operations. It may end the guest with a panic.
	Yield func(context.Context)
	// Sleep suspends the guest until a condition that [Call.Wait] waits for may have changed, but not
	// longer than d.
	Sleep func(ctx context.Context, d time.Duration)
	// Watch is called with each function that is about to be called for the first time, as its call
	// stack takes memory of the host. It may be nil.
	Watch func(api.Function)
	// Hold is called when asynchronous calls take more memory of the host, in bytes, or less. In the
	// first case, it may end the guest with a panic. It may be nil.
	Hold func(bytes int)
	// MoreHandles raises the limit for open handles.
	MoreHandles int

	parts     []part
	functions []function
	memories  []api.Memory
	handles   int       // entries in the tables of all parts
	loans     int       // of all running calls
	runes     [256]rune // for converting strings
	arguments [4]uint64 // for realloc

	*thread           // the running one
	waiting []*thread // in the order in which they began to wait
	tasks   int       // calls of the component's asynchronous functions that have not ended
}

// function is an exported function. It can't be called while it runs, so there may be several
// copies. Each has a call stack of its own.
type function struct{ idle []api.Function }

// NewGuest returns a guest without core instances.
func (p *Program) NewGuest() *Guest {
	g := &Guest{
		parts: make([]part, len(p.parents)), functions: make([]function, p.functions), memories: make([]api.Memory, p.memories),
		thread: &thread{},
	}
	for i, parent := range p.parents {
		g.parts[i].number, g.parts[i].parent = i, parent
	}
	return g
}

// Reset closes all handles, after the last call has returned and before the host restores the core
// instances.
func (g *Guest) Reset() {
	for i, p := range g.parts {
		clear(p.handles)
		g.parts[i] = part{number: p.number, parent: p.parent, handles: p.handles[:0]}
	}
	g.handles, g.loans, g.tasks, g.thread = 0, 0, 0, &thread{}
}

// AtRest reports whether no call of the guest is unfinished.
func (g *Guest) AtRest() bool { return len(g.waiting) == 0 && g.tasks == 0 }

// Handles returns the number of the guest's open handles.
func (g *Guest) Handles() int { return g.handles }

// HoldsMany reports whether the guest has so many open handles that it may soon reach the limit.
func (g *Guest) HoldsMany() bool { return g.handles > maxHandles/2 }

// ForgetFunctions releases the call stacks of all functions. The next calls get new ones.
func (g *Guest) ForgetFunctions() { clear(g.functions) }

func (g *Guest) yield(ctx context.Context) {
	if g.Yield != nil {
		g.Yield(ctx)
	}
}

func (g *Guest) hold(bytes int) {
	if g.Hold != nil {
		g.Hold(bytes)
	}
}

// guestContext is the context of calls into a guest. wazero passes it on to builtins.
type guestContext struct {
	context.Context //nolint:containedctx // it is one

	guest *Guest
}

// In returns a context for calls into the guest.
func (g *Guest) In(ctx context.Context) context.Context {
	if c, ok := ctx.(*guestContext); ok && c.guest == g {
		return ctx
	}
	return &guestContext{ctx, g}
}

// run calls a core function. The stack holds its arguments, then its results.
func (g *Guest) run(ctx context.Context, f *CoreFunc, stack []uint64) {
	if f.Builtin != nil {
		f.Builtin.run(ctx, g, stack)
		return
	}
	copies := &g.functions[f.slot]
	var callee api.Function
	if n := len(copies.idle) - 1; n >= 0 {
		callee, copies.idle = copies.idle[n], copies.idle[:n]
	} else if callee = g.Core[f.Instance].ExportedFunction(f.Name); g.Watch != nil {
		g.Watch(callee)
	}
	if err := callee.CallWithStack(ctx, stack); err != nil {
		panic(err)
	}
	copies.idle = append(copies.idle, callee)
}

// frame is what only the running function sees of its thread.
type frame struct {
	task          *task  // nil if the function is synchronous
	first, second uint64 // for context.get and context.set
}

func (f *frame) slot(n uint32) *uint64 {
	if n == 0 {
		return &f.first
	}
	return &f.second
}

// enter starts a call from one component instance, or from the host, into another. An instance
// can't be called while it waits for a call of its own, except by its children.
func (g *Guest) enter(from, to int) (caller frame) {
	for p := to; p != Host && !g.contains(p, from); p = g.parts[p].parent {
		if g.parts[p].entered {
			trap("cannot enter component instance")
		}
		g.parts[p].entered = true
	}
	caller, g.frame = g.frame, frame{}
	return caller
}

func (g *Guest) leave(from, to int, caller frame) {
	for p := to; p != Host && !g.contains(p, from); p = g.parts[p].parent {
		g.parts[p].entered = false
	}
	g.frame = caller
}

// mayEnter reports whether enter would succeed.
func (g *Guest) mayEnter(from, to int) bool {
	for p := to; p != Host && !g.contains(p, from); p = g.parts[p].parent {
		if g.parts[p].entered {
			return false
		}
	}
	return true
}

// contains reports whether a component instance is another one or one of its ancestors.
func (g *Guest) contains(ancestor, p int) bool {
	for ; p != Host; p = g.parts[p].parent {
		if p == ancestor {
			return true
		}
	}
	return false
}

// Fail ends the guest. Host functions use it for what an interface declares as an error of the
// caller.
func Fail(format string, args ...any) { trap(format, args...) }
