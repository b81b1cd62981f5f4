package quickjs

import "slices"

// The engine frees most values when their last reference goes, and cycles in a collection. By
// itself, it would collect when the heap has grown by half. That is too soon for a small heap, and
// beyond the limit for a large one. So the host decides.

// allocatedAt is the offset of JSRuntime.malloc_state.malloc_size.
const allocatedAt = 24

const (
	// garbageBytes is how much a small heap may grow between collections, which write to all pages.
	garbageBytes = 8 << 20
	// smallBytes is the size of the blocks from which the engine takes small allocations.
	smallBytes = 4 << 10
)

// Stress makes collections very frequent, to find values that are freed too early. Tests may set
// it before the first call of [Module].
var Stress bool

// triggerCollections lets the engine collect before it creates an object, if that is due.
//
// It also collects when a script catches an exception after a failed allocation, since the handler
// may need a string before any object. The next collection stays due, for what the handler drops.
func triggerCollections(m *editor) {
	due := apply(opAbove, field(load(runtimeAt), allocatedAt), load(dueAt))
	m.prepend("JS_NewObjectFromShape", when(due, collection(m)))
	if Used != Older {
		m.prepend("exception_caught", when(not(load(dueAt)), collection(m), store(dueAt, constant(1))))
	}
}

// collection returns code that calls [Engine.collect]. It does nothing while the engine creates the
// error "out of memory" or a stack trace. The function that has failed may have left an object half
// changed, and its variables are not garbage yet.
func collection(m *editor) code {
	zero := constant(0)
	return when(not(access(opLoad16, Used.throwingAt, load(runtimeAt))),
		apply(opDrop, callHost(m, constant(collectorMagic), zero, zero, zero)))
}

// retryAllocations lets a failed allocation collect and try again, if it is for the contents of a
// large buffer, array or string. During other allocations, the collector could meet half-built
// objects. Their failure only makes a collection due.
func retryAllocations(m *editor) {
	inAllVersions := []string{"expand_fast_array", "string_buffer_realloc", "string_buffer_widen"}
	for _, name := range slices.Concat(inAllVersions, Used.allocators) {
		m.wrap(name, func(original code, outer byte) []code {
			return []code{setLocal(outer, load(mayRetryAt)), store(mayRetryAt, constant(1)), original, store(mayRetryAt, local(outer))}
		})
	}
	if Used == Older { // whose allocators can call the script
		m.prepend("JS_CallInternal", store(mayRetryAt, constant(0)))
	}
	retry := func(name string, size code) {
		allowed := []code{load(mayRetryAt), apply(opAbove, size, constant(smallBytes))}
		m.wrap(name, func(original code, block byte) []code {
			attempt, failed := setLocal(block, original), not(local(block))
			return []code{
				attempt,
				when(failed, whenAll(allowed, collection(m), attempt), when(failed, store(dueAt, constant(0)))),
				local(block),
			}
		})
		if Stress {
			m.prepend(name, whenAll(allowed, collection(m)))
		}
	}
	retry("js_def_malloc", local(1))
	retry("js_def_calloc", apply(opMultiply, local(1), local(2)))
	retry("js_def_realloc", local(2))
}

// collect frees the cycles that nothing uses, and sets when the next collection is due. Garbage may
// take half of the room that is left.
func (e *Engine) collect() {
	e.call(jsRunGC, e.runtime)
	alive := e.allocated()
	growth := max(alive/2, min(e.limit/8, garbageBytes))
	taken := uint64(e.memory.Size())
	if e.MemoryOfOthers != nil {
		taken += uint64(e.MemoryOfOthers())
	}
	if room := e.limit - uint32(min(uint64(e.limit), taken)); growth > room/2 {
		growth = min(growth, max((room+e.freeBytes())/2, e.limit/256))
	}
	if Stress {
		growth = alive / 256
	}
	e.setNumber(dueAt, alive+growth)
}

func (e *Engine) allocated() uint32 { return e.numberAt(uint32(e.runtime) + allocatedAt) }

// collectIfDue serves scripts whose allocations fail before they create the next object.
func (e *Engine) collectIfDue() {
	if e.allocated() > e.numberAt(dueAt) {
		e.collect()
	}
}
