package abi

import (
	"context"
	"slices"
)

// maxHandles limits the entries in the handle tables of a guest, and also its running loans. Both
// take memory of the host. Tables never shrink, but free entries are used again.
const maxHandles = 20_000

// Resource is a type of resources. Compare types with [EqualResource].
type Resource struct {
	// Name describes the type in errors, for example "wasi:io/streams/input-stream".
	Name string
	// Part is the component instance that implements the resource, or [Host].
	Part int
	// Destructor is called when an owned handle is dropped. It may be nil.
	Destructor *CoreFunc

	same *Resource // the type that this is another name for
}

// Renamed returns the same type under another pointer, for validation. Guests only use originals.
func (r *Resource) Renamed() *Resource {
	renamed := *r
	renamed.same = r.original()
	return &renamed
}

func (r *Resource) original() *Resource {
	if r != nil && r.same != nil {
		return r.same
	}
	return r
}

// EqualResource reports whether two types are the same, perhaps under different names.
func EqualResource(a, b *Resource) bool { return a.original() == b.original() }

// Host is the part of resources that the host implements.
const Host = -1

// Dropper is implemented by resources of the host that need to know when the guest drops them.
type Dropper interface{ Drop(ctx context.Context) }

// handle is a resource that a component instance owns or has borrowed.
type handle struct {
	resource *Resource // nil if the entry is free
	content  content
	own      bool
	lent     uint32 // how many running calls have borrowed it
	call     *Call  // the call that a borrowed handle belongs to
	next     uint32 // the next free entry
}

// content is what a handle refers to: an object of the host, or a number that only its component
// understands.
type content struct {
	number uint32
	object any
}

// part is the state of a component instance.
type part struct {
	number  int
	parent  int // or Host
	handles []handle
	free    uint32 // the first free entry, or 0
	entered bool   // a call into this instance is running
	closed  bool   // it may not call others now, as it allocates memory or cleans up

	backpressure int     // it admits no new tasks unless this is 0
	queued       int     // tasks that wait to be admitted
	exclusive    *thread // the thread of the task that keeps others out, or nil
}

// MaxHandles returns how many handles the guest may have.
func (g *Guest) MaxHandles() int { return maxHandles + g.MoreHandles }

func (g *Guest) open(p *part, h handle) uint32 {
	if p.free != 0 {
		i := p.free
		p.free = p.handles[i].next
		p.handles[i] = h
		return i
	}
	if len(p.handles) == 0 { // 0 is no handle
		p.handles = append(slices.Grow(p.handles, 16), handle{})
	}
	if g.handles >= g.MaxHandles() {
		trap("the component has more than %d open resources", g.MaxHandles())
	}
	g.handles++
	p.handles = append(p.handles, h)
	return uint32(len(p.handles) - 1)
}

// lookup returns an open handle of a type.
func (p *part) lookup(i uint32, r *Resource) *handle {
	if uint64(i) >= uint64(len(p.handles)) || p.handles[i].resource == nil {
		trap("unknown handle index %d", i)
	}
	h := &p.handles[i]
	if h.resource != r {
		trap("handle index %d is a %s, but a %s is expected", i, h.resource.Name, r.Name)
	}
	return h
}

// take removes a handle, which must not be in use.
func (g *Guest) take(p *part, i uint32, r *Resource) handle {
	h := p.lookup(i, r)
	if h.lent > 0 {
		trap("cannot remove owned resource while borrowed")
	}
	taken := *h
	*h = handle{next: p.free}
	p.free = i
	return taken
}

// takeOwned removes a handle that is about to move elsewhere.
func (g *Guest) takeOwned(p *part, i uint32, r *Resource) content {
	if h := p.lookup(i, r); !h.own {
		trap("cannot lift own resource from a borrow")
	}
	return g.take(p, i, r).content
}

// loan is a handle that a running call has borrowed from its caller.
type loan struct {
	from   *part
	handle uint32
}

// borrow returns the content of a handle, which stays open until the call ends.
func (c *Call) borrow(p *part, i uint32, r *Resource) content {
	h := p.lookup(i, r)
	if c.Guest.loans >= maxHandles {
		trap("the component lends more than %d resources", maxHandles)
	}
	c.Guest.loans++
	h.lent++
	c.loans = append(c.loans, loan{p, i})
	return h.content
}

// returnLoans ends the loans of a call.
func (g *Guest) returnLoans(loans []loan) {
	for _, l := range loans {
		l.from.handles[l.handle].lent--
	}
	g.loans -= len(loans)
}

// lend gives a borrowed handle to the component instance that is being called. The instance that
// implements the resource gets the resource itself.
func (c *Call) lend(to *part, r *Resource, what content) uint32 {
	if r.Part != Host && r.Part == to.number {
		return what.number
	}
	c.borrowed++
	return c.Guest.open(to, handle{resource: r, content: what, call: c})
}

// drop closes a handle.
func (g *Guest) drop(ctx context.Context, p *part, i uint32, r *Resource) {
	h := g.take(p, i, r)
	switch {
	case !h.own:
		h.call.borrowed--
	case r.Part == Host:
		if d, ok := h.content.object.(Dropper); ok {
			d.Drop(ctx)
		}
	case r.Destructor != nil:
		before := g.enter(p.number, r.Part)
		g.run(ctx, r.Destructor, []uint64{uint64(h.content.number)})
		g.leave(p.number, r.Part, before)
	}
}
