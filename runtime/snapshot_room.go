package runtime

import "context"

// heapRoom is how many bytes of a Go guest's heap are free in its snapshot. Go's heap grows in
// steps of twice that size. If it is nearly full, each request grows the memory, and the host
// shrinks it again, which takes more than half as long as a small request.
const heapRoom = 256 << 10

// mayLackRoom reports whether the pool has the snapshot of a Go guest that can spare some memory.
func (p *Pool) mayLackRoom(s Spec) bool {
	return p.snapshot != nil && len(p.snapshot.generators) > 0 && 2*p.snapshot.images[0].size <= s.MemoryLimit
}

// withRoom returns this pool, or closes it and returns one whose guests have [heapRoom].
//
// A guest exports no function that could grow its heap. But Go's runtime allocates the buffer for
// the arguments there, with the size that the host names. If heapRoom more bytes don't grow the
// memory, the first guest had that room. If they do, the second one has it, behind the buffer.
// Starting twice is harmless, because a guest with a snapshot has had no side effects.
func (p *Pool) withRoom(ctx context.Context, s Spec) *Pool {
	s.padding = heapRoom
	padded, err := p.engine.startPool(ctx, p.module, s)
	if err != nil {
		p.engine.log.DebugContext(ctx, "a snapshot gets no room for the guest's heap", "instance_id", s.Name, "err", err)
		return p
	}
	if padded.snapshot == nil || padded.snapshot.images[0].size <= p.snapshot.images[0].size {
		padded.Close()
		return p
	}
	p.Close()
	return padded
}
