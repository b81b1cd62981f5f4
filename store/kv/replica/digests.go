package replica

import (
	"slices"
	"sort"
	"sync"
)

// mark is the digest of the store after an entry of the log.
type mark struct{ index, digest uint64 }

// maxMarks covers ten seconds at a high write rate.
const maxMarks = 1 << 16

// digests holds the marks of the newest entries that a replica has applied.
type digests struct {
	mu    sync.Mutex // guards marks; a leaf
	marks []mark     // sorted by index
}

func (h *digests) add(m mark) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.marks) == maxMarks {
		h.marks = slices.Delete(h.marks, 0, maxMarks/8)
	}
	h.marks = append(h.marks, m)
}

// at returns the newest mark up to an index, or the zero value.
func (h *digests) at(index uint64) mark {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := sort.Search(len(h.marks), func(n int) bool { return h.marks[n].index > index })
	if n == 0 {
		return mark{}
	}
	return h.marks[n-1]
}

// clear forgets all marks, because they say nothing about the content of a snapshot.
func (h *digests) clear() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.marks = nil
}
