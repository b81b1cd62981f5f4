package volume

import (
	"math/bits"
	"slices"
)

// A new row for the last page of a file changes many blocks of the database, and the history keeps
// each difference. So the last page of a growing file gets zeros after its end, which later batches
// patch. SQLite changes a row of the same length in place.

// growth is what a chunk remembers of its batches, to store an append cheaply. Offsets count from
// the start of the chunk.
type growth struct {
	had    int  // the length of the data at the last batch, or when it was loaded
	edited bool // the guest has written before that offset since
	base   int  // the length of the data at the last blob, or when it was loaded
	// The row that the last batches have written for the last page. tailEnd is 0 if there is none.
	tailAt, tailEnd int
}

// onlyGrew reports whether all changes since the last batch follow the earlier content.
func (c *chunk) onlyGrew() bool { return c.had > 0 && !c.edited && !c.whole }

// becomesBlob reports whether a batch stores changed pages by replacing the chunk with a blob. A
// growing chunk waits until it has grown by half, or its blobs would repeat each byte many times.
func (c *chunk) becomesBlob(pages uint64) bool {
	if filled := len(c.data) == chunkSize && pages>>63 == 1; filled {
		return true
	}
	return bits.OnesCount64(pages) > mostPages && (!c.onlyGrew() || len(c.data) >= c.base+c.base/2)
}

// addPage adds the changed page at an offset of a chunk.
func (b *batch) addPage(c *chunk, from int) {
	to := min(from+pageSize, len(c.data))
	if c.onlyGrew() && from == c.tailAt && to <= c.tailEnd {
		b.add("patch", c.file.number, c.at+int64(from), c.had-from, slices.Clone(c.data[c.had:to]))
		b.bytes += int64(to - c.had)
		return
	}
	size := to - from
	if c.onlyGrew() {
		size = int(min(pageSize, 2*c.file.size)) // many small files must stay small
	}
	page := make([]byte, size)
	copy(page, c.data[from:to])
	b.add("content", c.file.number, c.at+int64(from), 1, page)
	b.bytes += int64(size)
	if to == len(c.data) {
		c.tailAt, c.tailEnd = from, from+size
	}
}
