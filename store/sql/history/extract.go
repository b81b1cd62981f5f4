package history

import (
	"cmp"
	"context"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	// A log keeps up to mostExtracts extracts, each for extractKept after its last use.
	mostExtracts = 4
	extractKept  = 10 * time.Minute
	// extractBlocks is how many blocks an extract has in memory: 8 MiB.
	extractBlocks = 2048
)

// extract holds what the restore of one app needs of a range of the log. The preview makes it, and
// later steps read only the entries that have come since. Its file has no name, so a crash leaves
// nothing behind. An extract that is lost is made again.
type extract struct {
	log   *Log
	app   string
	room  int64        // of the log, when the extract was made
	bytes atomic.Int64 // of its file

	// Guarded by Log.mu.
	users  int
	usedAt time.Time

	turn  chan struct{} // has a value while a user may change the fields below, and its content
	last  uint64        // the last entry that was read
	space *workspace

	// The content is one of these.
	rewind  *Rewind
	excerpt *excerpt
}

func (l *Log) newExtractLocked(app string, keep bool) *extract {
	e := &extract{log: l, app: app, room: l.cfg.Room(l.bytes), turn: make(chan struct{}, 1)}
	e.space = &workspace{dir: l.cfg.Dir, cached: extractBlocks}
	if l.closed {
		return e
	}
	_ = os.MkdirAll(l.cfg.Dir, 0o700) // an extract that can't write its file keeps less
	if !keep {
		return e
	}
	if len(l.extracts) == mostExtracts {
		spare := l.spareLocked()
		if spare == nil {
			return e
		}
		l.forgetLocked(func(other *extract) bool { return other == spare })
	}
	l.extracts = append(l.extracts, e)
	return e
}

// spareLocked returns the extract that gives up its place, or nil if all are in use. It prefers the
// app that has the most, because a running restore leaves its extract idle between calls.
func (l *Log) spareLocked() (spare *extract) {
	places := map[string]int{}
	for _, e := range l.extracts {
		places[e.app]++
	}
	for _, e := range l.extracts {
		if e.users == 0 && (spare == nil || cmp.Or(places[spare.app]-places[e.app], e.usedAt.Compare(spare.usedAt)) < 0) {
			spare = e
		}
	}
	return spare
}

// useExtract finds an extract, or else takes that of create, which may be nil. It waits for the
// turn. The caller must end the turn, and release the extract.
func (l *Log) useExtract(ctx context.Context, matches func(*extract) bool, create func() *extract) (e *extract, _ error) {
	l.mu.Lock()
	if at := slices.IndexFunc(l.extracts, matches); at >= 0 {
		e = l.extracts[at]
	} else if e = create(); e == nil {
		l.mu.Unlock()
		return nil, nil
	}
	e.users, e.usedAt = e.users+1, time.Now()
	l.mu.Unlock()
	select {
	case e.turn <- struct{}{}:
		return e, nil
	case <-ctx.Done():
		e.release()
		return nil, ctx.Err()
	}
}

func (e *extract) endTurn() { <-e.turn }

func (e *extract) release() {
	l := e.log
	defer l.closeForgotten()
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.users, e.usedAt = e.users-1, time.Now(); e.users == 0 && !slices.Contains(l.extracts, e) {
		l.retireLocked(e)
	}
}

// fits reports whether the disk has room for what the extract holds. The caller has the turn.
func (e *extract) fits() bool {
	grown := e.size() - e.bytes.Load()
	return grown >= 0 && grown < segmentBytes || e.fitsExactly()
}

// fitsExactly is like fits, but also checks after a small change.
func (e *extract) fitsExactly() bool {
	e.log.mu.Lock()
	defer e.log.mu.Unlock()
	e.log.extracted += e.size() - e.bytes.Swap(e.size())
	return e.fitsLocked()
}

// size returns the bytes of the blocks in use, or 0 if they would fit into memory.
func (e *extract) size() int64 {
	if blocks := int64(e.space.used) - int64(len(e.space.free)); blocks > extractBlocks {
		return blocks * pages.BlockSize
	}
	return 0
}

// fitsLocked allows all extracts together as much room as the log has. That room shrinks when the
// disk fills, and then they must not displace any segment.
func (e *extract) fitsLocked() bool {
	if e.bytes.Load() == 0 {
		return true
	}
	l, all := e.log, e.log.extracted
	room := l.cfg.Room(l.bytes)
	return all <= room-l.bytes || all <= room && room >= e.room
}

