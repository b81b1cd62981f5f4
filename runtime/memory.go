package runtime

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/dustin/go-humanize"
	"github.com/tetratelabs/wazero/experimental"

	"github.com/wasmatrix/wasmatrix/runtime/guard"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// allocator provides the memories of one instance. Components have several, which share the limit.
// It reserves address space for the whole limit, and the operating system provides pages when they
// are touched. So growing moves nothing, and an idle guest costs only what it uses.
type allocator struct {
	limit uint64 // bytes
	need  uint64 // the module's initial memory, if it exceeds the limit
	err   error  // why the operating system has refused memory

	full     bool   // the last attempt to grow has exceeded the limit
	refusals int    // counts such attempts
	reached  func() // see [Spec.OutOfMemory]; nil once it has been called

	ask func(size uint64) // returns when the guest may grow to this size; may be nil

	spaces    []*guard.Space // for the memories that are still to come, if they have guard pages
	memories  []*memory
	now, peak atomic.Uint64 // bytes of all memories
	portion   portion
}

var _ experimental.MemoryAllocator = (*allocator)(nil)

// Allocate reserves a memory.
func (a *allocator) Allocate(_, most uint64) experimental.LinearMemory {
	most = min(most, a.limit, meter.MaxMemory)
	m := &memory{owner: a}
	var err error
	if len(a.spaces) > 0 {
		m.space, a.spaces = a.spaces[0], a.spaces[1:]
		m.reserved = m.space.Bytes(most)
	} else if m.reserved, err = reserve(most); err != nil {
		a.err = fmt.Errorf("reserve %d bytes of memory: %w", most, err)
	}
	a.memories = append(a.memories, m)
	return m
}

// refuse notes that the guest has asked for more memory than its limit allows.
func (a *allocator) refuse() {
	a.full = true
	a.refusals++
	if tell := a.reached; tell != nil {
		a.reached = nil
		tell()
	}
}

// explain puts the lack of memory before a failure that has followed it. Guests fail in many ways
// then, and few of them name the cause.
func (a *allocator) explain(failure string) string {
	if a.err != nil && failure != "" {
		return fmt.Sprintf("its node has no memory for it: %v (%s)", a.err, failure)
	}
	if !a.full || failure == "" {
		return failure
	}
	if a.limit >= meter.MaxMemory {
		return fmt.Sprintf("it ran out of memory, and no guest can have more than 4 GiB (%s)", failure)
	}
	return fmt.Sprintf("it ran out of memory at its limit of %s: raise --memory (%s)", humanize.IBytes(a.limit), failure)
}

// adopt makes the memories of a restored guest those of this instance.
func (a *allocator) adopt(memories []linear) {
	var size uint64
	for _, m := range memories {
		m.owner = a
		a.memories = append(a.memories, m.memory)
		size += m.size
	}
	a.now.Store(size)
	a.peak.Store(size)
}

// resident returns how many bytes the memories don't share with other guests.
func (a *allocator) resident() (bytes uint64) {
	for _, m := range a.memories {
		bytes += ownBytes(m.reserved[:m.largest])
	}
	return bytes
}

// free releases all memories. wazero doesn't do that if it panics.
func (a *allocator) free() {
	for _, m := range a.memories {
		m.Free()
	}
	for _, s := range a.spaces {
		s.Release()
	}
	a.spaces = nil
}

// hugePage is the size of a huge page on most processors.
const hugePage = 2 << 20

// maxKept is how much memory a restored guest may have of its own, in bytes. Below that, copying a
// page is faster than mapping it again.
const maxKept = 4 << 20

type memory struct {
	owner    *allocator
	space    *guard.Space // nil without guard pages
	reserved []byte       // the maximum
	size     uint64
	largest  uint64 // the largest size so far; a restored guest may keep pages up to there
	grown    bool
	plain    uint64  // bytes without huge pages, as they are restored page by page
	exactly  *uint64 // the size that Reallocate returns during resize
}

// Guarded tells the patched compiler whether code without bounds checks may use the memory.
func (m *memory) Guarded() bool { return m.space != nil }

// Reallocate grows the memory to size bytes. If it returns nil, the guest's memory.grow returns -1.
func (m *memory) Reallocate(size uint64) []byte {
	if m.exactly != nil {
		size = *m.exactly
	}
	total := m.owner.now.Load() - m.size + size
	if size > uint64(len(m.reserved)) || total > m.owner.limit || !m.owner.portion.resize(total) {
		if !m.grown { // it is the initial memory
			m.owner.need = total
		} else {
			m.owner.refuse()
		}
		return nil
	}
	if m.owner.ask != nil {
		m.owner.ask(total)
	}
	if m.Guarded() {
		if m.owner.err = m.space.Resize(size); m.owner.err != nil {
			return nil
		}
	}
	m.owner.full = m.owner.full && m.exactly != nil // restoring a guest must not hide why it failed
	if m.grown && size > m.plain {                  // memory that a guest asks for is usually used
		useHugePages(m.reserved[max(hugePage, m.size, m.plain+hugePage)-hugePage : size])
	}
	m.grown, m.size = m.grown || size > 0, size // shared code starts with an empty memory
	m.largest = max(m.largest, size)
	m.owner.now.Store(total)
	m.owner.peak.Store(max(total, m.owner.peak.Load()))
	return m.reserved[:size]
}

// resize changes the size of a memory while the guest doesn't run. wazero has no function that
// shrinks a memory, but accepts any length from its allocator.
func (m linear) resize(size uint64) error {
	if m.size == size {
		return nil
	}
	m.exactly = &size
	_, ok := m.access.Grow(1)
	m.exactly = nil
	if !ok || m.size != size || m.access.Size() != uint32(size) {
		return fmt.Errorf("resize a memory to %d bytes: it has %d", size, m.access.Size())
	}
	return nil
}

// Free releases the memory.
func (m *memory) Free() {
	if m.Guarded() {
		m.space.Release()
	} else {
		release(m.reserved)
	}
	m.owner.portion.resize(m.owner.now.Add(-m.size))
	m.space, m.reserved, m.size, m.largest = nil, nil, 0, 0
}

// memoryPool is the one memory limit of a [family].
type memoryPool struct {
	limit uint64 // bytes

	mu        sync.Mutex // guards the fields below; a leaf
	now, peak uint64
}

func (p *memoryPool) read() (now, peak uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.now, p.peak
}

// portion is what one guest's memory or call stack has of a pool. Without a pool, any size fits.
type portion struct {
	of    *memoryPool
	bytes uint64
}

// resize sets the size, and reports whether it fits. A smaller one always does.
func (p *portion) resize(bytes uint64) bool {
	if p.of == nil || bytes == p.bytes {
		return true
	}
	p.of.mu.Lock()
	defer p.of.mu.Unlock()
	total := p.of.now - p.bytes + bytes
	if total > p.of.limit {
		return false
	}
	p.bytes, p.of.now, p.of.peak = bytes, total, max(total, p.of.peak)
	return true
}

// others returns the sum of the pool's other portions.
func (p *portion) others() uint64 {
	if p.of == nil {
		return 0
	}
	now, _ := p.of.read()
	return now - p.bytes
}
