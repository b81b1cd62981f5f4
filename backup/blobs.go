package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	blobreplica "github.com/wasmatrix/wasmatrix/store/blob/replica"
	"github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// blobPatience is how long an entry waits for its contents. They must not hold back the keys and
// databases.
const blobPatience = 3 * time.Second

// mostQueued is how many contents a lane keeps in memory.
const mostQueued = 1024

// copier stores the contents of blobs on a [shelf] of their own, beside the entries. Their names
// are keys, so entries have them. Only the writer's goroutine calls need, check and copy.
type copier struct {
	w    *writer
	work sync.WaitGroup
	size atomic.Int64 // of the shelf
	// One of these is held, around mu, while a content's mark changes or the content is deleted.
	marking [256]sync.Mutex

	mu      sync.Mutex // guards the fields below
	index   index
	listed  bool // the index has the whole shelf
	wanted  map[contentID]*content
	forgot  bool // too many contents were unreadable to stay in wanted; the next check finds them
	lanes   [3]lane
	failure error // of the storage, since the last round
	// awaited counts the wanted contents of the current round, and its check.
	awaited, round int
	progressed     chan struct{}
	shelfCheck
}

// lane copies contents up to a size, so that small ones never wait for large ones. Each worker
// takes up to 12 MiB of memory.
type lane struct {
	largest  int64
	idle     int // workers
	queue    []*content
	overflow overflow
}

// overflow sums up the contents that wait in the index, because their queue was full.
type overflow struct {
	count, bytes, since int64
	slot                int64 // where to look for the next ones
}

// content is a content that an entry needs.
type content struct {
	id      contentID
	bucket  string // empty if it is unknown
	size    int64
	since   int64 // no earlier moment needs it
	round   int
	queued  bool // or being copied
	copying bool
	unread  error // why this node couldn't read it
}

func newCopier(w *writer) *copier {
	b := &copier{
		w: w, wanted: map[contentID]*content{}, progressed: make(chan struct{}, 1),
		lanes: [...]lane{{largest: 1 << 20, idle: 8}, {largest: 32 << 20, idle: 3}, {largest: math.MaxInt64, idle: 2}},
	}
	b.index = index{dir: w.cfg.DataDir, obsolete: func(r indexed) bool {
		return r.stored == 0 && r.marked == 0 && !b.neededLocked(r)
	}}
	return b
}

// contentOf returns the content that a key names, or nil if it names none.
func contentOf(k replica.Key) (*content, error) {
	var (
		info *pb.BlobInfo
		err  error
	)
	if k.Revision != 0 && strings.HasPrefix(k.Provider, capability.BlobNames) {
		info, err = blobreplica.Named(k.Name, k.Value)
	}
	if info == nil {
		return nil, err
	}
	id, ok := parseContentID(info.GetEtag())
	if !ok {
		return nil, fmt.Errorf("blob %q in bucket %s has the invalid hash %q", k.Name, k.Bucket, info.GetEtag())
	}
	return &content{id: id, bucket: k.Bucket, size: info.GetSizeBytes()}, nil
}

// need queues the content of a key that was written after a time, if it is the name of a blob.
func (b *copier) need(k replica.Key, after int64) error {
	c, err := contentOf(k)
	if c == nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	c.since = max(after, k.Written-1)
	b.index.update(c.id, func(r *indexed) {
		sure := b.listed && !b.checking && r.ready() // a check may be about to delete it
		if b.nameLocked(r, c); !sure && b.wanted[c.id] == nil && r.note == 0 {
			b.queueLocked(r, c)
		}
	})
	return nil
}

func (b *copier) nameLocked(r *indexed, c *content) {
	if r.named, r.size = b.checks, c.size; b.wanted[c.id] != nil {
		b.wanted[c.id].bucket = c.bucket
	}
}

func (b *copier) laneFor(size int64) *lane {
	return &b.lanes[slices.IndexFunc(b.lanes[:], func(l lane) bool { return size <= l.largest })]
}

// queueLocked queues a content. The caller must store r in the index.
func (b *copier) queueLocked(r *indexed, c *content) {
	l := b.laneFor(c.size)
	if len(l.queue) < mostQueued {
		b.wanted[c.id], l.queue, c.queued, c.round = c, append(l.queue, c), true, b.round
		b.awaited++
		return
	}
	o := &l.overflow
	if o.count == 0 || c.since < o.since {
		o.since = c.since
	}
	r.note, r.size, o.count, o.bytes = 1+c.since, c.size, o.count+1, o.bytes+c.size
	delete(b.wanted, c.id)
}

// refillLocked fills half of an empty queue from its overflow. The other half is for new blobs.
func (b *copier) refillLocked(l *lane) {
	o := &l.overflow
	if len(l.queue) > 0 || o.count == 0 {
		return
	}
	for slot, r := range b.index.all(o.slot) {
		if o.slot = slot; o.count == 0 || len(l.queue) == mostQueued/2 {
			return
		}
		if r.note != 0 && b.laneFor(r.size) == l {
			c := &content{id: r.id, size: r.size, since: r.note - 1, queued: true, round: -1}
			b.wanted[c.id], l.queue, o.count, o.bytes = c, append(l.queue, c), o.count-1, o.bytes-c.size
			b.index.update(r.id, func(r *indexed) { r.note = 0 })
		}
	}
}

