package budget

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// longestWait is how long a request or a guest waits for memory.
	longestWait = 10 * time.Second
	// Up to usualQueue requests may wait for one instance. Up to longestQueue may wait during the
	// first burstTime of a queue, as when all clients reconnect after a deploy.
	usualQueue, longestQueue = 128, 2048
	burstTime                = time.Second
	// retryAfter is when a client that was sent away should come back.
	retryAfter = time.Second
	// shortFor is how long [Budget.Short] remembers a lack of memory.
	shortFor = time.Minute
	// unlimited stands for the total of a node without a limit.
	unlimited = 1 << 60
)

// Budget is the memory for the guests of all instances. It is safe for concurrent use.
type Budget struct {
	node  *ram.Budget
	limit func() uint64
	taken func(free uint64)

	mu sync.Mutex // guards the fields below, all accounts, and some fields of claims
	state

	most     uint64 // what the total is if nothing else takes memory
	claims   []*Claim
	waiting  []*wish // the oldest comes first
	relieved bool    // relieve runs
	scarce   bool    // guests really use most of the memory, as far as relieve has seen
	shortAt  time.Time
}

// wish is a claim that waits to begin or to grow.
type wish struct {
	claim *Claim
	size  uint64 // the linear memory of its guest, or 0 if there is no guest yet
	since time.Time
	ahead int // the wishes that waited then

	granted chan struct{} // closed under Budget.mu
}

// New returns a budget of what others leave of the node's memory. It has at most as many bytes as
// limit returns, unless that is 0.
// The budget calls taken whenever less memory is free than before. taken must not use the budget.
func New(node *ram.Budget, limit func() uint64, taken func(free uint64)) *Budget {
	return &Budget{node: node, limit: limit, taken: taken}
}

