package runtime

import (
	goruntime "runtime"
	"runtime/debug"
	"time"
)

const (
	// muchGarbage is the size in bytes from which loading a module leaves much garbage: four times as
	// much, or 50 MB for an app in JavaScript.
	muchGarbage = 1 << 20
	// returnAfter is how long after the last such module its garbage is returned to the operating
	// system. Go would keep most of it on an idle node.
	returnAfter = 5 * time.Second
)

// returnGarbage returns unused memory to the operating system soon after a large module was loaded
// or dropped.
func (e *Engine) returnGarbage(moduleSize int) {
	if moduleSize >= muchGarbage {
		e.garbage.Reset(returnAfter)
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
