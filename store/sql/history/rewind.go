package history

import (
	"context"
	"crypto/subtle"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

var errNoRoom = errors.New("the disk has no room for the changes")

// Rewind returns many databases to one time, with one pass over the log. It holds the XOR of all
// deltas of each database since then, so it doesn't depend on the databases, which keep changing.
//
// It reads newer entries whenever it is opened while nobody has it open. So its users need no lock.
type Rewind struct {
	*extract

	to      time.Time
	covers  func(Key) bool
	needed  Apps // whose thinning it notices
	readers atomic.Int32

	after   uint64           // the last entry up to the time
	changed map[Key]*rewound // nil until after is known
}

// rewound is a database that has changed since the time of a rewind.
type rewound struct {
	// delta has the size and the sum of that time, and only blocks within that size.
	delta   Image
	deleted bool // by its last commit
	revived bool // it was deleted at some time, so delta has its owner
	lost    bool // a commit has no delta
	dropped bool // delta has no blocks, so the database needs a pass of its own
	checked atomic.Bool
}

// Selection chooses the databases of a [Rewind].
type Selection struct {
	App    string // empty for a single database
	To     time.Time
	Needed []Key
	// Covers reports the databases of a new rewind, which include the needed ones. If it is nil, no
	// rewind is made.
	Covers func(Key) bool
	// Keep keeps a new rewind for later calls. The time must have passed.
	Keep bool
}

func (s Selection) apps() Apps {
	all := map[string]bool{s.App: true}
	for _, k := range s.Needed {
		all[k.app()] = true
	}
	return func(app string) bool { return all[app] }
}

// Rewind opens a rewind that the log has kept, or makes one, or returns nil. applied returns the
// last applied entry. It returns [ErrHole] if the log lacks entries. The caller must close the
// rewind.
func (l *Log) Rewind(ctx context.Context, s Selection, applied func() uint64) (*Rewind, error) {
	e, err := l.useExtract(ctx,
		func(e *extract) bool {
			r := e.rewind
			lacks := func(k Key) bool { return !r.covers(k) || !r.needed(k.app()) }
			return r != nil && r.to.Equal(s.To) && !slices.ContainsFunc(s.Needed, lacks)
		},
		func() (e *extract) {
			if s.Covers != nil {
				e = l.newExtractLocked(s.App, s.Keep)
				e.rewind = &Rewind{extract: e, to: s.To, covers: s.Covers, needed: s.apps()}
			}
			return e
		})
	if e == nil {
		return nil, err
	}
	defer e.endTurn()
	r := e.rewind
	if r.readers.Add(1) == 1 {
		if err := r.advance(ctx, applied()); err != nil {
			r.Close()
			return nil, err
		}
	}
	return r, nil
}

// advance reads the entries up to one. After an error, the next call continues where it stopped.
func (r *Rewind) advance(ctx context.Context, applied uint64) (err error) {
	if r.changed == nil {
		if r.after, err = r.log.EntryAt(ctx, r.to, applied, r.needed); err != nil {
			return err
		}
		r.last, r.changed = r.after, map[Key]*rewound{}
	}
	from, unused, whole := reader{log: r.log, needed: r.needed}, make([]byte, pages.BlockSize), context.WithoutCancel(ctx)
	err = from.commits(ctx, Range{r.last, applied}, func(c *pb.DatabaseChange) error {
		if r.last = c.GetIndex(); !r.covers(keyOf(c)) {
			return nil
		}
		d := r.note(c)
		if d.dropped || d.delta.size == 0 {
			return nil
		}
		if d.lost || from.whole(whole, c, func(c *pb.DatabaseChange) error { return r.apply(d, c, unused) }) != nil {
			d.drop() // its own pass reports what is wrong
		}
		return nil
	})
	if err == nil {
		r.last = max(r.last, applied)
	}
	return err
}

// note records a commit without its delta, and returns its database.
func (r *Rewind) note(c *pb.DatabaseChange) *rewound {
	commit, d := c.GetCommit(), r.changed[keyOf(c)]
	if d == nil {
		size := commit.GetSizeBefore()
		d = &rewound{delta: Image{space: r.space, size: size, sum: commit.GetSumBefore(), limit: pages.Blocks(size)}}
		r.changed[keyOf(c)] = d
	}
	if d.lost, d.deleted = d.lost || commit.GetLost(), commit.GetSize() == 0; d.deleted {
		d.revived, d.delta.Owner = true, commit.GetOwner()
	}
	return d
}

// apply adds a delta. If the disk lacks room, the largest databases give up their blocks.
func (r *Rewind) apply(d *rewound, c *pb.DatabaseChange, unused []byte) error {
	err := applyDelta(c.GetDelta(), func(n uint64) ([]byte, error) {
		if n >= uint64(d.delta.limit) {
			return unused, nil
		}
		return d.delta.edit(n)
	})
	if err != nil {
		return err
	}
	for fits := r.fits(); !fits; fits = r.fitsExactly() {
		largest := d
		for _, other := range r.changed {
			if len(other.delta.slots) > len(largest.delta.slots) {
				largest = other
			}
		}
		if largest.dropped { // none has blocks left
			break
		}
		largest.drop()
	}
	if d.dropped {
		return errNoRoom
	}
	return nil
}

func (d *rewound) drop() {
	d.delta.space.discard(d.delta.slots)
	d.delta.clear()
	d.dropped = true
}

// differs returns the size of the blocks that have changed, or the whole size if that is unknown.
func (d *rewound) differs() (bytes int64) {
	if d.dropped {
		return d.delta.size
	}
	for _, slot := range d.delta.slots {
		if slot != 0 {
			bytes += pages.BlockSize
		}
	}
	return bytes
}

// Earlier describes a database at the time of a rewind.
type Earlier struct {
	Size    int64
	Differs int64 // about how many of its bytes have changed since
	Lost    bool  // it can't be restored
}

// Changed returns the databases that have changed since the time, up to an applied entry.
func (r *Rewind) Changed(ctx context.Context, applied uint64) (map[Key]Earlier, error) {
	all := make(map[Key]Earlier, len(r.changed))
	for k, d := range r.changed {
		all[k] = Earlier{Size: d.delta.size, Differs: d.differs(), Lost: d.lost}
	}
	err := (&reader{log: r.log, needed: r.needed}).commits(ctx, Range{r.last, applied}, func(c *pb.DatabaseChange) error {
		if _, known := all[keyOf(c)]; !known && r.covers(keyOf(c)) {
			all[keyOf(c)] = Earlier{Size: c.GetCommit().GetSizeBefore()}
		}
		return nil
	})
	reach := r.log.Reach()
	for k, then := range all {
		if reach.lost[k].GetIndex() > r.after || reach.Begin(k.app()) > r.after && !r.Has(k) {
			all[k] = Earlier{Size: then.Size, Lost: true}
		}
	}
	return all, err
}

// Has reports whether a database needs no pass of its own.
func (r *Rewind) Has(k Key) bool { return r.changed[k] == nil || !r.changed[k].dropped }

// Ready reports whether a database can be built without reading the log, and returns its size at
// the time if so.
func (r *Rewind) Ready(now State) (size int64, ok bool) {
	size, d := now.Content.Size(), r.changed[now.Key]
	if ok = size > 0 && now.Changed <= r.last; d == nil {
		return size, ok
	}
	return d.delta.size, !d.dropped && (ok || size == 0 && d.deleted)
}

// Undo is like [Log.Undo], for a state that was taken after the rewind was opened.
func (r *Rewind) Undo(ctx context.Context, now State, dir string, use func(*Image) error) error {
	return r.undo(ctx, now, dir, true, use)
}

// Peek is like [Rewind.Undo], but reads the whole database to check it only the first time.
func (r *Rewind) Peek(ctx context.Context, now State, dir string, use func(*Image) error) error {
	d := r.changed[now.Key]
	return r.undo(ctx, now, dir, d == nil || !d.checked.Load(), use)
}

func (r *Rewind) undo(ctx context.Context, now State, dir string, check bool, use func(*Image) error) error {
	if !r.Has(now.Key) {
		return r.log.undoAfter(ctx, now, r.after, dir, use)
	}
	image, d := now.image(dir), r.changed[now.Key]
	defer image.space.close() //nolint:errcheck // nothing in it is needed
	if _, ready := r.Ready(now); !ready {
		if err := image.undo(ctx, r.log, now.Key, Range{r.last, now.Index}); err != nil {
			return err
		}
	}
	if d != nil {
		image = &Image{Owner: image.Owner, base: combined{image, &d.delta}, size: d.delta.size, sum: d.delta.sum}
		if d.revived {
			image.Owner = d.delta.Owner
		}
	}
	if check && image.check() != nil { // the rewind's file may be damaged
		return r.log.undoAfter(ctx, now, r.after, dir, use)
	}
	if d != nil {
		d.checked.Store(true)
	}
	return use(image)
}

// Close ends one use of the rewind, which may be nil.
func (r *Rewind) Close() {
	if r != nil {
		r.readers.Add(-1)
		r.release()
	}
}

// combined is a database with a delta.
type combined struct {
	pages.Reader

	delta *Image
}

// ReadBlock implements [pages.Reader].
func (c combined) ReadBlock(n uint32, offset int, to []byte) error {
	if err := c.Reader.ReadBlock(n, offset, to); err != nil || int(n) >= len(c.delta.slots) || c.delta.slots[n] == 0 {
		return err
	}
	var delta [pages.BlockSize]byte
	err := c.delta.space.read(c.delta.slots[n], offset, delta[:len(to)])
	subtle.XORBytes(to, to, delta[:])
	return err
}
