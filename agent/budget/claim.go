package budget

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/rpc"
)

// Guest is the guest of a claim. Any goroutine may call its methods.
type Guest interface {
	// Responding reports whether the response has begun, and returns when it did.
	Responding() (since time.Time, ok bool)
	// End interrupts the guest.
	End(cause error)
}

// Claim is the memory that one guest may use. Only the guest's goroutine calls its methods.
type Claim struct {
	budget *Budget
	guest  Guest
	over   <-chan struct{} // closed when the guest must end

	granted atomic.Uint64 // the same as has, for reading without a lock
	size    atomic.Uint64 // the largest linear memory that the guest has asked for

	// Guarded by Budget.mu.
	holding

	index int       // in Budget.claims
	since time.Time // when its response began; zero until it is measured after that
	ended bool      // the budget has ended the guest

	// mu guards the fields below. It is held while the guest is measured, so the guest can't continue
	// or release its memory meanwhile. It is locked before Budget.mu.
	mu       sync.Mutex
	resident func() (bytes, heap uint64) // nil unless the guest waits
	seen     int                         // how often relieve has found it in this wait
}

// Rest says that the guest won't touch its memory until it calls [Claim.Has]. Meanwhile, another
// goroutine may call resident, which returns how many bytes the guest really uses, and how many
// of those are on Go's heap.
func (c *Claim) Rest(resident func() (bytes, heap uint64)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resident, c.seen = resident, 0
}

// Stay is called before a guest accepts a WebSocket. It returns an error with the code
// RESOURCE_EXHAUSTED if streams and WebSockets already hold their share of the memory.
func (c *Claim) Stay() error {
	b := c.budget
	b.lockWithTotal()
	defer b.mu.Unlock()
	if b.stay(&c.holding) {
		return nil
	}
	err := b.lackLocked(rpc.ResourceExhausted)
	err.RetryAfter = retryAfter
	return err
}

// Settle follows [Claim.Rest] if the guest will probably wait for long. If memory may become short,
// it lowers the claim at once. One message can wake a thousand guests, and none of them should have
// to wait until others are found waiting.
func (c *Claim) Settle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.budget
	b.mu.Lock()
	due := c.since.IsZero() || b.used > b.total/2
	b.mu.Unlock()
	if due && c.seen < measuredAt {
		c.seen = measuredAt
		c.parkLocked()
	}
}

// Has reports whether the guest may use a linear memory of size bytes. It doesn't wait.
func (c *Claim) Has(size uint64) bool {
	c.mu.Lock()
	c.resident = nil
	c.mu.Unlock()
	if size > c.size.Load() {
		c.size.Store(size)
	}
	return size <= c.granted.Load() || c.budget.try(c, size)
}

// Await waits for memory that [Claim.Has] has refused, and reports whether the guest has got it.
// If not, the guest has been ended.
func (c *Claim) Await(size uint64) bool {
	b := c.budget
	if b.tryOrWait(c, size) {
		return true
	}
	select {
	case <-c.over:
		return false
	default:
	}
	b.mu.Lock()
	err := b.lackLocked(rpc.Internal) // RESOURCE_EXHAUSTED would let another guest repeat the request
	b.mu.Unlock()
	c.guest.End(err)
	return false
}

// End ends the guest because another app needs its memory. Any goroutine may call it.
func (c *Claim) End(cause error) {
	c.guest.End(rpc.Errorf(rpc.Internal, "%v", cause).With(rpc.ShortOfMemory, "true"))
}

// Release gives back the memory of a guest that has ended, or could not start.
func (c *Claim) Release() {
	c.Has(0)
	c.budget.release(c)
}
