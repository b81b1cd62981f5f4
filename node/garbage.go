package node

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/wake"
)

const (
	// usualGC is Go's default for GOGC.
	usualGC = 100
	// The garbage collector is busy if it runs again within oftenGC, and idle after calmGC.
	oftenGC = 500 * time.Millisecond
	calmGC  = 10 * time.Second
	// mostGarbage limits how much garbage may accumulate while the garbage collector is busy, in
	// bytes. The other limit is a share of the memory for guests.
	mostGarbage  = 128 << 20
	garbageShare = 32
)

// allowedGarbage returns how much garbage may accumulate, given the memory for guests, in bytes. A
// bootstrap needs memory for each block of its databases, and no apps run yet, so it gets half.
func allowedGarbage(maxMemory uint64, bootstrapping bool) uint64 {
	allowed := min(maxMemory/garbageShare, mostGarbage)
	if bootstrapping {
		return allowed / 2
	}
	return allowed
}

// tuneGarbage lets more garbage accumulate while the node serves many requests. A node needs only a
// few megabytes, so with GOGC=100 the garbage collector would run 16 times per second. That costs
// a tenth of all requests, and delays others. allowed returns the limit in bytes.
func tuneGarbage(ctx context.Context, allowed func() uint64) error {
	defer debug.SetGCPercent(usualGC)
	collected := make(chan struct{}, 1)
	notifyCollections(ctx, collected)
	percent, last := usualGC, time.Now()
	for {
		select {
		case <-collected:
		case <-ctx.Done():
			return nil
		}
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(live)
		next := gcPercent(percent, allowed(), live[0].Value.Uint64(), time.Since(last))
		if last = time.Now(); next != percent {
			percent = next
			debug.SetGCPercent(percent)
		}
	}
}

// gcPercent returns the next value of GOGC, given the present one, how much garbage may accumulate,
// the size of the heap after a collection, and the time since the one before.
func gcPercent(now int, garbage, live uint64, since time.Duration) int {
	if since > calmGC || since > oftenGC && now == usualGC {
		return usualGC
	}
	return max(usualGC, int(100*garbage/max(live, 1<<20)))
}

// notifyCollections sends a value after each garbage collection, unless one is already waiting.
func notifyCollections(ctx context.Context, to chan<- struct{}) {
	if ctx.Err() != nil {
		return
	}
	// The next collection finds that nothing refers to this.
	runtime.AddCleanup(new([64]byte), func(to chan<- struct{}) {
		wake.Up(to)
		notifyCollections(ctx, to)
	}, to)
}
