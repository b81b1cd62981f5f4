package runtime

import "unsafe"

// wasmatrixDue is set by the node while goroutines compute.
var wasmatrixDue bool

// WasmatrixPreemption returns what the node needs to preempt goroutines.
func WasmatrixPreemption() (running, due unsafe.Pointer) {
	var _ [16]byte = [unsafe.Offsetof(g{}.stackguard0)]byte{}
	var _ [1313]byte = [^uint64(stackPreempt)]byte{}
	return unsafe.Pointer(&m0.curg), unsafe.Pointer(&wasmatrixDue)
}

// wasmatrixPoll wakes the goroutines whose descriptors are ready. Without a monitor thread, Go does
// that only when no goroutine can run.
func wasmatrixPoll() {
	if wasmatrixDue = false; !netpollinited() {
		return
	}
	ready, delta := netpoll(0)
	injectglist(&ready)
	netpollAdjustWaiters(delta)
}

// With one thread, requests wait for the garbage collector. By default, it runs at a heap of 4 MiB.
func init() {
	if gogetenv("GOGC") == "" {
		gcController.heapMinimum = max(gcController.heapMinimum, min(16<<20, uint64(readGOMEMLIMIT())/8))
	}
}