// copy stores the queued contents until ctx ends. It waits a moment for those that are new.
func (b *copier) copy(ctx context.Context) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failure = nil
	b.startLocked(ctx)
	waiting, cancel := context.WithTimeout(ctx, blobPatience)
	defer cancel()
	for b.awaited > 0 && b.failure == nil && waiting.Err() == nil {
		b.mu.Unlock()
		select {
		case <-b.progressed:
		case <-waiting.Done():
		}
		b.mu.Lock()
	}
	b.awaited, b.round = 0, b.round+1
}

func (b *copier) startLocked(ctx context.Context) {
	for n := range b.lanes {
		l := &b.lanes[n]
		for range min(l.idle, len(l.queue)) {
			if b.listed {
				l.idle--
				b.work.Go(func() { b.drain(ctx, l) })
			}
		}
	}
}

// drain stores the contents of a lane, until none is left or the storage fails.
func (b *copier) drain(ctx context.Context, l *lane) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(l.queue) > 0 && b.failure == nil && b.listed && ctx.Err() == nil {
		c := l.queue[0]
		l.queue, c.copying = l.queue[1:], true
		b.refillLocked(l)
		b.mu.Unlock()
		unread, err := b.store(ctx, c)
		b.mu.Lock()
		c.copying = false
		switch b.endedLocked(c.round); {
		case err != nil:
			b.failure, l.queue, c.round = err, append(l.queue, c), -1
		case unread != nil && len(b.wanted) <= (len(b.lanes)+1)*mostQueued:
			c.queued, c.unread = false, unread
		default:
			delete(b.wanted, c.id)
			b.forgot = b.forgot || unread != nil
		}
		b.troubled = b.troubled || err != nil || unread != nil
	}
	l.idle++
}

func (b *copier) endedLocked(round int) {
	if round == b.round {
		b.awaited--
	}
	wake.Up(b.progressed)
}

// store returns the error of reading a content, and that of the storage.
func (b *copier) store(ctx context.Context, c *content) (unread, err error) {
	w, hash, has := b.w, hashPrefix+c.id.String(), false
	err = b.edit(c.id, func(one *shelf) error {
		has = len(one.stored) > 0
		return w.unmark(ctx, one, hash)
	})
	if has || err != nil {
		return nil, err
	}
	from, unread := w.cfg.Blob(ctx, &pb.BlobInfo{Etag: c.id.String(), SizeBytes: c.size})
	if unread != nil {
		return unread, nil
	}
	defer from.Close()
	now := w.now()
	u := w.to.upload(ctx, blobDir, moduleID(hash, now))
	if _, unread = copyChecked(u, from, hash); unread != nil && u.err == nil {
		return unread, nil
	}
	if err := w.complete(u, trailerMark); err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size.Add(u.size)
	b.index.update(c.id, func(r *indexed) {
		r.stored, r.parts, r.sealed, r.listed = now.UnixNano(), int64(u.parts), u.size, b.checks
	})
	return nil, nil
}

// edit lets change work on a shelf with only one content, without delaying most others.
func (b *copier) edit(id contentID, change func(*shelf) error) error {
	b.marking[id[0]].Lock()
	defer b.marking[id[0]].Unlock()
	b.mu.Lock()
	had := b.index.get(id)
	err := b.index.failure()
	if b.mu.Unlock(); err != nil {
		return err
	}
	hash, one := hashPrefix+id.String(), &shelf{unusedDir: unusedBlobDir, stored: map[string]*stream{}, unused: map[string]string{}}
	if had.stored != 0 {
		one.stored[hash] = had.stream()
	}
	if had.marked != 0 {
		one.unused[hash] = moduleID(hash, time.Unix(0, had.marked))
	}
	err = change(one)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.index.update(id, func(r *indexed) {
		if _, marked, _ := splitID(one.unused[hash]); marked.UnixNano() != had.marked {
			r.marked = marked.UnixNano()
		}
		if had.stored != 0 && one.stored[hash] == nil {
			b.size.Add(-r.sealed)
			r.stored, r.sealed = 0, 0
		}
	})
	return err
}

// lacking returns an error unless the shelf has all contents, and the time up to which it has.
func (b *copier) lacking() (since int64, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	since, err = math.MaxInt64, cmp.Or(b.index.failure(), b.failure, b.checkFailure)
	var count, bytes int64
	for _, c := range b.wanted {
		if since, count, bytes = min(since, c.since), count+1, bytes+c.size; err == nil && c.unread != nil {
			err = fmt.Errorf("read the content %s%.12s in bucket %s: %w", hashPrefix, c.id, cmp.Or(c.bucket, "(unknown)"), c.unread)
		}
	}
	for _, l := range b.lanes {
		if o := l.overflow; o.count > 0 {
			since, count, bytes = min(since, o.since), count+o.count, bytes+o.bytes
		}
	}
	switch {
	case !b.listed && !b.checked.IsZero(), b.forgot, b.index.err != nil:
		return 0, cmp.Or(err, errors.New("their contents are still being listed"))
	case count > 0:
		err = cmp.Or(err, fmt.Errorf("%d with %s are still being copied", count, humanize.IBytes(uint64(bytes))))
	}
	return since, err
}

func (b *copier) done() bool {
	_, err := b.lacking()
	return err == nil
}
