package runtime

import (
	goruntime "runtime"
	"sync"
)

// spareProcessors is the number of processors (GOMAXPROCS) beyond the number of cores. At most one
// guest per core computes. More processors would mean more workers of the garbage collector, and
// the operating system would suspend guests' threads for them, which all workers must wait for.
// docs/internals/decisions/005-spare-processors.md has the measurements.
const spareProcessors = 1

// processorRaiser returns a function whose first call raises GOMAXPROCS, if that is wanted.
func processorRaiser(wanted bool) func() {
	return sync.OnceFunc(func() {
		if wanted {
			goruntime.GOMAXPROCS(goruntime.GOMAXPROCS(0) + spareProcessors)
		}
	})
}
