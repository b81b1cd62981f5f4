package cluster

import (
	"runtime"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/health"
)

// A node that is slow because of its own work isn't sick: moving that work would only move the
// load. So it announces that it is busy, but only while it notices delays itself. All other nodes
// have to process what one announces.

const (
	// A node's CPU is busy if goroutines wait for busyLag while it uses busyCores.
	busyLag, busyCores = health.Noticeable / 8, 0.2
	// busyRate is the traffic, in bytes per second, that may fill the queues of a link.
	busyRate = 1 << 20
	// These say how long a node stays busy. Traffic excuses more symptoms, so that excuse ends sooner.
	busyCPUFor, busyNetworkFor = 10 * time.Second, 3 * time.Second
)

// Usage holds counters that only grow. Those that a system doesn't have stay 0.
type Usage struct {
	CPU time.Duration // of this process
	// DiskBytes were read and written by this process. NetworkBytes were sent and received by the
	// host's busiest interface.
	DiskBytes, NetworkBytes uint64
}

// load is what a node has done in one tick.
type load struct {
	diskBytes            uint64
	busyCPU, busyNetwork bool
}

// loadMeter finds out whether a node is busy.
type loadMeter struct {
	last                 Usage
	at                   time.Time // of last
	busyCPU, busyNetwork time.Time // when they were last seen
}

// measure returns the load since its last call. due is the time for which this call was scheduled,
// and slowLinks reports whether pings are slow.
func (m *loadMeter) measure(due time.Time, usage func() Usage, slowLinks bool) load {
	runtime.Gosched() // a timer gets ahead of the goroutines that wait, and a connection doesn't
	return m.after(usage(), time.Since(due), slowLinks)
}

func (m *loadMeter) after(now Usage, lag time.Duration, slowLinks bool) load {
	if m.at.IsZero() {
		m.last = now
	}
	passed := time.Since(m.at).Seconds()
	if lag >= busyLag && (now.CPU-m.last.CPU).Seconds() >= busyCores*passed {
		m.busyCPU = time.Now()
	}
	if slowLinks && float64(growth(m.last.NetworkBytes, now.NetworkBytes)) >= busyRate*passed {
		m.busyNetwork = time.Now()
	}
	diskBytes := growth(m.last.DiskBytes, now.DiskBytes)
	m.last, m.at = now, time.Now()
	return load{diskBytes, time.Since(m.busyCPU) < busyCPUFor, time.Since(m.busyNetwork) < busyNetworkFor}
}

// growth returns 0 for a counter that has begun anew, as when an interface is removed.
func growth(before, now uint64) uint64 { return max(now, before) - before }
