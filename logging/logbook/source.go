package logbook

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// What waits for the disk is limited, in bytes. Beyond mostWaiting for all apps, each gets only
// sureWaiting.
const (
	sureWaiting   = 64 << 10
	mostOfOneApp  = 8 << 20
	mostWaiting   = 32 << 20
	wakesTheFlush = 512 << 10
)

// Source takes the entries of one instance. It needn't be closed. A nil Source discards them.
type Source struct {
	book *Book
	app  *app
	of   *pb.LogSource

	// The app's lock guards these fields.
	waiting [samples][]byte // by track
	dropped int
	listed  bool // among the app's sources
}

// app holds what an app has on the disk, and what waits for it.
type app struct {
	tracks [trackKinds]track // guarded by the book's lock for files

	mu      sync.Mutex // guards the fields below; never held while the disk is used
	sources []*Source  // those with something to write
	waiting int        // bytes
	sample  sample
}

// Source returns the source for an instance of an app. The app is empty for other instances.
func (b *Book) Source(appName string, of *pb.LogSource) *Source {
	if b == nil || b.cfg.Keep == 0 {
		return nil
	}
	return &Source{book: b, app: b.app(appName), of: of}
}

// Add copies an entry, or counts it as dropped if too much waits for the disk.
func (s *Source) Add(e *Entry) {
	if s == nil {
		return
	}
	var detail []byte
	if e.Detail != nil {
		detail, _ = proto.Marshal(e.Detail) // a reader is told if it has invalid text
	}
	a, to := s.app, &s.waiting[e.track()]
	a.mu.Lock()
	defer a.mu.Unlock()
	if s.listLocked(); e.Kind == Request {
		a.sample.add(e, s.of.GetRelease())
	}
	if a.waiting > mostOfOneApp || a.waiting > sureWaiting && s.book.waiting.Load() > mostWaiting {
		s.dropped++
		s.book.dropped.Inc()
		return
	}
	before := len(*to)
	if need := len(e.Text) + len(detail) + 256; cap(*to)-before < need {
		*to = slices.Grow(*to, max(need, before)) // append would copy a large buffer more often
	}
	*to = e.append(*to, detail)
	if a.waiting += len(*to) - before; s.book.waiting.Add(int64(len(*to)-before)) > wakesTheFlush {
		wake.Up(s.book.full)
	}
}

func (s *Source) listLocked() {
	if !s.listed {
		s.listed, s.app.sources = true, append(s.app.sources, s)
	}
}

// take returns the entries that wait, by track, and the size that they were counted with.
func (a *app) take() (all [trackKinds][]batch, size int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.sources {
		if s.dropped > 0 {
			gap := gapAt(time.Now(), "%d entries were dropped here, because the disk was too slow", s.dropped)
			s.waiting[notable] = gap.append(s.waiting[notable], nil)
		}
		for kind, some := range s.waiting {
			if len(some) > 0 {
				all[kind] = append(all[kind], batch{s.of, some})
			}
		}
		clear(s.waiting[:])
		s.dropped, s.listed = 0, false
	}
	size, a.sources, a.waiting = a.waiting, nil, 0
	return all, size
}

func gapAt(at time.Time, format string, args ...any) *Entry {
	return &Entry{Time: at, Kind: Gap, Level: Warn, Text: fmt.Appendf(nil, format, args...)}
}
