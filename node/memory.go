package node

import (
	"cmp"
	"context"
	"maps"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// leastMemory is what a node needs to compile and run a large program, in bytes. If the host has
	// that much, a lower --max-memory limits only the apps.
	leastMemory = 512 << 20
	// binaryMemory is about how much of the executable is resident, in bytes.
	binaryMemory = 48 << 20
	// leastHeap is about what Go holds for an idle node, in bytes.
	leastHeap = 16 << 20
	// limitHeapEvery is the least time between two changes of Go's limit, which stop all goroutines.
	limitHeapEvery = 20 * time.Millisecond
	// remeasureAfter is how old a measurement of the heap may be while memory is short.
	remeasureAfter = time.Second
	// reportedApps is how many apps a heartbeat names.
	reportedApps = 10
)

func (n *node) limitMemory(limit uint64) {
	n.memory.SetLimit(int64(limit), int64(min(leastMemory, cmp.Or(n.cfg.UsableMemory, leastMemory))))
}

// limitHeap charges what Go holds beyond the charges of others, and makes Go collect its garbage
// before that exceeds the budget. A lower GOMEMLIMIT still applies.
func limitHeap(ctx context.Context, budget *ram.Budget) error {
	given := debug.SetMemoryLimit(-1)
	defer debug.SetMemoryLimit(given)
	own := budget.Open(ram.Use{For: ram.Node, Heap: true})
	defer own.Close()
	collected, short := make(chan struct{}, 1), make(chan struct{}, 1)
	notifyCollections(ctx, collected)
	defer budget.OnShortage(func(int64) { wake.Up(short) })()
	uncharged, measured, current := liveHeap(), time.Now(), given
	for {
		limit := budget.Limit()
		garbage := max(int64(allowedGarbage(uint64(limit), false)), uncharged/4)
		needed := binaryMemory + uncharged + garbage
		own.Set(min(needed, limit/4*3)) // a node with too many keys still answers requests
		next := min(budget.ForHeap(needed)-binaryMemory, given)
		if max(next-current, current-next) > garbage/4 {
			current = next
			debug.SetMemoryLimit(current)
		}
		retry.Pause(ctx, limitHeapEvery)
		select {
		case <-collected:
			// Nobody knows which charges the collector saw. So the estimate moves only as far as it must.
			low, high := budget.HeapRange()
			live := liveHeap()
			uncharged, measured = max(min(uncharged, live-low), live-high, leastHeap), time.Now()
		case <-short:
			if time.Since(measured) > remeasureAfter {
				runtime.GC()
				measured = time.Now()
			}
		case <-budget.Moved():
		case <-ctx.Done():
			return nil
		}
	}
}

// liveHeap returns how many bytes Go needed after its last collection, with stacks and metadata.
func liveHeap() (bytes int64) {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/unused:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"},
		{Name: "/memory/classes/metadata/other:bytes"}, {Name: "/memory/classes/metadata/mspan/inuse:bytes"},
		{Name: "/memory/classes/other:bytes"},
	}
	metrics.Read(samples)
	for _, s := range samples {
		bytes += int64(s.Value.Uint64())
	}
	return bytes
}

// memoryReport returns the memory for each purpose, and that of the largest apps.
func memoryReport(budget *ram.Budget) *pb.MemoryBudget {
	r := &pb.MemoryBudget{Limit: budget.Limit(), Purposes: map[string]int64{}, Apps: map[string]int64{}}
	for app, amounts := range budget.Usage() {
		for purpose, bytes := range amounts {
			r.Purposes[ram.Purpose(purpose).String()] += bytes
		}
		if app != "" {
			r.Apps[app] = amounts.Total()
		}
	}
	names := slices.SortedFunc(maps.Keys(r.Apps), func(a, b string) int {
		return cmp.Or(cmp.Compare(r.Apps[b], r.Apps[a]), cmp.Compare(a, b))
	})
	for _, name := range names[min(reportedApps, len(names)):] {
		delete(r.Apps, name)
	}
	return r
}

// memoryMetrics is a [prometheus.Collector].
type memoryMetrics struct{ budget *ram.Budget }

var (
	memoryParts = prometheus.NewDesc("wasmatrix_memory_budget_bytes",
		"Memory of the node by use, including free memory.", []string{"part"}, nil)
	memoryOfApps = prometheus.NewDesc("wasmatrix_memory_app_bytes",
		"Memory that the node holds for each of its ten largest apps.", []string{"app"}, nil)
)

// Describe implements [prometheus.Collector].
func (memoryMetrics) Describe(to chan<- *prometheus.Desc) {
	to <- memoryParts
	to <- memoryOfApps
}

// Collect implements [prometheus.Collector].
func (m memoryMetrics) Collect(to chan<- prometheus.Metric) {
	r := memoryReport(m.budget)
	free := r.GetLimit()
	for part, bytes := range r.GetPurposes() {
		free -= bytes
		to <- prometheus.MustNewConstMetric(memoryParts, prometheus.GaugeValue, float64(bytes), part)
	}
	to <- prometheus.MustNewConstMetric(memoryParts, prometheus.GaugeValue, float64(max(free, 0)), "free")
	for app, bytes := range r.GetApps() {
		to <- prometheus.MustNewConstMetric(memoryOfApps, prometheus.GaugeValue, float64(bytes), app)
	}
}
