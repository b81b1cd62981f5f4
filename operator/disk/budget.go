package disk

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// The limits of the reserve. The files of Raft grow by 16 MiB at a time.
	leastReserve = 64 << 20
	mostReserve  = 1 << 30
	// wantedFor is how long the histories leave the room that a blob has asked for, and reclaimTime
	// how long that blob waits for it.
	wantedFor   = time.Minute
	reclaimTime = 10 * time.Second
)

// History is a kind of data that only borrows room.
type History int

// The histories.
const (
	Rows History = iota
	Keys
	Blobs
	Logs
	// Cache is the contents of blobs that S3 has, too. It gives way to all others.
	Cache

	histories = Cache
)

// Budget divides one disk. It is safe for concurrent use.
type Budget struct {
	// Restoring is set while an app is restored. The histories may then take all that they can borrow,
	// so that the writes of the restore don't displace what it still needs.
	Restoring atomic.Bool
	// FullHistories holds the field of that name in the report.
	FullHistories atomic.Pointer[map[string]*durationpb.Duration]

	dir     string
	space   func(dir string) (free, size uint64)
	modules func() int64
	used    [Cache + 1]atomic.Int64
	wanted  atomic.Pointer[want]
	short   chan struct{}
}

type want struct {
	bytes int64
	at    time.Time
}

// New returns the budget for the disk of a directory. modules returns their size.
func New(dir string, modules func() int64) *Budget {
	return &Budget{dir: dir, space: diskSpace, modules: modules, short: make(chan struct{}, 1)}
}

// Short returns a channel that has a value when the histories should return what they may not keep.
func (b *Budget) Short() <-chan struct{} { return b.short }

// state is a disk at one moment, in bytes.
type state struct{ size, free, reserve, history int64 }

func (b *Budget) look() (s state) {
	free, size := b.space(b.dir)
	if size == 0 { // it is unknown
		free, size = math.MaxInt64/2, 10*mostReserve
	}
	s.free, s.size, s.reserve = int64(free), int64(size), reserveOf(int64(size))
	for n := range b.used {
		s.history += b.used[n].Load()
	}
	return s
}

func reserveOf(size int64) int64 { return max(leastReserve, min(mostReserve, size/10)) }

// NearlyFull returns how much space the disk has if that is less than the reserve, or "".
func (b *Budget) NearlyFull() string {
	s := b.look()
	if s.free < 2*s.reserve && s.history > 0 {
		wake.Up(b.short)
	}
	if s.free >= s.reserve {
		return ""
	}
	return fmt.Sprintf("only %s of %s are free in %s", sizeOf(s.free), sizeOf(s.size), b.dir)
}

// Spare returns a function that returns how large a history may be, given its size. Each gets up to
// a tenth of the disk. If there is less to borrow, each is sure of an equal share.
//
// The cache gets what is free beyond three reserves, so that everything else can grow while it
// shrinks. Its limit is negative if less would be free even without it.
func (b *Budget) Spare(of History) func(used int64) int64 {
	return func(used int64) int64 {
		if b.used[of].Store(used); of == Cache {
			s := b.look()
			return used + s.free - 3*s.reserve
		}
		return b.share(used, b.Restoring.Load() && of != Logs)
	}
}

func (b *Budget) share(used int64, restoring bool) int64 {
	s := b.look()
	all, most := s.history+s.free-2*s.reserve, s.size/10
	if w := b.wanted.Load(); restoring {
		all, most = all+s.reserve/2, s.size
	} else if w != nil && time.Since(w.at) < wantedFor {
		all -= w.bytes
	}
	return max(0, min(most, max(all/int64(histories), all-(s.history-b.used[Cache].Load()-used))))
}

// ForUnsaved returns how large a history may be, given its size, while the backup still needs it.
// Without it, the backup would copy all data again and again.
func (b *Budget) ForUnsaved(used int64) int64 {
	s := b.look()
	quarter := s.reserve / 4
	return max(0, min(quarter, used+s.free-(s.reserve-quarter)))
}

// Undoable returns how many bytes of deleted blobs the history keeps at most. One change gets
// half of that, whatever other apps have deleted before.
func (b *Budget) Undoable() int64 { return b.look().size / 10 }

