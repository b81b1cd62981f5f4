package volume

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

const (
	// gatherFor is how long changes wait for more, and retryAfter the pause after a failure.
	gatherFor, retryAfter = 200 * time.Millisecond, 500 * time.Millisecond
	// gatherLogsFor applies while only logs and open files have changed. Each batch rewrites some
	// blocks of the database, however little it has. All changes must be stored within a second.
	gatherLogsFor = 700 * time.Millisecond
	// patience is how long failures last before the guest gets errors. An election takes less.
	patience = 15 * time.Second
	// mostPages is how many changed pages of a chunk become rows. With more, the chunk becomes a
	// blob.
	mostPages = 2
	// How many changes one statement has, and how many blobs are sent at once.
	rowsAtOnce, blobsAtOnce = 128, 8
)

// change is a row for the view changes.
type change [6]any

// batch has all changes of a volume at one moment.
type batch struct {
	changes

	upTo   uint64
	rows   []change
	blobs  []*upload
	bytes  int64 // of its contents
	cuts   map[*file]int64
	chunks []*chunk
}

// upload is a chunk that should become a blob.
type upload struct {
	file uint64
	at   int64
	key  string
	data []byte

	sent bool // the bucket may have it
}

// Run stores changes until ctx ends, or until it returns [ErrTaken].
func (v *Volume) Run(ctx context.Context) error {
	var unused []change // the blobs of failed batches
	measuring := time.Tick(measureEvery)
	for number := int64(1); v.gather(ctx, measuring); number++ {
		b := v.begin(number)
		if b == nil {
			continue
		}
		b.rows = append(b.rows, unused...)
		var err error
		if len(unused) > 0 { // while the database is away, further blobs would only fill the disks
			err = v.measure(ctx)
		}
		if err == nil {
			err = v.store(ctx, b)
		}
		if err != nil && strings.Contains(err.Error(), notTheWriter) {
			err = ErrTaken
		}
		switch v.end(b, number, err); {
		case err == nil:
			unused = nil
			continue
		case errors.Is(err, ErrTaken):
			return err
		case ctx.Err() != nil:
			continue
		}
		for _, u := range b.blobs {
			if u.sent {
				unused = append(unused, change{"garbage", 0, u.key})
			}
		}
		v.cfg.Explain("can't store the changes of the volume; retrying: %s", err)
		// Each attempt takes room in the bucket.
		retry.Pause(ctx, retry.Backoff{First: retryAfter, Most: 64 * retryAfter}.Delay(len(unused)/16))
	}
	return nil
}

// gather waits until a batch is due, and keeps the room up to date. It reports false if ctx ends.
func (v *Volume) gather(ctx context.Context, measuring <-chan time.Time) bool {
	for changed, asked := false, 0; !changed; {
		select {
		case <-measuring:
			if v.measure(ctx) == nil { // the next batch reports a failure that lasts
				v.probe(ctx)
			}
			if len(v.wake) > 0 { // slow answers must not hold a batch back
				measuring = nil
			} else if asked++; asked >= idleAfter {
				changed = v.idle(ctx)
			}
		case <-v.wake:
			changed = true
		case <-ctx.Done():
			return false
		}
	}
	if v.pause(ctx, gatherFor) && v.due.finished.Load()+v.due.sqlite.Load() == 0 {
		v.pause(ctx, gatherLogsFor-gatherFor)
	}
	return ctx.Err() == nil
}

// pause waits for more changes. It reports false if somebody can't wait for that long.
func (v *Volume) pause(ctx context.Context, length time.Duration) bool {
	select {
	case <-time.After(length):
		return true
	case <-v.hurry:
	case <-ctx.Done():
	}
	return false
}

// begin returns the next batch, or nil if all is stored.
func (v *Volume) begin(number int64) *batch {
	defer v.Together()()
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.stored == v.changed {
		return nil
	}
	b := &batch{changes: v.unstored, upTo: v.changed, cuts: map[*file]int64{}}
	v.unstored = noChanges()
	b.add("batch", int(v.cfg.Writer), number, v.batch) // refuses an attempt that arrives after the next one
	for n, file := range b.names {
		b.add("name", n.dir, n.text, file)
	}
	for f := range b.files { // first, because it makes room
		if b.cuts[f], f.cut = f.cut, end; b.cuts[f] != end {
			b.add("cut", f.number, b.cuts[f], end)
		}
	}
	for f := range b.files {
		if f.released {
			b.add("release", f.number)
			continue
		}
		b.add("file", f.number, int(f.kind), f.size, f.modified, f.storedTarget())
		for _, c := range f.chunks {
			if c.pages != 0 || c.whole {
				b.addChunk(c, v.cfg.Writer)
			}
		}
	}
	return b
}

func (b *batch) add(values ...any) {
	var row change
	copy(row[:], values)
	b.rows = append(b.rows, row)
}

// addChunk adds the changes of a chunk. One that is filled bit by bit becomes a blob at its end, so
// an append writes each byte at least twice.
func (b *batch) addChunk(c *chunk, w Writer) {
	pages, number := c.pages, c.file.number
	if c.whole {
		pages = math.MaxUint64 >> (64 - (len(c.data)+pageSize-1)/pageSize)
	}
	asBlob := c.becomesBlob(pages)
	if asBlob || c.whole {
		b.add("cut", number, c.at, c.at+chunkSize)
		c.base, c.tailEnd = len(c.data), 0
	}
	if asBlob {
		b.blobs = append(b.blobs, &upload{file: number, at: c.at, key: w.prefix() + rand.Text(), data: slices.Clone(c.data)})
		b.bytes, pages = b.bytes+int64(len(c.data)), 0
	}
	for ; pages != 0; pages &= pages - 1 {
		b.addPage(c, bits.TrailingZeros64(pages)*pageSize)
	}
	c.had, c.edited = len(c.data), false
	c.pages, c.whole, c.storing, b.chunks = 0, false, true, append(b.chunks, c)
}

