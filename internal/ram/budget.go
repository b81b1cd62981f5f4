package ram

import (
	"cmp"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/wake"
)

const (
	// unlimited stands for the limit of a budget without one.
	unlimited = 1 << 60
	// One in spareShare bytes is kept from caches and from the app that holds the most. So other apps
	// seldom notice a shortage.
	spareShare = 16
	// small is the size up to which an account needs no turn: see [Budget.grantLocked].
	small = 1 << 20
	// [Budget.Moved] reports steps of one in movedShare bytes.
	movedShare = 64
)

// Budget is the memory of a node, in bytes. It is safe for concurrent use.
type Budget struct {
	moved chan struct{}

	mu sync.Mutex // guards the fields below, and all accounts

	forApps, limit int64
	used           Amounts
	apps           map[string]*app
	heap           int64 // the part of used that is on Go's heap
	reported       int64 // the other part, when moved last got a value

	heapLow, heapHigh int64 // see HeapRange

	waiting   []*waiter // the oldest comes first
	caches    map[*func(int64)]struct{}
	relieving bool // relieve runs
	refusedAt time.Time
	endedAt   time.Time
}

// app is the memory of the accounts with the same [Use].App.
type app struct {
	used     Amounts
	reserved int64
	endable  map[*Account]struct{}
	turn     *Account // may exceed the app's share for work; nil for none
}

// weight returns what counts when apps are compared.
func (a *app) weight() int64 { return a.used.before(Code) - a.reserved }

// Amounts has bytes for each [Purpose].
type Amounts [purposes]int64

// Total returns their sum.
func (a *Amounts) Total() int64 { return a.before(purposes) }

func (a *Amounts) before(p Purpose) (sum int64) {
	for _, bytes := range a[:p] {
		sum += bytes
	}
	return sum
}

// New returns a budget with a limit, or without one for 0.
func New(limit int64) *Budget {
	b := &Budget{moved: make(chan struct{}, 1), apps: map[string]*app{}, caches: map[*func(int64)]struct{}{}}
	b.SetLimit(limit, 0)
	return b
}

// SetLimit changes the limit. If it is below least, the difference is there for code, compilers,
// caches and the node itself.
func (b *Budget) SetLimit(limit, least int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.forApps = min(cmp.Or(max(limit, 0), unlimited), unlimited)
	b.limit = max(b.forApps, least)
	wake.Up(b.moved)
	b.serveLocked()
	b.relieveLocked()
}

// Limit returns the limit for all purposes together. It is huge if there is none.
func (b *Budget) Limit() int64 {
	if b == nil {
		return unlimited
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.limit
}

// Free returns how many bytes are left for a purpose, and for how many others wait. The first is
// negative if the budget is exceeded.
func (b *Budget) Free(p Purpose) (free, wanted int64) {
	if b == nil {
		return unlimited, 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if wanted = b.wantedLocked(); wanted > 0 {
		wanted += b.forApps / spareShare
	}
	return b.freeLocked(p), wanted
}

func (b *Budget) freeLocked(p Purpose) int64 {
	free := b.limit - b.used.before(Caches)
	switch {
	case p == Caches:
		return free - b.used[Caches] - b.limit/spareShare
	case p < Code:
		return min(free, b.forApps-b.used.before(Code))
	}
	return free
}

func (b *Budget) appLocked(name string) *app {
	found := b.apps[name]
	if found == nil {
		found = &app{endable: map[*Account]struct{}{}}
		b.apps[name] = found
	}
	return found
}

// grantLocked charges bytes if they fit, and reports whether they did.
//
// The work and the messages of an app get at most as much as stays free. Otherwise, half-read
// bodies could fill the memory, and no guest could take one. So that some work always finishes, one
// account of each app has a turn to exceed that share.
func (b *Budget) grantLocked(a *Account, bytes int64) bool {
	p, of := a.use.For, b.appLocked(a.use.App)
	left := b.freeLocked(p) - bytes
	spare, isSmall := b.forApps/spareShare, a.held+bytes <= small
	if isSmall { // a short message must not fail because another client of the app is slow
		spare /= 4
	}
	switch {
	case bytes <= 0 || a.closed:
	case left < 0:
		return false
	case p >= Code || a.use.Reserved:
	case left < spare && b.isGreedyLocked(of, bytes):
		return false
	case p != Work && p != Messages || of.used[p]+bytes <= left || isSmall || a.preferred:
	case p == Work && (of.turn == nil || of.turn == a):
		of.turn = a
	default:
		return false
	}
	b.countLocked(a, of, max(bytes, -a.held))
	return true
}

// isGreedyLocked reports whether further bytes would make an app the largest, and larger than the
// spare part.
func (b *Budget) isGreedyLocked(of *app, bytes int64) bool {
	_, most := b.largestLocked()
	return of.weight()+bytes >= max(most, b.forApps/spareShare)
}

func (b *Budget) largestLocked() (name string, weight int64) {
	for n, a := range b.apps {
		if w := a.weight(); w > weight && n != "" {
			name, weight = n, w
		}
	}
	return name, weight
}

func (b *Budget) setLocked(a *Account, bytes int64) {
	more := max(bytes, 0) - a.held
	if more == 0 {
		return
	}
	if b.countLocked(a, b.appLocked(a.use.App), more); more < 0 {
		b.serveLocked()
	}
}

func (b *Budget) countLocked(a *Account, of *app, bytes int64) {
	if a.closed {
		return
	}
	if a.use.Reserved {
		of.reserved += bytes
	} else if a.use.End != nil && a.held == 0 {
		of.endable[a] = struct{}{}
	}
	of.used[a.use.For] += bytes
	b.used[a.use.For] += bytes
	if a.held += bytes; a.held == 0 {
		delete(of.endable, a)
		a.ended = false
	}
	if of.turn == a && (a.held <= small || bytes < 0 && of.used[Work] <= b.freeLocked(Work)) {
		of.turn = nil
	}
	if a.use.Heap || a.heap > a.held {
		b.setHeapLocked(a, a.held)
	}
	if now := b.used.Total() - b.heap; max(now-b.reported, b.reported-now) > b.limit/movedShare {
		b.reported = now
		wake.Up(b.moved)
	}
	if bytes > 0 {
		b.relieveLocked()
	}
}

func (b *Budget) setHeapLocked(a *Account, bytes int64) {
	bytes = min(bytes, a.held)
	b.heap += bytes - a.heap
	a.heap = bytes
	b.heapLow, b.heapHigh = min(b.heapLow, b.heap-b.used[Node]), max(b.heapHigh, b.heap-b.used[Node])
}
