package runtime

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/runtime/codecache"
	"github.com/wasmatrix/wasmatrix/runtime/guard"
)

// metrics are the metrics of an engine.
type metrics struct {
	cache *codeFiles
	// How often compiled code came from each source.
	memory, disk, compiled, failed prometheus.Counter
}

// registerMetrics creates the engine's metrics. Reading them never accesses the disk.
func (e *Engine) registerMetrics(r prometheus.Registerer, dir string) error {
	lookups := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "wasmatrix_compiled_code_lookups_total",
		Help: "Lookups of compiled code by source: memory, the disk cache, or a new compilation.",
	}, []string{"source"})
	failed := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "wasmatrix_compile_failures_total",
		Help: "Modules that could not be compiled or read.",
	})
	e.metrics = metrics{
		cache:  &codeFiles{dir: dir},
		memory: lookups.WithLabelValues("memory"), disk: lookups.WithLabelValues("disk"), compiled: lookups.WithLabelValues("compiled"),
		failed: failed,
	}
	e.CompiledFilesChanged()
	if r == nil {
		return nil
	}
	gauge := func(name, help string, read func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, read)
	}
	counter := func(name, help string, read func() float64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, read)
	}
	var errs []error
	for _, c := range []prometheus.Collector{
		lookups, failed,
		gauge("wasmatrix_compiled_modules", "Modules with compiled code in memory, in use or cached.", func() float64 {
			e.mu.Lock()
			defer e.mu.Unlock()
			return float64(len(e.modules))
		}),
		counter("wasmatrix_guest_cpu_seconds_total",
			"CPU time used by guests on this node.",
			func() float64 { return e.Totals().CPU.Seconds() }),
		counter("wasmatrix_guest_fuel_total",
			"Fuel used by guests on this node, about one unit per instruction.",
			func() float64 { return float64(e.Totals().Fuel) }),
		gauge("wasmatrix_guest_memory_bytes",
			"Linear memory of all guests on this node.",
			func() float64 { return float64(e.Totals().Memory) }),
		gauge("wasmatrix_guest_memories_guarded",
			"Memories of guests that have guard pages. The others have bounds checks, which are slower.",
			func() float64 { return float64(cmp.Or(e.room, &guard.Room{}).Taken()) }),
		gauge("wasmatrix_guests_waiting",
			"Guests that are ready to run and waiting for a CPU core.",
			func() float64 { return float64(e.turns.waits.Load()) }),
		counter("wasmatrix_guest_wait_seconds_total",
			"Time that guests spent waiting for a CPU core.",
			func() float64 { return time.Duration(e.turns.waited.Load()).Seconds() }),
		gauge("wasmatrix_compiled_code_cache_files",
			"Files with compiled code on disk.",
			func() float64 { files, _ := e.metrics.cache.usage(); return float64(files) }),
		gauge("wasmatrix_compiled_code_cache_bytes",
			"Size of the compiled code on disk.",
			func() float64 { _, bytes := e.metrics.cache.usage(); return float64(bytes) }),
	} {
		errs = append(errs, r.Register(c))
	}
	return errors.Join(errs...)
}

// found counts the source of code that was not in memory.
func (m *metrics) found() {
	fresh, compiled := m.cache.look()
	m.compiled.Add(float64(fresh))
	if !compiled {
		m.disk.Inc()
	}
}

// prepared counts code that was compiled in advance.
func (m *metrics) prepared() {
	fresh, _ := m.cache.look()
	m.compiled.Add(float64(fresh))
}

// codeFiles tracks the files with compiled code. wazero doesn't report whether it used its cache,
// but a compilation adds a file.
type codeFiles struct {
	dir string // empty without a cache

	mu    sync.Mutex // guards the fields below
	sizes map[string]int64
	bytes int64
	ahead int // files that an earlier call of look has counted for compilations that haven't called it yet
}

// look updates the files after a module was loaded. It returns the number of new files, and whether
// the module was compiled.
func (c *codeFiles) look() (fresh int, compiled bool) {
	if c.dir == "" {
		return 1, true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	fresh = c.lookLocked()
	switch {
	case fresh > 0:
		c.ahead += fresh - 1
		return fresh, true
	case c.ahead > 0:
		c.ahead--
		return 0, true
	}
	return 0, false
}

// lookLocked updates the files and returns the number of new ones. It skips files that it can't
// read.
func (c *codeFiles) lookLocked() (fresh int) {
	sizes := make(map[string]int64, len(c.sizes))
	c.bytes = 0
	_ = filepath.WalkDir(c.dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() && strings.HasPrefix(e.Name(), codecache.DirPrefix) {
			return filepath.SkipDir
		}
		if err != nil || !e.Type().IsRegular() || strings.HasSuffix(path, ".tmp") {
			return nil //nolint:nilerr // files come and go
		}
		size, known := c.sizes[path]
		if !known {
			info, err := e.Info()
			if err != nil {
				return nil //nolint:nilerr // files come and go
			}
			size = info.Size()
			fresh++
		}
		sizes[path] = size
		c.bytes += size
		return nil
	})
	c.sizes = sizes
	return fresh
}

func (c *codeFiles) usage() (files int, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.sizes), c.bytes
}

// CompiledFilesChanged tells the engine that files in CacheDir have been deleted.
func (e *Engine) CompiledFilesChanged() {
	e.metrics.cache.mu.Lock()
	defer e.metrics.cache.mu.Unlock()
	e.metrics.cache.lookLocked()
}
