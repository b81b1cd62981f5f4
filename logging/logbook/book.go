package logbook

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/calendar"
	"github.com/wasmatrix/wasmatrix/internal/clock"
)

const (
	// DefaultKeep is how long entries are kept unless a node says otherwise.
	DefaultKeep = 7 * calendar.Day
	// KeepSamples is how long the counts of requests are kept.
	KeepSamples = 30 * calendar.Day
	// mostBytes limits all segments, also on a large disk.
	mostBytes = 4 << 30
	// withoutApp is the directory of the instances outside of apps. No app can have this name.
	withoutApp = "_"
)

// Config configures a [Book]. All fields are required.
type Config struct {
	Dir string
	// Keep is how long entries are kept. With 0, none are, and those in Dir are deleted.
	Keep time.Duration
	// Spare returns how many bytes the book may take, given how many it takes.
	Spare func(used int64) int64
	// Clock tells when entries expire. nil for this host's clock.
	Clock      *clock.Clock
	Log        *slog.Logger
	Registerer prometheus.Registerer
}

// Book is the logbook of a node. It is safe for concurrent use.
type Book struct {
	cfg     Config
	apps    sync.Map      // *app by the name of its directory
	waiting atomic.Int64  // bytes in all sources
	used    atomic.Int64  // bytes on the disk
	full    chan struct{} // has a token when much is waiting
	readers chan struct{} // has a token for each running search
	dropped prometheus.Counter

	files  sync.Mutex // held while segments change; guards the tracks and the fields below
	room   int64
	warned time.Time
}

// Open finds the segments in a directory. One that can't be read doesn't keep a node from starting.
func Open(cfg Config) (*Book, error) {
	b := &Book{cfg: cfg, full: make(chan struct{}, 1), readers: make(chan struct{}, 4), room: mostBytes}
	b.dropped = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "wasmatrix_logbook_dropped_total", Help: "Log entries of instances dropped because the disk was slow or full.",
	})
	if cfg.Keep == 0 {
		b.warn(os.RemoveAll(cfg.Dir))
	}
	dirs, err := os.ReadDir(cfg.Dir)
	if !errors.Is(err, fs.ErrNotExist) {
		b.warn(err)
	}
	for _, dir := range dirs {
		if dir.Name() == dirOf(dir.Name()) {
			for kind := range trackKinds {
				b.warn(b.app(dir.Name()).tracks[kind].load())
			}
		}
	}
	size := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "wasmatrix_logbook_bytes", Help: "Size of the stored output, requests, runs and slow statements of instances.",
	}, func() float64 { return float64(b.used.Load()) })
	return b, errors.Join(cfg.Registerer.Register(b.dropped), cfg.Registerer.Register(size))
}

func dirOf(appName string) string {
	if fact.ValidateAppName(appName) != nil {
		return withoutApp
	}
	return appName
}

func (b *Book) app(name string) *app {
	dir := dirOf(name)
	known, ok := b.apps.Load(dir)
	if !ok {
		a := &app{}
		for kind, name := range trackNames {
			a.tracks[kind] = track{dir: filepath.Join(b.cfg.Dir, dir, name), keep: b.cfg.Keep}
		}
		a.tracks[samples].keep = KeepSamples
		known, _ = b.apps.LoadOrStore(dir, a)
	}
	return known.(*app)
}

func (b *Book) allApps() (all []*app) {
	for _, a := range b.apps.Range {
		all = append(all, a.(*app))
	}
	return all
}

// Run writes and deletes segments until ctx ends, and then writes the last entries.
func (b *Book) Run(ctx context.Context) error {
	for tick, last := time.Tick(time.Second), false; !last; {
		select {
		case <-tick:
		case <-b.full:
		case <-ctx.Done():
			last = true
		}
		b.files.Lock()
		for _, a := range b.allApps() {
			b.flushLocked(a, last)
		}
		b.tidyLocked()
		b.files.Unlock()
	}
	return nil
}

var errNoRoom = errors.New("the disk has no room for logs")

// flushLocked writes the entries of an app, and its sample if that is complete or the last.
func (b *Book) flushLocked(a *app, last bool) {
	all, size := a.take()
	defer b.waiting.Add(-int64(size))
	all[samples] = a.takeSample(last)
	for kind, batches := range all {
		if len(batches) == 0 {
			continue
		}
		t, err := &a.tracks[kind], errNoRoom
		if b.room > 0 {
			err = t.append(batches)
		}
		if b.warn(err); err != nil {
			b.dropped.Add(float64(t.lose(batches)))
		}
	}
}

// tidyLocked seals the segments that are due, and deletes those that are too old or lack room.
func (b *Book) tidyLocked() {
	now := b.cfg.Clock.Limit(time.Now())
	all, used, began := b.allApps(), int64(0), time.Now()
	for _, a := range all {
		for kind := range a.tracks {
			b.warn(a.tracks[kind].expire(now))
			// After a restart, all apps have something to seal, which must not hold up new entries.
			if time.Since(began) < time.Second/4 {
				b.warn(a.tracks[kind].sealDue(min(segmentSize, max(b.room/16, sureWaiting))))
			}
		}
		used += a.size()
	}
	for b.room = min(mostBytes, b.cfg.Spare(used)); used > b.room; {
		a := slices.MaxFunc(all, func(x, y *app) int { return cmp.Compare(x.size(), y.size()) })
		t := slices.MaxFunc([]*track{&a.tracks[routine], &a.tracks[notable], &a.tracks[samples]},
			func(x, y *track) int { return cmp.Compare(x.size, y.size) })
		used -= t.size
		b.warn(t.evict())
		used += t.size
	}
	b.used.Store(used)
}

func (a *app) size() int64 {
	return a.tracks[routine].size + a.tracks[notable].size + a.tracks[samples].size
}

// warn logs an error, but not more than one a minute.
func (b *Book) warn(err error) {
	if err != nil && time.Since(b.warned) > time.Minute {
		b.warned = time.Now()
		b.cfg.Log.Warn("could not keep the logs of instances; some may be missing", "path", b.cfg.Dir, "err", err)
	}
}
