package stream

import (
	"context"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Limits of what a guest has open. Engines have buffers for each reader and writer, which don't
// count as the guest's memory.
const (
	MaxReaders = 16
	MaxWriters = 4
)

// Table holds the open readers and writers of a guest, by their ids. The zero value is empty.
type Table struct {
	mu      sync.Mutex // guards the fields below
	last    int32      // ids aren't used again, as a guest may remember those of an earlier request
	readers map[int32]part
	writers map[int32]*writer
}

// part reads a range of a blob.
type part struct {
	whole *Reader
	rest  io.Reader
}

// Range is a part of a blob. It may extend beyond the end.
type Range struct {
	Offset int64
	Length int64 // -1 for the rest
}

// Get opens a reader and returns its id. Unless ifMatch is empty, the blob must have this ETag. ctx
// applies until the reader is closed.
func (t *Table) Get(
	ctx context.Context, s *capability.Session, n Name, bytes Range, ifMatch string,
) (id int32, info capability.BlobInfo, err error) {
	if bytes.Offset < 0 || bytes.Length < -1 {
		return 0, info, capability.Errorf(capability.InvalidRequest,
			"invalid range with offset %d and length %d; want 0 or more, or the length -1 for the rest", bytes.Offset, bytes.Length)
	}
	r, err := Open(ctx, s, n)
	if err != nil {
		return 0, info, err
	}
	if err = (capability.BlobCondition{Match: strings.Trim(ifMatch, `"`)}).Check(n.Key, r.ETag); err == nil {
		_, err = r.Seek(min(bytes.Offset, r.Size), io.SeekStart)
	}
	if err == nil {
		p := part{r, r}
		if bytes.Length >= 0 {
			p.rest = io.LimitReader(r, bytes.Length)
		}
		id, err = add(t, &t.readers, p, MaxReaders, "reading")
	}
	if err != nil {
		r.Close()
	}
	return id, r.BlobInfo, err
}

// Read reads at least one byte, unless the range has ended or there is no room.
func (t *Table) Read(id int32, to []byte) (int, error) {
	p, err := find(t, &t.readers, id, "reader")
	if err != nil {
		return 0, err
	}
	n, err := io.ReadAtLeast(p.rest, to, min(1, len(to)))
	if err == io.EOF { //nolint:errorlint // a wrapped one is a broken connection
		err = nil
	}
	return n, err //nolint:wrapcheck // the engine's own
}

// Put opens a writer and returns its id. If ctx ends before the commit, nothing is stored.
func (t *Table) Put(ctx context.Context, s *capability.Session, n Name, o capability.PutOptions) (int32, error) {
	w, err := create(ctx, s, n, o)
	if err != nil {
		return 0, err
	}
	id, err := add(t, &t.writers, w, MaxWriters, "writing")
	if err != nil {
		w.close()
	}
	return id, err
}

// Write adds bytes to a blob. It doesn't keep them.
func (t *Table) Write(id int32, data []byte) error {
	w, err := find(t, &t.writers, id, "writer")
	if err != nil {
		return err
	}
	return w.write(data)
}

// Commit stores a blob, and closes its writer in any case.
func (t *Table) Commit(id int32) (capability.BlobInfo, error) {
	w, err := find(t, &t.writers, id, "writer")
	if err != nil {
		return capability.BlobInfo{}, err
	}
	defer t.Close(id)
	return w.commit()
}

// Close closes a reader or a writer, if it is open.
func (t *Table) Close(id int32) {
	t.mu.Lock()
	r, w := t.readers[id].whole, t.writers[id]
	delete(t.readers, id)
	delete(t.writers, id)
	t.mu.Unlock()
	if r != nil {
		r.Close()
	}
	if w != nil {
		w.close()
	}
}

// CloseAll closes all readers and writers. The table can be used again.
func (t *Table) CloseAll() {
	t.mu.Lock()
	var ids []int32
	if len(t.readers)+len(t.writers) > 0 { // most guests have none
		ids = slices.AppendSeq(slices.Collect(maps.Keys(t.readers)), maps.Keys(t.writers))
	}
	t.mu.Unlock()
	for _, id := range ids {
		t.Close(id)
	}
}

// Skip makes the table give out ids after this one.
func (t *Table) Skip(last int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last = max(t.last, last)
}

func add[T any](t *Table, to *map[int32]T, opened T, most int, purpose string) (int32, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(*to) >= most {
		return 0, capability.Errorf(capability.Exhausted, "%d blobs are open for %s, which is the limit: close some", most, purpose)
	}
	if *to == nil {
		*to = map[int32]T{}
	}
	for {
		t.last = t.last%math.MaxInt32 + 1
		if t.readers[t.last].whole == nil && t.writers[t.last] == nil {
			(*to)[t.last] = opened
			return t.last, nil
		}
	}
}

func find[T any](t *Table, in *map[int32]T, id int32, what string) (T, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	opened, found := (*in)[id]
	if !found {
		return opened, capability.Errorf(capability.InvalidRequest,
			"%s %d of a blob does not exist: it was closed, or its request has ended", what, id)
	}
	return opened, nil
}