// addUpload adds the row of a blob, or its pages if the bucket had no room.
func (b *batch) addUpload(u *upload) {
	if u.sent {
		b.add("content", u.file, u.at, 0, u.key)
		return
	}
	for from := 0; from < len(u.data); from += pageSize {
		b.add("content", u.file, u.at+int64(from), 1, u.data[from:min(from+pageSize, len(u.data))])
	}
}

// prefix begins the keys of the writer's blobs.
func (w Writer) prefix() string { return fmt.Sprintf("%08x/", uint32(w)) }

// store writes the blobs, and then the rows that name them.
func (v *Volume) store(ctx context.Context, b *batch) error {
	sending, sendCtx := errgroup.WithContext(ctx)
	sending.SetLimit(blobsAtOnce)
	for _, u := range b.blobs {
		sending.Go(func() error {
			if err := sendCtx.Err(); err != nil {
				return err
			}
			err := v.putBlob(sendCtx, u.key, u.data)
			if err == nil {
				v.steps.Add(1)
			}
			if u.sent = !isFull(err); !u.sent {
				return nil
			}
			return err
		})
	}
	if err := sending.Wait(); err != nil {
		return err
	}
	for _, u := range b.blobs {
		b.addUpload(u)
	}
	write := func() error {
		for rows := range slices.Chunk(b.rows, rowsAtOnce) {
			var args []any
			for _, row := range rows {
				args = append(args, row[:]...)
			}
			text := "INSERT INTO changes VALUES " + strings.Repeat(",(?,?,?,?,?,?)", len(rows))[1:]
			if _, err := v.cfg.Write.rows(ctx, text, args...); err != nil {
				return err
			}
			v.steps.Add(1)
		}
		return nil
	}
	if len(b.rows) <= rowsAtOnce {
		return write()
	}
	v.writing.Lock()
	defer v.writing.Unlock()
	return v.cfg.Write.within(ctx, "BEGIN IMMEDIATE", write)
}

// end takes the result of a batch. A failed one may have been stored, so the next one replaces all
// that it had.
func (v *Volume) end(b *batch, number int64, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, c := range b.chunks {
		if c.storing, c.whole = false, c.whole || err != nil; c.file.chunks[c.at] == c {
			v.cache.file(c)
		}
	}
	if v.failure == nil {
		v.failing = time.Now()
	}
	close(v.attempted)
	if v.failure, v.attempted = err, make(chan struct{}); err == nil {
		v.stored, v.batch = b.upTo, number
		for _, last := range []*atomic.Uint64{&v.due.any, &v.due.finished, &v.due.sqlite} {
			if last.Load() <= v.stored {
				last.Store(0)
			}
		}
		v.room.rows, v.room.blobs = v.room.rows-b.bytes, v.room.blobs-b.bytes
		for f := range b.files {
			f.valid, f.batch = f.cut, number
		}
		return
	}
	for f := range b.files {
		f.cut, v.unstored.files[f] = min(f.cut, b.cuts[f]), true
	}
	for n, file := range b.names {
		if _, newer := v.unstored.names[n]; !newer {
			v.unstored.names[n] = file
		}
	}
	wake.Up(v.wake)
}

// Batch returns the number of the last stored batch, for [Writer.Check].
func (v *Volume) Batch() int64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.batch
}

// Sync implements [files.Volume].
func (v *Volume) Sync(ctx context.Context) error { return v.syncUpTo(ctx, &v.changed) }

// SyncClosed implements [files.Volume].
func (v *Volume) SyncClosed(ctx context.Context) error { return v.syncUpTo(ctx, &v.closed) }

// Unstored implements [capability.Changes].
func (v *Volume) Unstored() capability.Unstored {
	return capability.Unstored{Any: v.due.any.Load(), Finished: v.due.finished.Load(), SQLite: v.due.sqlite.Load()}
}

// AwaitStored implements [capability.Changes].
func (v *Volume) AwaitStored(ctx context.Context, upTo uint64) error { return v.syncUpTo(ctx, &upTo) }

func (v *Volume) syncUpTo(ctx context.Context, change *uint64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	wanted := *change
	return v.awaitLocked(ctx, func() bool { return v.stored >= wanted })
}

// awaitLocked has batches stored until a condition holds. It releases the lock meanwhile.
func (v *Volume) awaitLocked(ctx context.Context, done func() bool) error {
	for !done() {
		if v.givenUpLocked() {
			return capability.Errorf(capability.Unavailable, "the files of the volume aren't stored: %v", v.failure)
		}
		if ctx.Err() != nil {
			return capability.FromError(ctx.Err())
		}
		attempted := v.attempted
		wake.Up(v.hurry)
		v.mu.Unlock()
		select {
		case <-attempted:
		case <-ctx.Done():
		}
		v.mu.Lock()
	}
	return nil
}

// givenUpLocked reports whether it is no use to wait for the next attempt.
func (v *Volume) givenUpLocked() bool {
	return v.failure != nil && (errors.Is(v.failure, ErrTaken) || time.Since(v.failing) > patience)
}