// ForBlobs returns an error unless the disk has room for more blobs. It waits for the histories if
// they have that room.
func (b *Budget) ForBlobs(bytes int64) error {
	ctx, cancel := context.WithTimeout(context.Background(), reclaimTime)
	defer cancel()
	for {
		s := b.look()
		lacks := 2*s.reserve + min(max(bytes, 0), s.size) - s.free
		if lacks <= 0 {
			return nil
		}
		if lacks <= s.history {
			b.wanted.Store(&want{bytes, time.Now()})
			if wake.Up(b.short); lacks <= s.reserve/2 { // keys and rows can spare that for a moment
				return nil
			}
		}
		if lacks > s.history || !retry.Pause(ctx, 100*time.Millisecond) {
			return fmt.Errorf("its disk has %s free, and blobs must leave %s; delete blobs, or enlarge the disk",
				sizeOf(s.free), sizeOf(2*s.reserve))
		}
	}
}

// FitsBlobs returns an error unless the disk would have room for more blobs without the cache and
// the histories.
func (b *Budget) FitsBlobs(bytes int64) error {
	s := b.look()
	if room := max(0, s.free+s.history-2*s.reserve); room < bytes {
		return fmt.Errorf("its disk has room for %s of blobs, and needs %s; delete blobs, or enlarge the disk",
			sizeOf(room), sizeOf(bytes))
	}
	return nil
}

// ForResults returns an error unless the disk has room for the temporary file of a query's rows.
// Those leave half a reserve to keys and rows, and take nothing from the histories.
func (b *Budget) ForResults(bytes int64) error {
	if s := b.look(); s.free-s.reserve*3/2 < bytes {
		return fmt.Errorf("%s has %s free, and must keep %s; delete data, or enlarge the disk",
			b.dir, sizeOf(s.free), sizeOf(s.reserve*3/2))
	}
	return nil
}

// ForRecovery returns an error unless something that may take half of the reserve has room: a
// module, a snapshot of the keys, or a part of a restore.
func (b *Budget) ForRecovery(bytes int64) error {
	if s := b.look(); s.free+s.history-s.reserve/2 < bytes {
		return fmt.Errorf("%s don't fit into %s, which has %s free and must keep %s; delete data, or enlarge the disk: %w",
			sizeOf(bytes), b.dir, sizeOf(s.free), sizeOf(s.reserve/2), syscall.ENOSPC)
	}
	return nil
}

// Lends reports whether a disk has room for a transaction that deletes rows. That may take half of
// the reserve, and what the histories return. A disk of unknown size, nil, has room.
func Lends(r *pb.DiskBudget, bytes int64) bool {
	spare := r.GetFree() + r.GetReserve() - reserveOf(r.GetSize())/2
	return r == nil || spare >= 0 && spare+r.GetHistory() >= bytes
}

// Filling reports whether [Budget.Report] has a warning.
func (b *Budget) Filling() bool { return b.Report().GetWarning() != "" }

// ForCode returns how large the cache of compiled code may be.
func (b *Budget) ForCode() int64 { return b.look().reserve }

// Report says what takes the disk, or returns nil if its size is unknown.
func (b *Budget) Report() *pb.DiskBudget {
	s := b.look()
	if s.free > s.size {
		return nil
	}
	r := &pb.DiskBudget{Size: s.size, History: s.history, Modules: b.modules(), Reserve: min(s.free, s.reserve)}
	r.Free, r.Data = s.free-r.GetReserve(), max(0, s.size-s.free-s.history-r.GetModules())
	if full := b.FullHistories.Load(); full != nil {
		r.FullHistories = *full
	}
	switch left := s.free + s.history - 2*s.reserve; {
	case left < 0:
		r.Warning = "has no room for more blobs, nor for the history that undoes mistakes"
	case left < min(s.size/20, 2*s.reserve):
		r.Warning = "is filling: the history that undoes mistakes is getting shorter, and then blobs will be refused"
	}
	return r
}

func sizeOf(bytes int64) string { return humanize.IBytes(uint64(bytes)) }

var metric = prometheus.NewDesc("wasmatrix_disk_budget_bytes",
	"Space on the data directory's disk, by use. The parts add up to the size of the disk.", []string{"part"}, nil)

// Describe implements [prometheus.Collector].
func (b *Budget) Describe(to chan<- *prometheus.Desc) { to <- metric }

// Collect implements [prometheus.Collector].
func (b *Budget) Collect(to chan<- prometheus.Metric) {
	r := b.Report()
	for part, bytes := range map[string]int64{
		"data": r.GetData(), "history": r.GetHistory(), "modules": r.GetModules(), "reserve": r.GetReserve(), "free": r.GetFree(),
	} {
		to <- prometheus.MustNewConstMetric(metric, prometheus.GaugeValue, float64(bytes), part)
	}
}
