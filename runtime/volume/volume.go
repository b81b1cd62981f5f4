package volume

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// maxNames limits the names in a volume.
const maxNames = 1_000_000

// Config configures a volume.
type Config struct {
	// Read and Write are two connections to its database. A volume that is only read needs no Write.
	Read, Write Run
	Blobs       capability.Blobs
	Bucket      string
	// Loaders are further connections, for [Volume.RunLoaders]. Without any, reads stop their guest.
	Loaders []Run
	// Writer must have taken the volume.
	Writer Writer
	Quota  int64 // bytes
	// Clock must agree with the database that garbage is old. nil for this host's clock.
	Clock *clock.Clock
	// Catalog has the SQLite files of the process, and gets the volume. It may be nil.
	Catalog *Catalog
	// Memory is charged for App. It may be nil.
	Memory *ram.Budget
	App    string
	// Explain is told about failures. The guest gets only their codes.
	Explain func(format string, args ...any)
}

// Volume implements [files.Volume]. Its changes are stored while [Volume.Run] runs.
type Volume struct {
	cfg     Config
	life    context.Context //nolint:containedctx // calls for files have none
	initial map[uint64][]files.Stored
	// They have a value when something has changed, and when somebody waits for that.
	wake, hurry chan struct{}
	steps       atomic.Uint64 // counts the blobs and statements that batches have sent
	due         due

	together sync.Mutex // taken before mu
	writing  sync.Mutex // held during the transaction of a batch
	note     uint64     // the file with the catalog's update, or 0; see rename.go

	mu        sync.Mutex // guards the fields below, and all files
	files     map[uint64]*file
	last      uint64
	used      int64 // bytes
	names     int
	forNames  *ram.Account
	moreTrees int64 // the file systems beyond the first one
	longTexts int64 // the bytes beyond nameText that Open has read
	unstored  changes
	cache     cache
	loads     loads
	forLoads  *ram.Account
	room      room

	// Changes are numbered: the last one, the last one that a commit must wait for, and the last
	// stored one.
	changed, closed, stored uint64
	batch                   int64         // the last stored one
	failure                 error         // of the last attempt to store changes
	failing                 time.Time     // since when
	attempted               chan struct{} // closed at the end of the next attempt
}

// due has the fields of [capability.Unstored]. They change under the volume's lock, and responses
// read them without it.
type due struct{ any, finished, sqlite atomic.Uint64 }

// changes has what differs from the tables.
type changes struct {
	files map[*file]bool
	names map[name]uint64 // 0 for a name that was removed
}

type name struct {
	dir  uint64
	text string
}

type file struct {
	number         uint64
	kind           files.Kind
	size, modified int64
	created        int64
	target         string // of a link, or the mode of another file
	released       bool
	unnamed        bool   // it has just been created
	changed        uint64 // the number of its last change
	batch          int64  // the last stored one that has changed it

	chunks map[int64]*chunk // those in memory, by their offset
	// The tables may have outdated contents from the offset valid on. The next batch deletes them
	// from the offset cut on.
	valid, cut int64
}

// end is an offset after all files.
const end int64 = math.MaxInt64

// Open reads the names of a volume. Reads and writes fail after ctx has ended.
func Open(ctx context.Context, cfg Config) (_ *Volume, err error) {
	v := &Volume{
		cfg: cfg, life: ctx, initial: map[uint64][]files.Stored{}, files: map[uint64]*file{}, last: files.VolumeRoot,
		wake: make(chan struct{}, 1), hurry: make(chan struct{}, 1), attempted: make(chan struct{}), unstored: noChanges(),
		room: room{rows: end, blobs: end}, loads: loads{queue: make(chan *loading, mostWaiting), current: map[place]*loading{}},
	}
	release := v.openAccounts()
	defer func() {
		if err != nil {
			release()
		}
	}()
	exists, err := cfg.Read.has(ctx, "names")
	for from := (name{}); exists && err == nil; {
		from, exists, err = v.readNames(ctx, from)
	}
	if err != nil {
		return nil, fmt.Errorf("read the names in %s: %w", cfg.Bucket, err)
	}
	if cfg.Writer != 0 {
		if err := v.measure(ctx); err != nil {
			return nil, err
		}
	}
	if cfg.Catalog != nil {
		if err := cfg.Catalog.join(v); err != nil {
			return nil, err
		}
	}
	return v, nil
}

func noChanges() changes { return changes{map[*file]bool{}, map[name]uint64{}} }

