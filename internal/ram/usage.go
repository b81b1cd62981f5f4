package ram

import "time"

// Usage returns the memory of each app that has any. What apps share has the empty name.
func (b *Budget) Usage() map[string]Amounts {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	all := make(map[string]Amounts, len(b.apps))
	for name, a := range b.apps {
		if a.used == (Amounts{}) {
			delete(b.apps, name) // not at once, because each request would create it again
		} else {
			all[name] = a.used
		}
	}
	return all
}

// Pressed reports whether a charge waits or the spare memory is in use, so that caches must shrink.
func (b *Budget) Pressed() bool { return b != nil && b.missing() > 0 }

// Short reports whether something was recently refused or ended for lack of memory.
func (b *Budget) Short() bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.refusedAt.IsZero() && time.Since(b.refusedAt) < shortFor
}

// ForHeap returns what the charges outside of Go's heap leave of the limit. But it returns at least
// the charges on the heap, with own bytes for the purpose [Node].
func (b *Budget) ForHeap(own int64) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.heap + max(b.limit-b.used.Total(), own-b.used[Node])
}

// Moved gets a value when the result of [Budget.ForHeap] may have changed noticeably.
func (b *Budget) Moved() <-chan struct{} { return b.moved }

// HeapRange returns the lowest and the highest sum of the charges on Go's heap since the last call,
// without the purpose [Node].
func (b *Budget) HeapRange() (low, high int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.heap - b.used[Node]
	low, high, b.heapLow, b.heapHigh = b.heapLow, b.heapHigh, now, now
	return low, high
}
