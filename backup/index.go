package backup

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/maphash"
	"iter"
	"os"

	"github.com/wasmatrix/wasmatrix/backup/store"
)

// contentID is the hash of a blob's content.
type contentID [sha256.Size]byte

func parseContentID(digits string) (id contentID, ok bool) {
	raw, err := hex.DecodeString(digits)
	copy(id[:], raw)
	return id, err == nil && len(raw) == len(id) && id != contentID{}
}

func (id contentID) String() string { return hex.EncodeToString(id[:]) }

// indexed is what an [index] knows about a content. Times are in Unix nanoseconds, or 0 for none.
type indexed struct {
	id contentID

	stored, parts, sealed int64 // its stream's time, and the count and size of its objects
	marked                int64 // when it was marked as unused
	size                  int64
	named, listed         int64 // the last checks that have found a name for it, and its stream
	// note is 1 + [content.since] while a copier's queue has no room for the content. A reader keeps
	// the result of [blobReader.findShared] here.
	note int64
}

func (r *indexed) fields() [8]*int64 {
	return [...]*int64{&r.stored, &r.parts, &r.sealed, &r.marked, &r.size, &r.named, &r.listed, &r.note}
}

// indexedOf describes a stream in blobDir, and reports whether it has the name of a content.
func indexedOf(s *stream) (indexed, bool) {
	digits, at, ours := splitID(s.id)
	id, ok := parseContentID(digits)
	return indexed{id: id, stored: at.UnixNano(), parts: int64(len(s.parts)), sealed: s.size()}, ours && ok
}

// ready reports whether entries may name the content.
func (r *indexed) ready() bool { return r.stored != 0 && r.marked == 0 }

// stream returns the objects of a stored content. Only the sum of their sizes is exact.
func (r *indexed) stream() *stream {
	s := &stream{dir: blobDir, id: fmt.Sprintf("%s-%d", r.id, r.stored)}
	for n := range r.parts {
		if n+1 == r.parts {
			s.trailer = trailerMark
		}
		s.parts = append(s.parts, store.Object{Name: partName(s.id, int(n+1), s.trailer), Size: (r.sealed + n) / r.parts})
	}
	return s
}

const (
	slotBytes = sha256.Size + 8*8
	// An index with up to slotsInMemory slots needs no file.
	slotsInMemory = 16 << 10
	// After an error of the disk, the limit is slotsWithoutDisk, which take 48 MiB.
	slotsWithoutDisk = 512 << 10
	// Lookups and scans read this many slots at once.
	slotsToProbe, slotsToScan = 8, 512
)

// index is a hash table of contents with linear probing, in a temporary file. Hashes arrive in
// random order, so a B-tree would write a page for each. It isn't safe for concurrent use.
type index struct {
	dir string
	// obsolete reports whether a content may be dropped when the table is full. It may be nil.
	obsolete func(indexed) bool
	// err is the first error of the disk. After it, the index appears to be empty.
	err error
	// diskFailed is set if an error was cleared.
	diskFailed bool

	seed        maphash.Seed
	slots, used int64
	memory      []byte
	file        *os.File
	probed      [slotsToProbe * slotBytes]byte
}

// get returns a content, which has only its id if it is unknown.
func (x *index) get(id contentID) indexed {
	r, _ := x.find(id)
	r.id = id
	return r
}

// update changes or adds a content. change must not use the index.
func (x *index) update(id contentID, change func(*indexed)) {
	if x.slots == 0 {
		x.grow()
	}
	before, slot := x.find(id)
	r := before
	r.id = id
	if change(&r); r == before || x.err != nil {
		return
	}
	if before.id != id {
		x.used++
	}
	raw := append(x.probed[:0], id[:]...)
	for _, field := range r.fields() {
		raw = binary.LittleEndian.AppendUint64(raw, uint64(*field))
	}
	if x.file == nil {
		copy(x.memory[slot*slotBytes:], raw)
	} else {
		_, x.err = x.file.WriteAt(raw, slot*slotBytes)
	}
	if 4*x.used >= 3*x.slots && x.err == nil {
		x.grow()
	}
}

// find returns a content and its slot, or the empty slot for it.
func (x *index) find(id contentID) (_ indexed, slot int64) {
	if x.slots > 0 {
		for slot, r := range x.read(int64(maphash.Comparable(x.seed, id)%uint64(x.slots)), x.probed[:]) {
			if r.id == id || r.id == (contentID{}) {
				return r, slot
			}
		}
	}
	return indexed{}, 0
}

// all returns each content and its slot. It begins at a slot, and continues with the first one
// after the last. The caller may update the content that it has got, but may add none.
func (x *index) all(first int64) iter.Seq2[int64, indexed] {
	return func(yield func(int64, indexed) bool) {
		for slot, r := range x.read(first, make([]byte, slotsToScan*slotBytes)) {
			if r.id != (contentID{}) && !yield(slot, r) {
				return
			}
		}
	}
}

// read is like all, but includes empty slots.
func (x *index) read(first int64, buffer []byte) iter.Seq2[int64, indexed] {
	return func(yield func(int64, indexed) bool) {
		var raw []byte
		for n := range x.slots {
			slot := (first + n) % x.slots
			switch {
			case len(raw) > 0 || x.err != nil:
			case x.file == nil:
				raw = x.memory[slot*slotBytes:]
			default:
				raw = buffer[:min(int64(len(buffer)), (x.slots-slot)*slotBytes)]
				_, x.err = x.file.ReadAt(raw, slot*slotBytes)
			}
			if x.err != nil {
				return
			}
			r := indexed{id: contentID(raw)}
			for n, field := range r.fields() {
				*field = int64(binary.LittleEndian.Uint64(raw[len(r.id)+8*n:]))
			}
			if raw = raw[slotBytes:]; !yield(slot, r) {
				return
			}
		}
	}
}

// grow moves the contents to a table that is half full.
func (x *index) grow() {
	next := &index{dir: x.dir, obsolete: x.obsolete, diskFailed: x.diskFailed, seed: maphash.MakeSeed(), slots: slotsToScan}
	keep := func(r indexed) bool { return x.obsolete == nil || !x.obsolete(r) }
	for _, r := range x.all(0) {
		if keep(r) {
			next.slots += 2
		}
	}
	if next.slots <= slotsInMemory || x.diskFailed && next.slots <= slotsWithoutDisk {
		next.memory = make([]byte, next.slots*slotBytes)
	} else if next.file, next.err = os.CreateTemp(x.dir, "backup-index-"); next.err == nil {
		_ = os.Remove(next.file.Name()) // it stays usable; on Windows, the reader's caller removes it
		next.err = next.file.Truncate(next.slots * slotBytes)
	}
	for _, r := range x.all(0) {
		if keep(r) {
			next.update(r.id, func(to *indexed) { *to = r })
		}
	}
	next.err = errors.Join(x.err, next.err)
	x.clear()
	*x = *next
}

// clear empties the index, frees its file and forgets its error.
func (x *index) clear() {
	if x.file != nil {
		_ = x.file.Close() // nothing in it is needed
	}
	*x = index{dir: x.dir, obsolete: x.obsolete, diskFailed: x.diskFailed || x.err != nil}
}

// failure returns the error of the disk, if there was one.
func (x *index) failure() error {
	if x.err == nil {
		return nil
	}
	return fmt.Errorf("keep the list of contents in a temporary file: %w", x.err)
}
