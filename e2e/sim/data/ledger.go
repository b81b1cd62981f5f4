package data

import (
	"fmt"
	"maps"
	"sync"
)

// entry is a row of the ledger. Each write appends one with an id of its own.
type entry struct{ position, id int64 }

// ledger checks that all writes and reads of one database are linearizable. The positions give the
// order of the writes, so each answer can be judged when it arrives.
type ledger struct {
	mu sync.Mutex // guards the fields below
	// era counts the beginnings and ends of restores. Calls that overlap a restore have no place.
	era    int
	newest int64            // the highest position of any answer
	ids    map[int64]int64  // by position
	absent map[int64]string // why an id must never be seen
	lastID int64
}

// moment is what was known when a call began.
type moment struct {
	era    int
	newest int64
}

func (l *ledger) now() moment {
	l.mu.Lock()
	defer l.mu.Unlock()
	return moment{l.era, l.newest}
}

func (l *ledger) newID() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastID++
	return l.lastID
}

// saw returns an error unless a call may have found an entry at the end of the ledger.
func (l *ledger) saw(began moment, e entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch id, known := l.ids[e.position]; {
	case began.era != l.era || l.era%2 == 1:
		return nil
	case e.position < began.newest:
		return fmt.Errorf("stale: it has seen position %d after another call had seen %d", e.position, began.newest)
	case known && id != e.id:
		return fmt.Errorf("position %d has write %d, but had write %d", e.position, e.id, id)
	case l.absent[e.id] != "":
		return fmt.Errorf("position %d has write %d, which %s", e.position, e.id, l.absent[e.id])
	}
	l.ids[e.position], l.newest = e.id, max(l.newest, e.position)
	return nil
}

// failed records that a write has had no effect, according to its error.
func (l *ledger) failed(id int64, why error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.absent[id] = fmt.Sprintf("has failed (%v)", why)
}

// beginRestore returns the function that ends a restore. Its target is a time after the moment
// kept, and before the write with the id firstUndone began.
func (l *ledger) beginRestore(kept moment, firstUndone int64) (end func(restored bool)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.era++
	return func(restored bool) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.era++; !restored {
			return
		}
		for _, id := range l.ids {
			if id >= firstUndone {
				l.absent[id] = "a restore has undone"
			}
		}
		l.newest = kept.newest
		maps.DeleteFunc(l.ids, func(position, _ int64) bool { return position > l.newest })
	}
}