func (v *Volume) readNames(ctx context.Context, after name) (last name, more bool, _ error) {
	const page = 5000
	rows, err := v.cfg.Read.rows(ctx, `SELECT dir, name, file, kind, size, modified, target FROM names JOIN files USING (file)
		WHERE (dir, name) > (?, ?) AND kind BETWEEN 0 AND 2 AND size >= 0 AND file > 1 ORDER BY dir, name LIMIT ?`,
		after.dir, after.text, page)
	var long int64
	for _, r := range rows {
		long += int64(max(0, len(r[1].Bytes)+len(r[6].Bytes)-nameText))
	}
	if err := cmp.Or(err, v.forNames.Take(ctx, int64(len(rows))*nameMemory+long)); err != nil {
		return last, false, err
	}
	v.longTexts += long
	for _, r := range rows {
		last = name{uint64(r[0].Int), string(r[1].Bytes)}
		s := withCreation(files.Stored{
			Name: last.text, File: uint64(r[2].Int), Kind: files.Kind(r[3].Int), Size: r[4].Int, Modified: r[5].Int,
			Target: string(r[6].Bytes),
		})
		if v.files[s.File] == nil {
			v.files[s.File] = &file{
				number: s.File, kind: s.Kind, size: s.Size, modified: s.Modified, created: s.Created, target: s.Target,
				valid: end, cut: end,
			}
			v.used += s.Size
		}
		v.initial[last.dir], v.last, v.names = append(v.initial[last.dir], withMode(s)), max(v.last, s.File), v.names+1
	}
	if v.names > 2*maxNames {
		return last, false, fmt.Errorf("there are more than %d", maxNames)
	}
	return last, len(rows) == page, nil
}

// Names implements [files.Volume].
func (v *Volume) Names() (all map[uint64][]files.Stored) {
	all, v.initial = v.initial, nil
	return all
}

// Together implements [files.Volume].
func (v *Volume) Together() (end func()) {
	v.together.Lock()
	return v.together.Unlock
}

// Room implements [files.Volume].
func (v *Volume) Room() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.awaitRoomLocked()
	if max(v.names, len(v.unstored.names), len(v.unstored.files)) >= maxNames {
		v.cfg.Explain("the volume has %d files and directories, which is the limit", maxNames)
		return files.ErrNoSpace
	}
	if err := v.fitsLocked(0, nameBytes); err != nil {
		return err
	}
	if v.givenUpLocked() {
		return files.ErrIO // Run has said why
	}
	if !v.forNames.Try(v.perNameLocked()) {
		v.cfg.Explain("the volume can't get another file: %s", v.forNames.Refuse(v.perNameLocked()))
		return files.ErrNoSpace
	}
	v.forNames.Give(v.perNameLocked()) // the operation may still fail
	return nil
}

// Create implements [files.Volume].
func (v *Volume) Create(kind files.Kind, target string) uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.last++
	v.files[v.last] = &file{number: v.last, kind: kind, target: target, cut: end, unnamed: true}
	v.touchLocked(v.files[v.last])
	return v.last
}

// Link implements [files.Volume].
func (v *Volume) Link(dir uint64, text string, file uint64) { v.setName(name{dir, text}, file, 1) }

// Unlink implements [files.Volume].
func (v *Volume) Unlink(dir uint64, text string) { v.setName(name{dir, text}, 0, -1) }

func (v *Volume) setName(n name, file uint64, more int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.unstored.names[n], v.names = file, v.names+more
	v.chargeNamesLocked()
	v.touchLocked(v.files[n.dir])
	v.closed = v.changed
	if f := v.files[file]; f != nil && f.unnamed && f.kind == files.Regular {
		f.unnamed = false // it is due when it is closed, so that no reader waits for an upload
		return
	}
	v.due.finished.Store(v.changed)
}

// Release implements [files.Volume].
func (v *Volume) Release(number uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	f := v.files[number]
	v.cutLocked(f, 0)
	v.used, f.released = v.used-f.size, true
	v.touchLocked(f)
	delete(v.files, number)
}

// Touch implements [files.Volume].
func (v *Volume) Touch(number uint64, modified, created int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if f := v.files[number]; f != nil {
		v.touchLocked(f)
		f.modified, f.created = modified, created
	}
}

// Closed implements [files.Volume].
func (v *Volume) Closed(number uint64, changed bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if f := v.files[number]; f != nil {
		v.closed = max(v.closed, f.changed)
	}
	if changed {
		v.due.finished.Store(v.due.any.Load())
	}
}

// Committed implements [files.Volume].
func (v *Volume) Committed() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.due.sqlite.Store(v.due.any.Load())
}

// touchLocked notes a change. f is nil for the top directory.
func (v *Volume) touchLocked(f *file) {
	if v.changed++; f != nil {
		f.modified, f.changed, v.unstored.files[f] = time.Now().UnixNano(), v.changed, true
	}
	v.due.any.Store(v.changed)
	wake.Up(v.wake)
}

// SetQuota replaces [Config.Quota], for a release that joins the running one.
func (v *Volume) SetQuota(bytes int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.cfg.Quota = bytes
}

// Used returns how many bytes count against the quota.
func (v *Volume) Used() uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return uint64(v.used)
}

// growLocked changes the size of a file, within the quota.
func (v *Volume) growLocked(f *file, size int64) error {
	if size > f.size && v.used+size-f.size > v.cfg.Quota {
		v.cfg.Explain("the volume has reached its quota of %s; delete files, or raise --volume-size",
			humanize.IBytes(uint64(v.cfg.Quota)))
		return files.ErrNoSpace
	}
	v.used, f.size = v.used+size-f.size, size
	v.touchLocked(f)
	return nil
}