// Admit waits until there is memory for the guest of a request. limit is the most that the guest
// may use, in bytes. The context ends when the guest must end. The caller must release the claim.
//
// Admit returns an error with the code RESOURCE_EXHAUSTED if the instance is overloaded.
func (b *Budget) Admit(ctx context.Context, account *Account, limit uint64, guest Guest) (*Claim, error) {
	c := &Claim{budget: b, guest: guest, over: ctx.Done(), holding: holding{account: account, limit: limit}}
	c.charge = b.node.Open(ram.Use{App: account.App, For: ram.Guests, End: c.End})
	if b.tryOrWait(c, 0) {
		return c, nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	err := rpc.Errorf(rpc.ResourceExhausted, "the instance is overloaded")
	if b.scarce && ctx.Err() == nil {
		err = b.lackLocked(rpc.ResourceExhausted)
	}
	err.RetryAfter = retryAfter
	return nil, err
}

// try grants a claim the memory for a guest of some size if it need not wait, and reports whether
// it did. With size 0, it begins the claim.
func (b *Budget) try(c *Claim, size uint64) bool {
	b.lockWithTotal()
	queues := size == 0 && c.account.queued > 0 || c.isRestingStream() && b.crowdedOutLocked() > 0
	granted := !queues && b.grantLocked(c, size)
	free := b.free()
	b.mu.Unlock()
	if granted {
		b.tell(c, size, free)
	}
	return granted
}

// tryOrWait is like try, but waits for some time.
func (b *Budget) tryOrWait(c *Claim, size uint64) bool {
	if b.try(c, size) {
		return true
	}
	w := b.enqueue(c, size)
	if w == nil {
		return false
	}
	b.await(w)
	b.mu.Lock()
	waits := slices.Contains(b.waiting, w)
	if waits {
		b.dequeueLocked(w)
	}
	free := b.free()
	b.mu.Unlock()
	if !waits {
		b.tell(c, size, free)
	}
	return !waits
}

// await returns when a wish is granted, or has waited too long. One message can wake thousands of
// WebSockets, so each keeps its place while those before it are served.
func (b *Budget) await(w *wish) {
	for ahead := w.ahead; ; {
		select {
		case <-w.granted:
			return
		case <-w.claim.over:
			return
		case <-time.After(longestWait):
		}
		b.mu.Lock()
		place, admitted := slices.Index(b.waiting, w), w.claim.admitted
		b.mu.Unlock()
		if !admitted || place >= ahead {
			return
		}
		ahead = place
	}
}

// tell calls taken after a grant.
func (b *Budget) tell(c *Claim, size, free uint64) {
	if size == 0 {
		free += c.granted.Load() // the request may get a guest that is idle now
	}
	b.taken(free)
}

// lockWithTotal locks the budget, and updates its total.
func (b *Budget) lockWithTotal() {
	most := cmp.Or(b.limit(), unlimited)
	b.mu.Lock()
	b.most = most
	b.updateTotalLocked()
}

func (b *Budget) updateTotalLocked() {
	free, wanted := b.node.Free(ram.Guests)
	b.total = min(b.most, uint64(max(int64(b.used)+free, 1)))
	b.wanted = min(uint64(wanted), b.total/2)
}

// enqueue returns a new wish, or nil if waiting is of no use.
func (b *Budget) enqueue(c *Claim, size uint64) *wish {
	b.mu.Lock()
	defer b.mu.Unlock()
	if size > b.most || size == 0 && b.queueIsFullLocked(c.account) {
		return nil
	}
	w := &wish{claim: c, size: size, since: time.Now(), ahead: len(b.waiting), granted: make(chan struct{})}
	b.waiting = append(b.waiting, w)
	if size == 0 {
		c.account.queued++
	}
	if !b.relieved {
		b.relieved = true
		go b.relieve() // it ends with the last wish
	}
	b.serveLocked() // memory may have been released since try
	return w
}

func (b *Budget) queueIsFullLocked(account *Account) bool {
	if account.queued < usualQueue {
		return false
	}
	oldest := slices.IndexFunc(b.waiting, func(w *wish) bool { return w.claim.account == account && w.size == 0 })
	return account.queued >= longestQueue || time.Since(b.waiting[oldest].since) >= burstTime
}

func (b *Budget) dequeueLocked(w *wish) {
	n := slices.Index(b.waiting, w)
	b.waiting = slices.Delete(b.waiting, n, n+1)
	if w.size == 0 {
		w.claim.account.queued--
	}
}

// serveLocked grants the wishes that fit. Guests that have begun come first. Then come the requests
// of the instance whose guests use the least, so an overloaded instance doesn't slow down others.
// But a stream that wakes waits half as long as a request that streams have crowded out.
func (b *Budget) serveLocked() {
	for len(b.waiting) > 0 {
		b.updateTotalLocked()
		var next *wish
		yield := b.crowdedOutLocked() / 2
		for _, w := range b.waiting {
			if yield > 0 && w.claim.isRestingStream() && time.Since(w.since) < yield {
				continue
			}
			first := next == nil || w.size > 0 || w.claim.account.used < next.claim.account.used
			if first && b.fits(&w.claim.holding, w.size) {
				if next = w; w.size > 0 {
					break
				}
			}
		}
		if next == nil {
			return
		}
		b.grantLocked(next.claim, next.size)
		b.dequeueLocked(next)
		close(next.granted)
	}
}

// crowdedOutLocked returns for how long the oldest request has waited, if that is long and it would
// fit while all streams rest. Otherwise it returns 0.
func (b *Budget) crowdedOutLocked() time.Duration {
	oldest := slices.IndexFunc(b.waiting, func(w *wish) bool { return w.size == 0 })
	if oldest < 0 || time.Since(b.waiting[oldest].since) < longWait {
		return 0
	}
	resting := b.state
	for _, c := range b.claims {
		if c.streams {
			resting.used -= c.has - c.measured
		}
	}
	if !resting.fits(&b.waiting[oldest].claim.holding, 0) {
		return 0
	}
	return time.Since(b.waiting[oldest].since)
}

// grantLocked begins a claim or lets it grow if it fits, and reports whether it did.
func (b *Budget) grantLocked(c *Claim, size uint64) bool {
	if !b.fits(&c.holding, size) {
		return false
	}
	if size == 0 {
		b.begin(&c.holding)
		c.index = len(b.claims)
		b.claims = append(b.claims, c)
	} else {
		b.grow(&c.holding, size)
	}
	c.granted.Store(c.has)
	return true
}

// release ends a claim.
func (b *Budget) release(c *Claim) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.end(&c.holding, c.size.Load())
	last := b.claims[len(b.claims)-1]
	b.claims[c.index], last.index = last, c.index
	b.claims = slices.Delete(b.claims, len(b.claims)-1, len(b.claims))
	b.serveLocked()
}

// lackLocked notes that a request fails for lack of memory, and returns its error.
func (b *Budget) lackLocked(code rpc.Code) *rpc.Error {
	b.shortAt = time.Now()
	return rpc.Errorf(code, "the node is short of memory for requests: raise --max-memory, or add nodes and instances").
		With(rpc.ShortOfMemory, "true")
}

// Short reports whether requests have recently failed for lack of memory, or waited long for it.
func (b *Budget) Short() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.shortAt.IsZero() && time.Since(b.shortAt) < shortFor
}

// Total returns how many bytes all claims may have at the moment.
func (b *Budget) Total() uint64 {
	b.lockWithTotal()
	defer b.mu.Unlock()
	return b.total
}

// Used returns the sum of all claims in bytes.
func (b *Budget) Used() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}
