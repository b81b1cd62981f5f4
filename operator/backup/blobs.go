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
	blobreplica "github.com/wasmatrix/wasmatrix/capability/blob/replica"
	"github.com/wasmatrix/wasmatrix/capability/kv/replica"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// blobPatience is how long an entry waits for its contents. They must not hold back the keys and
// databases.
const blobPatience = 3 * time.Second

// copier stores the contents of blobs on a [shelf] of their own, beside the entries. Their names
// are keys, so entries have them. Only the writer's goroutine calls need, check and copy.
type copier struct {
	w    *writer
	work sync.WaitGroup
	size atomic.Int64 // of the shelf
	// One of these is held, around mu, while a content's mark changes or the content is deleted.
	marking [256]sync.Mutex

	mu      sync.Mutex // guards the fields below
	shelf   *shelf     // nil before it is listed
	wanted  map[string]*content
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
	largest int64
	idle    int // workers
	queue   []*content
}

// content is a content that an entry needs.
type content struct {
	hash, bucket string
	size         int64
	since        int64 // no earlier moment needs it
	round        int
	queued       bool  // or being copied
	unread       error // why this node couldn't read it
}

func newCopier(w *writer) *copier {
	return &copier{
		w: w, wanted: map[string]*content{}, progressed: make(chan struct{}, 1),
		lanes: [...]lane{{largest: 1 << 20, idle: 8}, {largest: 32 << 20, idle: 3}, {largest: math.MaxInt64, idle: 2}},
	}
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
	return &content{hash: hashPrefix + info.GetEtag(), bucket: k.Bucket, size: info.GetSizeBytes()}, nil
}

// need queues the content of a key that was written after a time, if it is the name of a blob.
func (b *copier) need(k replica.Key, after int64) error {
	c, err := contentOf(k)
	if c == nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.since = max(after, k.Written-1); b.named != nil {
		b.named[c.hash] = c
	}
	if b.wanted[c.hash] == nil && (b.named != nil || !b.hasLocked(c.hash)) { // a check may be about to delete it
		b.queueLocked(c)
	}
	return nil
}

func (b *copier) hasLocked(hash string) bool {
	return b.shelf != nil && b.shelf.stored[hash] != nil && b.shelf.unused[hash] == ""
}

func (b *copier) queueLocked(c *content) {
	l := &b.lanes[slices.IndexFunc(b.lanes[:], func(l lane) bool { return c.size <= l.largest })]
	b.wanted[c.hash], l.queue, c.queued, c.round = c, append(l.queue, c), true, b.round
	b.awaited++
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
			if b.shelf != nil {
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
	for len(l.queue) > 0 && b.failure == nil && ctx.Err() == nil {
		c := l.queue[0]
		l.queue = l.queue[1:]
		b.mu.Unlock()
		unread, err := b.store(ctx, c)
		b.mu.Lock()
		switch b.endedLocked(c.round); {
		case err != nil:
			b.failure, l.queue, c.round = err, append(l.queue, c), -1
		case unread != nil:
			c.queued, c.unread = false, fmt.Errorf("read the content %.19s in bucket %s: %w", c.hash, c.bucket, unread)
		default:
			delete(b.wanted, c.hash)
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
	w, has := b.w, false
	err = b.edit(c.hash, func(one *shelf) error {
		has = len(one.stored) > 0
		return w.unmark(ctx, one, c.hash)
	})
	if has || err != nil {
		return nil, err
	}
	from, unread := w.cfg.Blob(ctx, &pb.BlobInfo{Etag: strings.TrimPrefix(c.hash, hashPrefix), SizeBytes: c.size})
	if unread != nil {
		return unread, nil
	}
	defer from.Close()
	u := w.to.upload(ctx, blobDir, moduleID(c.hash, w.now()))
	if _, unread = copyChecked(u, from, c.hash); unread != nil && u.err == nil {
		return unread, nil
	}
	if err := w.complete(u, trailerMark); err != nil {
		return nil, err
	}
	b.size.Add(u.size)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.shelf.stored[c.hash] = (&stream{}); b.added != nil { // the next listing has its parts
		b.added[c.hash] = true
	}
	return nil, nil
}

// edit lets change work on a shelf with only one content, without delaying most others.
func (b *copier) edit(hash string, change func(*shelf) error) error {
	marking := &b.marking[byte(atomicfile.Checksum(0, []byte(hash)))]
	marking.Lock()
	defer marking.Unlock()
	b.mu.Lock()
	one := &shelf{unusedDir: unusedBlobDir, stored: map[string]*stream{}, unused: map[string]string{hash: b.shelf.unused[hash]}}
	had := b.shelf.stored[hash]
	if b.mu.Unlock(); had != nil {
		one.stored[hash] = had
	}
	err := change(one)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.shelf.unused[hash] = one.unused[hash]; one.unused[hash] == "" {
		delete(b.shelf.unused, hash)
	}
	if had != nil && one.stored[hash] == nil {
		delete(b.shelf.stored, hash)
	}
	return err
}

// lacking returns an error unless the shelf has all contents, and the time up to which it has.
func (b *copier) lacking() (since int64, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	since, err = math.MaxInt64, cmp.Or(b.failure, b.checkFailure)
	var bytes int64
	for _, c := range b.wanted {
		since, err, bytes = min(since, c.since), cmp.Or(err, c.unread), bytes+c.size
	}
	switch {
	case b.shelf == nil && !b.checked.IsZero():
		return 0, cmp.Or(err, errors.New("their contents are still being listed"))
	case len(b.wanted) > 0:
		err = cmp.Or(err, fmt.Errorf("%d with %s are still being copied", len(b.wanted), humanize.IBytes(uint64(bytes))))
	}
	return since, err
}

func (b *copier) done() bool {
	_, err := b.lacking()
	return err == nil
}
