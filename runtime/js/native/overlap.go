package native

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Store is a kind of data that a [Request] uses.
type Store int

// The stores.
const (
	Keys Store = iota
	Blobs
	Rows
	Jobs
	stores
)

const (
	// mostOverlapping limits the requests that run at once, and mostCopied their arguments in bytes.
	mostOverlapping, mostCopied = 16, 8 << 20
	// ticketSize is about what the host keeps for a ticket without its result, in bytes.
	ticketSize = 512
	// Requests run at once after quickStreak of their kind have taken less than quickCall each. A
	// ticket costs more than a read from this node's copy.
	quickCall, quickStreak = 500 * time.Microsecond, 4
)

// Request is a call of a binding that may overlap with the script's next ones.
type Request struct {
	Store  Store
	Key    string // empty if it may use the whole store
	Writes bool
	// Size is that of its arguments in bytes. Keep is called if the request will run later, and must
	// copy those that are in the guest's memory. It may be nil.
	Size int
	Keep func()
	// Do waits for the provider, on any goroutine. lane is 0 if no other request for its store runs
	// with it, and otherwise a small number that none of them has.
	Do func(ctx context.Context, lane int) (any, error)
	// Finish replaces the result of a Do that has succeeded, on the guest's goroutine. It may be nil.
	Finish Function
}

// follows reports whether a request must wait for an earlier one, because somebody could rely on
// their order. A row or a key may name a blob, and a job may change anything.
func (q *Request) follows(earlier *Request) bool {
	switch {
	case q.Store == Jobs || earlier.Store == Jobs:
		return true
	case q.Store != earlier.Store:
		return q.Writes && earlier.Writes
	}
	return (q.Writes || earlier.Writes) && (q.Key == earlier.Key || q.Key == "" || earlier.Key == "")
}

// Streaks counts an app's last quick requests, for the reads and the writes of each store.
type Streaks [stores]struct{ reads, writes atomic.Int32 }

func (s *Streaks) of(q *Request) *atomic.Int32 {
	if q.Writes {
		return &s[q.Store].writes
	}
	return &s[q.Store].reads
}

func (s *Streaks) do(ctx context.Context, q *Request, lane int) (any, error) {
	began := time.Now()
	result, err := q.Do(ctx, lane)
	if streak := s.of(q); time.Since(began) >= quickCall {
		streak.Store(0)
	} else if streak.Load() < quickStreak {
		streak.Add(1)
	}
	return result, err
}

// ticket is a request whose result the script hasn't taken.
type ticket struct {
	Request

	done    sync.WaitGroup
	result  any
	err     error
	charged int // bytes
}

// tickets are those of a run.
type tickets struct {
	Handles[*ticket]

	gathered []*ticket // have not run yet
	copied   int       // bytes of their arguments
	kept     int       // bytes of the others' results
}

// Overlap returns the result of a request, which must be no number, or a ticket for [Redeem]. The
// library redeems it in a microtask, so the requests that the script makes until then run together.
func (c *Call) Overlap(q Request) (any, error) {
	all := &c.tickets
	if len(all.gathered) == mostOverlapping || all.copied+q.Size > mostCopied {
		c.RunGathered()
	}
	quick := len(all.gathered) == 0 && c.Streaks.of(&q).Load() >= quickStreak
	if quick || q.Size > mostCopied || all.kept > c.MemoryLimit/2 || !c.Buffers.Try(int64(ticketSize+q.Size)) {
		c.RunGathered()
		t := &ticket{Request: q}
		c.Block(func() { t.result, t.err = c.Streaks.do(c.Ctx, &t.Request, 0) })
		if t.err != nil || q.Finish == nil {
			return t.result, t.err
		}
		return q.Finish(c)
	}
	if q.Keep != nil {
		q.Keep()
	}
	t := &ticket{Request: q, charged: ticketSize + q.Size}
	all.gathered, all.copied = append(all.gathered, t), all.copied+q.Size
	return all.Add(t), nil
}

// LastGathered returns the newest request if it has not run yet, or nil.
func (r *Run) LastGathered() *Request {
	if all := r.tickets.gathered; len(all) > 0 {
		return &all[len(all)-1].Request
	}
	return nil
}

// RunGathered runs the requests that have not run yet, and waits for all of them. It must precede
// whatever else the script does outside of its guest.
func (r *Run) RunGathered() {
	all := r.tickets.gathered
	if len(all) == 0 {
		return
	}
	r.tickets.gathered, r.tickets.copied = nil, 0
	r.Block(func() {
		var others sync.WaitGroup
		defer others.Wait()
		for n, t := range all {
			if t.done.Add(1); n < len(all)-1 {
				others.Go(func() { r.runAmong(all, n) })
			}
		}
		r.runAmong(all, len(all)-1)
	})
	for _, t := range all {
		if t.err == nil && t.Finish != nil {
			t.result, t.err = (&Call{Run: r}).Invoke(t.Finish)
			r.chargeResult(t)
		}
		t.Request, r.tickets.kept = Request{}, r.tickets.kept+t.charged
	}
}

// runAmong runs request n after the earlier ones that it follows.
func (r *Run) runAmong(all []*ticket, n int) {
	t, lane := all[n], 0
	defer t.done.Done()
	defer func() {
		if p := recover(); p != nil { // a bug must end only this request
			t.err = capability.Errorf(capability.Internal, "internal error: %v", p)
		}
	}()
	for _, earlier := range all[:n] {
		if t.follows(&earlier.Request) {
			earlier.done.Wait()
		}
	}
	if slices.ContainsFunc(all, func(other *ticket) bool { return other != t && other.Store == t.Store }) {
		lane = n + 1
	}
	if t.err = r.Ctx.Err(); t.err == nil {
		t.result, t.err = r.Streaks.do(r.Ctx, &t.Request, lane)
	}
	r.chargeResult(t)
}

func (r *Run) chargeResult(t *ticket) {
	size := ticketSize + SizeOf(t.result)
	r.Buffers.Add(int64(size - t.charged))
	t.charged = size
}

// Redeem is the [Function] that returns the result for a ticket.
func Redeem(c *Call) (any, error) {
	t, err := c.tickets.Get(c.Int(0))
	if err != nil {
		return nil, err
	}
	if t.Do != nil {
		c.RunGathered()
	}
	delete(c.tickets.All, c.Int(0))
	c.tickets.kept -= t.charged
	c.Buffers.Give(int64(t.charged))
	return t.result, t.err
}

func (r *Run) dropTickets() {
	for _, t := range r.tickets.All {
		r.Buffers.Give(int64(t.charged))
	}
	r.tickets = tickets{}
}
