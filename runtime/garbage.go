package runtime

import (
	goruntime "runtime"
	"runtime/debug"
	gometrics "runtime/metrics"
	"time"
)

const (
	// muchGarbage is the size in bytes from which loading a module leaves much garbage: four times as
	// much, or 50 MB for an app in JavaScript.
	muchGarbage = 1 << 20
	// largeModule is the size in bytes from which a module decides the peak of a node's memory.
	largeModule = 16 << 20
	// returnAfter is how long after the last such module its garbage is returned to the operating
	// system. Go would keep most of it on an idle node.
	returnAfter = 5 * time.Second
	// A compiler collects when its garbage reaches compilerGC percent of its live memory, plus
	// leastGarbage bytes. Without the latter, small modules would take longer.
	compilerGC, leastGarbage = 30, 32 << 20
)

// returnGarbage returns unused memory to the operating system soon after a large module was loaded
// or dropped.
func (e *Engine) returnGarbage(moduleSize int) {
	if moduleSize >= muchGarbage {
		e.garbage.Reset(returnAfter)
	}
}

// makeRoomFor returns unused memory to the operating system before a large module is compiled or
// loaded. Both take memory outside of this process's heap.
func makeRoomFor(moduleSize int) {
	if moduleSize >= largeModule {
		debug.FreeOSMemory()
	}
}

// newGarbageTimer returns a timer that has not been started.
func newGarbageTimer() *time.Timer {
	timer := time.AfterFunc(time.Hour, freeMemory)
	timer.Stop()
	return timer
}

// freeMemory collects twice, because finalizers and pools keep objects for one more collection.
func freeMemory() {
	goruntime.GC()
	debug.FreeOSMemory()
}

// collectSoon sets the pace of a compiler's garbage collector, now and after each collection.
func collectSoon() {
	const leastHeap = 4 << 20 // Go applies the percentage to at least this
	live := []gometrics.Sample{{Name: "/gc/heap/live:bytes"}}
	gometrics.Read(live)
	debug.SetGCPercent(compilerGC + int(100*leastGarbage/max(live[0].Value.Uint64(), leastHeap)))
	goruntime.AddCleanup(new([64]byte), func(again func()) { again() }, collectSoon)
}
