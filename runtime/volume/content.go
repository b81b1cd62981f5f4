package volume

import (
	"cmp"
	"container/list"
	"context"
	"fmt"
	"io"
	"maps"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// These two are part of the stored format.
const (
	chunkSize = 1 << 20
	pageSize  = chunkSize / 64
)

// How many bytes of a volume are in memory: those that are stored, and those that aren't yet.
const cleanBytes, dirtyBytes = 32 << 20, 32 << 20

// chunk is a part of a file in memory. Bytes after its data are zero.
type chunk struct {
	growth

	file *file
	at   int64
	data []byte

	pages   uint64 // a bit for each one that has changed
	whole   bool   // it must replace all that the tables have of it
	storing bool   // a batch has it

	counted int           // its size in the cache
	recent  *list.Element // nil unless it is stored
}

// cache counts the chunks in memory, and drops the stored ones that were used longest ago.
type cache struct {
	recent       list.List
	clean, dirty int

	forClean, forDirty *ram.Account
}

// file counts a chunk again, after it was used.
func (all *cache) file(c *chunk) {
	const overhead = 512
	all.forget(c)
	if c.counted = cap(c.data) + overhead; c.pages != 0 || c.whole || c.storing {
		all.dirty += c.counted
	} else {
		c.recent, all.clean = all.recent.PushBack(c), all.clean+c.counted
	}
	all.shrink(cleanBytes)
}

func (all *cache) forget(c *chunk) {
	if c.recent == nil {
		all.dirty -= c.counted
	} else {
		all.recent.Remove(c.recent)
		all.clean -= c.counted
	}
	c.recent, c.counted = nil, 0
}

func (all *cache) drop(c *chunk) {
	all.forget(c)
	if delete(c.file.chunks, c.at); len(c.file.chunks) == 0 {
		c.file.chunks = nil
	}
}

// Read implements [files.Volume].
func (v *Volume) Read(number uint64, b []byte, at int64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	for len(b) > 0 {
		c, err := v.chunkLocked(v.files[number], at)
		if err != nil {
			return err
		}
		from := int(at - c.at)
		part := b[:min(len(b), chunkSize-from)]
		clear(part[copy(part, c.data[min(from, len(c.data)):]):])
		b, at = b[len(part):], at+int64(len(part))
	}
	return nil
}

// Write implements [files.Volume]. It waits while too much isn't stored.
func (v *Volume) Write(number uint64, b []byte, at int64) (written int, _ error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.awaitRoomLocked()
	for f := v.files[number]; written < len(b); {
		from := int(at % chunkSize)
		part := b[written:min(len(b), written+chunkSize-from)]
		size := max(f.size, at+int64(len(part)))
		c, err := v.changeLocked(f, at)
		if err := cmp.Or(v.fitsLocked(size, len(part)), err); err != nil {
			return written, err
		}
		if err := v.growLocked(f, size); err != nil {
			return written, err
		}
		c.data, c.edited = overwrite(c.data, from, part), c.edited || from < c.had
		for page := from / pageSize; page*pageSize < from+len(part); page++ {
			c.pages |= 1 << page
		}
		v.cache.file(c)
		written, at = written+len(part), at+int64(len(part))
	}
	return written, nil
}

// overwrite copies bytes to an offset, and extends the slice if necessary.
func overwrite(to []byte, at int, b []byte) []byte {
	if size := at + len(b); size > cap(to) {
		to = append(make([]byte, 0, max(size, min(4*cap(to), chunkSize))), to...)
	}
	to = append(to, make([]byte, max(0, at+len(b)-len(to)))...)
	copy(to[at:], b)
	return to
}

// Resize implements [files.Volume].
func (v *Volume) Resize(number uint64, size int64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	f := v.files[number]
	if rest := int(size % chunkSize); size < f.size && rest > 0 {
		c, err := v.changeLocked(f, size)
		if err != nil {
			return err
		}
		c.data, c.whole = c.data[:min(rest, len(c.data))], true
		v.cache.file(c)
	}
	if size < f.size {
		v.cutLocked(f, (size+chunkSize-1)/chunkSize*chunkSize)
	}
	return v.growLocked(f, size)
}

// cutLocked deletes the chunks from an offset on.
func (v *Volume) cutLocked(f *file, at int64) {
	f.valid, f.cut = min(f.valid, at), min(f.cut, at)
	maps.DeleteFunc(v.loads.current, func(p place, _ *loading) bool { return p.file == f && p.at >= at })
	for _, c := range f.chunks {
		if c.at >= at {
			v.cache.drop(c)
		}
	}
	v.cache.shrink(cleanBytes)
}

// IsBehind implements [files.Volume].
func (v *Volume) IsBehind() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.cache.dirty > dirtyBytes/2
}

