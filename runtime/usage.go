package runtime

import (
	"sync/atomic"
	"time"
)

// Usage is the resource usage of one run.
type Usage struct {
	// CPU is the time that the guest computed, as wall-clock time. It doesn't include sleeping,
	// waiting for a slot, or more than the first 50 µs of each call to a provider, except for what
	// replicated databases compute.
	CPU time.Duration
	// Fuel is the cost in units of metering, which is the same on every machine. It is 0 without
	// metering. During a run, it is the value of the last refill.
	Fuel uint64
	// Memory and PeakMemory are bytes of linear memory, including pages that the guest never
	// touched.
	Memory, PeakMemory uint64
}

// Usage returns what the guest and its children have used. It may be called at any time, also after
// the run.
func (i *Instance) Usage() Usage {
	if i.family != nil {
		return i.family.usage()
	}
	return i.ownUsage()
}

func (i *Instance) ownUsage() Usage {
	w := i.work
	return Usage{CPU: w.computed(), Fuel: w.fuel.used.Load(), Memory: i.memory.now.Load(), PeakMemory: i.memory.peak.Load()}
}

// stopwatch measures how long a guest has computed. Only the guest's goroutine starts and stops it,
// but any goroutine may read it.
type stopwatch struct {
	origin time.Time // its clock starts here
	// state is twice a number of nanoseconds, plus 1 while the stopwatch runs. The number is the
	// measured time, less the time of the last start while it runs. A single atomic value needs no
	// lock, and guests may make millions of calls per second.
	state atomic.Int64
	shown atomic.Int64 // the highest value returned by read, as stop may use a slightly earlier time than a concurrent read
}

func (w *stopwatch) now() time.Duration { return time.Since(w.origin) }

func (w *stopwatch) running() bool { return w.state.Load()&1 != 0 }

// start starts the stopwatch, and adds a duration to what it has measured.
func (w *stopwatch) start(now, and time.Duration) {
	w.state.Store(2*int64(counted(w.state.Load(), now)+and-now) + 1)
}

func (w *stopwatch) stop(now time.Duration) { w.state.Store(2 * int64(counted(w.state.Load(), now))) }

// read returns the measured time. The result never decreases.
func (w *stopwatch) read() time.Duration {
	for {
		state := w.state.Load()
		now := w.now()
		shown := w.shown.Load()
		if state != w.state.Load() { // it was started or stopped meanwhile
			continue
		}
		read := max(int64(counted(state, now)), shown)
		if w.shown.CompareAndSwap(shown, read) {
			return time.Duration(read)
		}
	}
}

func counted(state int64, now time.Duration) time.Duration {
	if state&1 != 0 {
		return time.Duration(state>>1) + now
	}
	return time.Duration(state >> 1)
}