func (l *Log) forget(which func(*extract) bool) {
	defer l.closeForgotten()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forgetLocked(which)
}

// forgetLocked drops some extracts. Those in use end with their last user.
func (l *Log) forgetLocked(which func(*extract) bool) {
	var kept []*extract
	for _, e := range l.extracts {
		if !which(e) {
			kept = append(kept, e)
		} else if e.users == 0 {
			l.retireLocked(e)
		}
	}
	l.extracts = kept
}

func (l *Log) retireLocked(e *extract) {
	l.forgotten, l.extracted = append(l.forgotten, e), l.extracted-e.bytes.Load()
}

// closeForgotten frees the files of dropped extracts. That takes long for a large one, so it
// doesn't hold the lock, for which commits wait.
func (l *Log) closeForgotten() {
	l.mu.Lock()
	all := l.forgotten
	l.forgotten = nil
	l.mu.Unlock()
	for _, e := range all {
		_ = e.space.close() // nothing in it is needed
	}
}

func anyExtract(*extract) bool { return true }

// excerpt is an extract with chosen records.
type excerpt struct {
	after  uint64
	chunks []chunk
}

// chunk describes records in consecutive slots of a workspace.
type chunk struct {
	slot, checksum uint32
	size           int
}

// EachNeeded is like [Log.Each], and keeps the records that use needs. A later call for the same
// app and the same beginning gets those, and reads only newer entries. If the kept records turn out
// to be damaged, use gets the whole range again.
func (l *Log) EachNeeded(ctx context.Context, app string, in Range, use func(*pb.DatabaseChange) (needed bool, _ error)) error {
	e, err := l.useExtract(ctx,
		func(e *extract) bool { return e.excerpt != nil && e.app == app && e.excerpt.after == in.After },
		func() *extract {
			e := l.newExtractLocked(app, true)
			e.excerpt, e.last = &excerpt{after: in.After}, in.After
			return e
		})
	if err != nil {
		return err
	}
	defer e.release()
	defer e.endTurn()
	pass := func(c *pb.DatabaseChange) error { _, err := use(c); return err }
	for _, c := range e.excerpt.chunks {
		kept, ok := c.read(e.space)
		if !ok { // use may not need the records that it has just seen, so this call can't choose any
			l.forget(func(other *extract) bool { return other == e })
			return l.Each(ctx, in, Only(app), pass)
		}
		if err := kept.each(in, pass); err != nil {
			return err
		}
	}
	return e.extend(ctx, in.Last, use)
}

// extend reads the entries that an excerpt lacks. It adds all needed records of them, or none.
func (e *extract) extend(ctx context.Context, last uint64, use func(*pb.DatabaseChange) (bool, error)) error {
	var pending records
	chunks, complete := e.excerpt.chunks, true
	flush := func() {
		c, err := writeChunk(e.space, pending)
		chunks, pending, complete = append(chunks, c), pending[:0], err == nil && e.fits()
	}
	err := e.log.Each(ctx, Range{e.last, last}, Only(e.app), func(c *pb.DatabaseChange) error {
		needed, err := use(c)
		if err == nil && needed && complete {
			if pending, err = pending.append(c); len(pending) >= segmentBytes {
				flush()
			}
		}
		return err
	})
	if err == nil && len(pending) > 0 {
		flush()
	}
	if !complete {
		e.log.forget(func(other *extract) bool { return other == e })
	} else if err == nil {
		e.excerpt.chunks, e.last = chunks, max(e.last, last)
	}
	return err
}

func writeChunk(to *workspace, all records) (chunk, error) {
	c := chunk{slot: to.used + 1, checksum: atomicfile.Checksum(0, all), size: len(all)}
	for piece := range slices.Chunk(all, pages.BlockSize) {
		_, block, err := to.add()
		if err != nil {
			return c, err
		}
		copy(block, piece)
	}
	return c, nil
}

func (c chunk) read(from *workspace) (_ records, ok bool) {
	all, slot := make(records, c.size), c.slot
	for piece := range slices.Chunk(all, pages.BlockSize) {
		if from.read(slot, 0, piece) != nil {
			return nil, false
		}
		slot++
	}
	return all, atomicfile.Checksum(0, all) == c.checksum
}
