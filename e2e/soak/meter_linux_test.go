//go:build all

package soak

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

const (
	mib = 1 << 20
	// Memory is measured often, to see the peaks of compilers.
	memoryEvery, othersEvery = 500 * time.Millisecond, 5 * time.Second
)

// meter measures the nodes and the requests, and keeps the month's time.
type meter struct {
	t     *testing.T
	nodes []*rig.Node
	web   *balancer
	began time.Time

	mu         sync.Mutex // guards the fields below
	judgedFrom float64

	host, memory, mapped, heap, descriptors, goroutines, disk, latency Gauge
}

func newMeter(t *testing.T, nodes []*rig.Node, web *balancer) *meter {
	t.Helper()
	return &meter{
		t: t, nodes: nodes, web: web, began: time.Now(), judgedFrom: judgedFrom,
		host:        Gauge{Name: "host", Unit: "MiB of PSS, with compilers"},
		memory:      Gauge{Name: "memory", Unit: "MiB of anonymous memory, without compilers", Noise: 60},
		mapped:      Gauge{Name: "mapped", Unit: "files", Noise: 15},
		heap:        Gauge{Name: "heap", Unit: "MiB at which Go collects", Noise: 30},
		descriptors: Gauge{Name: "descriptors", Unit: "open", Noise: 20},
		goroutines:  Gauge{Name: "goroutines", Unit: "alive", Noise: 30},
		disk:        Gauge{Name: "disk", Unit: "MiB", Share: 0.1},
		latency:     Gauge{Name: "latency", Unit: "ms, median of a page", Share: 0.5},
	}
}

// gauges returns those that must not grow. Host has only a limit: compilers come and go, and the
// kernel decides how much of a mapped file is in memory.
func (m *meter) gauges() []*Gauge {
	return []*Gauge{&m.memory, &m.mapped, &m.heap, &m.descriptors, &m.goroutines, &m.disk, &m.latency}
}

func (m *meter) today() float64 { return float64(time.Since(m.began)) / float64(dayLasts) }

func (m *meter) waitFor(day float64) {
	time.Sleep(time.Duration((day - m.today()) * float64(dayLasts)))
}

func (m *meter) run(ctx context.Context) {
	defer inBackground(m.t, func(ctx context.Context) {
		for range wake.Every(ctx, othersEvery) {
			m.measureOthers()
		}
	})()
	for range wake.Every(ctx, memoryEvery) {
		for _, n := range m.nodes {
			memory, err := n.Memory()
			m.add(&m.host, n.Name, float64(memory.PSS)/mib, err)
			m.add(&m.memory, n.Name, float64(memory.Anonymous-memory.CompilersAnonymous)/mib, err)
		}
	}
}

func (m *meter) measureOthers() {
	for _, n := range m.nodes {
		heap, err := n.Metric("go_memstats_next_gc_bytes")
		m.add(&m.heap, n.Name, heap/mib, err)
		goroutines, err := n.Metric("go_goroutines")
		m.add(&m.goroutines, n.Name, goroutines, err)
		open, err := descriptors(n)
		m.add(&m.descriptors, n.Name, float64(open), err)
		mapped, err := mappedFiles(n)
		m.add(&m.mapped, n.Name, float64(mapped), err)
		m.add(&m.disk, n.Name, float64(chaos.DataBytes(n))/mib, nil)
	}
	for app, times := range m.web.takeLatencies() {
		slices.Sort(times)
		m.add(&m.latency, app, times[len(times)/2].Seconds()*1000, nil)
	}
}

// descriptors counts those of a node, without its cache of open databases. That cache fills and
// empties so slowly that it would look like a leak.
func descriptors(n *rig.Node) (int, error) {
	const mostCached = 256
	process, err := procfs.NewProc(n.PID())
	if err != nil {
		return 0, err
	}
	all, err := process.FileDescriptorTargets()
	others := slices.DeleteFunc(slices.Clone(all), func(path string) bool { return strings.Contains(path, "/files/sql.") })
	return max(len(others), len(all)-mostCached), err
}

// mappedFiles counts the files that a node has mapped, including deleted files and shared memory.
func mappedFiles(n *rig.Node) (int, error) {
	process, err := procfs.NewProc(n.PID())
	if err != nil {
		return 0, err
	}
	mappings, err := process.ProcMaps()
	files := map[[2]uint64]bool{}
	for _, m := range mappings {
		if m.Inode != 0 {
			files[[2]uint64{m.Dev, m.Inode}] = true
		}
	}
	return len(files), err
}

// add skips failed measurements, as of a node that restarts. Gauge.Levels notices if they last.
func (m *meter) add(g *Gauge, line string, value float64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil && value > 0 {
		g.Add(line, Point{m.today(), value})
	}
}

// String returns the latest measurements.
func (m *meter) String() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var parts []string
	for _, g := range m.gauges() {
		var latest []float64
		for _, name := range slices.Sorted(maps.Keys(g.Lines)) {
			latest = append(latest, g.Lines[name][len(g.Lines[name])-1].Value)
		}
		parts = append(parts, fmt.Sprintf("%s %.0f", g.Name, latest))
	}
	return strings.Join(parts, ", ")
}

func (m *meter) plot(path string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	must(m.t, os.WriteFile(path, Plot(append(m.gauges(), &m.host), m.judgedFrom, m.today()), 0o600))
}

// beginJudging notes the time, which is later than planned on a slow machine.
func (m *meter) beginJudging() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.judgedFrom = m.today()
}

func (m *meter) judge(longEnough bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !longEnough {
		m.t.Logf("growth is not judged in less than %s", (judgedFrom+leastJudged)*dayLasts)
		return
	}
	for _, g := range m.gauges() {
		levels, err := g.Levels(m.judgedFrom, m.today())
		switch {
		case err != nil:
			m.t.Error(err)
		case g.KeepsGrowing(levels):
			m.t.Errorf("%s keeps growing: %.0f (%s), summed over the lines of its chart", g.Name, levels, g.Unit)
		default:
			m.t.Logf("%s is steady: %.0f (%s)", g.Name, levels, g.Unit)
		}
	}
}

func (m *meter) wantMemoryBelow(limit float64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	peak, node := m.host.Peak()
	m.t.Logf("%s has needed the most memory: %.0f MiB on day %.1f", node, peak.Value, peak.Day)
	if limit > 0 && peak.Value > limit {
		m.t.Errorf("a host may need at most %.0f MiB", limit)
	}
}
