package replica

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
	"sync"
)

// working is the store that serves reads. It is created at each start, and filled from the newest
// snapshot and the log. Its entries are sorted by path and stored in blocks; the list of the blocks
// is in memory.
//
// Any goroutine may read. Only one may write, and that one reads without the lock. After an error,
// the store must be discarded.
type working struct {
	file  *blockFile
	usage *usage

	mu     sync.RWMutex // guards the fields below, and is held while a block of the list is read
	blocks []*block
	digest uint64 // of all entries

	found, changed []byte // the writer's buffers
}

func openWorking(dir string) (*working, error) {
	file, err := createBlockFile(dir)
	if err != nil {
		return nil, err
	}
	return &working{file: file, usage: newUsage()}, nil
}

// slot is the place of a path in the store. It is valid until the next write.
type slot struct {
	record // the zero value unless stored

	path     []byte
	stored   bool
	block    int
	content  []byte // of the block
	from, to int    // of the entry in content; equal unless stored
}

// live reports whether the slot has a key that hasn't expired.
func (s slot) live(now int64) bool { return s.stored && !s.expired(now) }

// get returns the slot of a path, for a reader.
func (w *working) get(path []byte) (slot, error) {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.locate(path, nil)
}

// find returns the slot of a path, for the writer.
func (w *working) find(path []byte) (slot, error) {
	s, err := w.locate(path, w.found)
	w.found = s.content
	return s, err
}

func (w *working) locate(path, buffer []byte) (s slot, err error) {
	if s.path = path; len(w.blocks) == 0 {
		return s, nil
	}
	s.block = w.blockOf(path)
	if s.content, err = w.file.read(w.blocks[s.block], buffer); err != nil {
		return s, err
	}
	for e := range entriesOf(s.content) {
		order := bytes.Compare(e.path, path)
		if order > 0 {
			break
		}
		s.to += len(e.encoded)
		if order == 0 {
			s.record, s.stored = e.record, true
			break
		}
		s.from = s.to
	}
	return s, nil
}

// blockOf returns the number of the block in which a path belongs.
func (w *working) blockOf(path []byte) int {
	return max(0, sort.Search(len(w.blocks), func(n int) bool { return w.blocks[n].first > string(path) })-1)
}

// put writes an encoded entry to the slot of its path. nil empties the slot.
func (w *working) put(s slot, encoded []byte) error {
	if !s.stored && encoded == nil {
		return nil
	}
	content := append(append(append(w.changed[:0], s.content[:s.from]...), encoded...), s.content[s.to:]...)
	w.changed = content
	from, to := s.block, min(s.block+1, len(w.blocks))
	// A small block joins a neighbor. Otherwise, deletes could leave a page for each key.
	joins := func(n int) bool {
		return len(content) > 0 && len(content) < pageSize/4 &&
			n >= 0 && n < len(w.blocks) && len(content)+int(w.blocks[n].size) <= pageSize
	}
	switch {
	case joins(from - 1):
		before, err := w.file.read(w.blocks[from-1], nil)
		if err != nil {
			return err
		}
		content, from = slices.Concat(before, content), from-1
	case joins(to):
		after, err := w.file.read(w.blocks[to], nil)
		if err != nil {
			return err
		}
		content, to = slices.Concat(content, after), to+1
	}
	return w.replace(from, to, content, digestOf(encoded)-digestOf(s.content[s.from:s.to]))
}

// extend adds encoded entries that come after all others.
func (w *working) extend(content []byte) error {
	return w.replace(len(w.blocks), len(w.blocks), content, digestOf(content))
}

// replace replaces a range of blocks with new ones, and adds to the digest.
func (w *working) replace(from, to int, content []byte, digest uint64) error {
	var fresh []*block
	for _, part := range divide(content) {
		b, err := w.file.write(part)
		if err != nil {
			return err
		}
		fresh = append(fresh, b)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.file.release(w.blocks[from:to])
	if len(fresh) == to-from { // Replace would move all later blocks onto themselves
		copy(w.blocks[from:], fresh)
	} else {
		w.blocks = slices.Replace(w.blocks, from, to, fresh...)
	}
	w.digest += digest
	return nil
}

// divide halves encoded entries until each part fits into a page or is a single entry.
func divide(content []byte) [][]byte {
	if len(content) == 0 {
		return nil
	}
	half := 0
	if len(content) > pageSize {
		for e := range entriesOf(content) {
			if half > 0 && half+len(e.encoded)/2 > len(content)/2 {
				return append(divide(content[:half]), divide(content[half:])...)
			}
			half += len(e.encoded)
		}
	}
	return [][]byte{content}
}

// scan calls each for the keys from a path on, until it returns false. path is valid until each
// returns.
func (w *working) scan(from []byte, each func(path []byte, expires int64) bool) error {
	w.mu.RLock()
	defer w.mu.RUnlock()
	buffer := make([]byte, pageSize)
	for _, b := range w.blocks[w.blockOf(from):] {
		more, err := w.keysOf(b, buffer, func(path []byte, expires int64) bool {
			return bytes.Compare(path, from) < 0 || each(path, expires)
		})
		if !more {
			return err
		}
	}
	return nil
}

// keysOf calls each for the keys of a block, and reports whether it always returned true. It reads
// no large values.
func (w *working) keysOf(b *block, buffer []byte, each func(path []byte, expires int64) bool) (more bool, err error) {
	if b.entries == 1 {
		return each([]byte(b.first), b.soonest), nil
	}
	content, err := w.file.read(b, buffer)
	for e := range entriesOf(content) {
		if !each(e.path, e.Expires) {
			return false, nil
		}
	}
	return err == nil, err
}

// hasExpired reports whether a key has expired.
func (w *working) hasExpired(now int64) bool {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return slices.ContainsFunc(w.blocks, func(b *block) bool { return expired(b.soonest, now) })
}

// expired returns the paths of the first expired keys, sorted by time and path, for the writer.
// Replicas of all versions must choose the same ones.
func (w *working) expired(now int64, most int) ([][]byte, error) {
	var due []*block
	for _, b := range w.blocks {
		if expired(b.soonest, now) {
			due = append(due, b)
		}
	}
	if len(due) > most { // each block has at least one of the keys
		slices.SortFunc(due, func(a, b *block) int {
			return cmp.Or(cmp.Compare(a.soonest, b.soonest), cmp.Compare(a.first, b.first))
		})
		due, now = due[:most], due[most].soonest
	}
	var keys []entry
	buffer := make([]byte, pageSize)
	for _, b := range due {
		_, err := w.keysOf(b, buffer, func(path []byte, expires int64) bool {
			if expired(expires, now) {
				keys = append(keys, entry{record: record{Expires: expires}, path: bytes.Clone(path)})
			}
			return true
		})
		if err != nil {
			return nil, err
		}
	}
	slices.SortFunc(keys, func(a, b entry) int {
		return cmp.Or(cmp.Compare(a.Expires, b.Expires), bytes.Compare(a.path, b.path))
	})
	paths := make([][]byte, min(most, len(keys)))
	for n := range paths {
		paths[n] = keys[n].path
	}
	return paths, nil
}