// changeLocked is like chunkLocked, once there is room for another changed chunk.
func (v *Volume) changeLocked(f *file, at int64) (*chunk, error) {
	if v.cache.dirty > dirtyBytes/2 {
		wake.Up(v.hurry)
	}
	if v.givenUpLocked() || v.awaitLocked(v.life, v.cache.admits) != nil {
		return nil, files.ErrIO // Run has said why
	}
	return v.chunkLocked(f, at)
}

// chunkLocked returns the chunk around an offset. It releases the lock to load one. No batch
// changes a chunk that isn't in memory, and the guests take turns.
func (v *Volume) chunkLocked(f *file, at int64) (c *chunk, err error) {
	at -= at % chunkSize
	if c = f.chunks[at]; c != nil {
		v.cache.file(c)
		return c, nil
	}
	delete(v.loads.current, place{f, at})
	if c = (&chunk{file: f, at: at}); at < min(f.valid, f.size) {
		func() {
			v.mu.Unlock()
			defer v.mu.Lock() // after a panic, the caller's deferred Unlock must not end the node
			c.data, err = v.load(v.life, v.cfg.Read, f, at)
		}()
	}
	return c, v.addLocked(c, err)
}

func (v *Volume) load(ctx context.Context, run Run, f *file, at int64) (data []byte, _ error) {
	rows, err := v.contentRows(ctx, run, f, at)
	for _, r := range rows {
		from, content := int(r[0].Int), r[2].Bytes
		switch {
		case err != nil:
		case r[1].Int == 0:
			data, err = v.loadBlob(ctx, string(content))
		case from < 0 || from > chunkSize-len(content):
			err = fmt.Errorf("file %d has an invalid page", f.number)
		default:
			data = overwrite(data, from, content)
		}
	}
	return data, err
}

const (
	selectChunk = "SELECT at - ?2, is_page, data FROM contents WHERE file = ?1 AND at >= ?2 AND at < ?3"
	ifCaughtUp  = " AND EXISTS (SELECT 1 FROM writer WHERE number = ?4 AND batch >= ?5)"
	inOrder     = " ORDER BY at, is_page"
)

// contentRows returns the rows of a chunk. Only the writer changes them, so it can read any copy
// that has its last batch for the file. A voter's own copy then costs no round trip.
func (v *Volume) contentRows(ctx context.Context, run Run, f *file, at int64) ([][]capability.Value, error) {
	if v.cfg.Writer != 0 {
		v.mu.Lock()
		batch := f.batch
		v.mu.Unlock()
		rows, err := run.onAnyCopy().rows(ctx, selectChunk+ifCaughtUp+inOrder, f.number, at, at+chunkSize, int(v.cfg.Writer), batch)
		// A copy that lags may lack the tables. No rows can also mean a hole in the file.
		if len(rows) > 0 || err != nil && capability.FromError(err).Status != capability.InvalidRequest {
			return rows, err
		}
	}
	return run.rows(ctx, selectChunk+inOrder, f.number, at, at+chunkSize)
}

func (v *Volume) loadBlob(ctx context.Context, key string) ([]byte, error) {
	blob, err := v.cfg.Blobs.Open(ctx, v.cfg.Bucket, key)
	if err != nil {
		return nil, err
	}
	defer blob.Close()
	data := make([]byte, min(blob.Size, chunkSize))
	_, err = io.ReadFull(blob, data)
	return data, err
}
