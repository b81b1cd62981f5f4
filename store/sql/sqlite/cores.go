package sqlite

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/share"
)

// Each statement that computes keeps one of Go's processors busy. If there are more of them than
// processors, gossip, Raft and quick statements wait behind them all. Two limits prevent that:
//
//   - Statements that have run for a slice take turns at the node's cores. They can only wait when
//     SQLite calls its hook or uses a file. One that does neither loses its core, and goes on.
//   - So that those can't pile up, a statement also needs one of its database's few places, and
//     one of its app's, which may have thousands of databases.
//
// The statements of a [Guest] take turns with other guests, not at these cores.
const (
	slice = 2 * time.Millisecond
	// guestSlice is the slice for the statements of a [Guest]. Guests switch more often.
	guestSlice = 200 * time.Microsecond
	// coreLost is how long a statement has its core without calling pass.
	coreLost = 10 * time.Millisecond
	// A database has this many places per core, since some statements wait for the disk.
	placesPerCore = 2
	leastPlaces   = 8
)

// slots is a semaphore. Those who wait get it in their order.
type slots chan struct{}

// take returns false, without a slot, if ctx ends while it waits.
func (s slots) take(ctx context.Context) bool {
	if s.tryTake() {
		return true
	}
	select {
	case s <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s slots) tryTake() bool {
	select {
	case s <- struct{}{}:
		return true
	default:
		return false
	}
}

func (s slots) give() { <-s }

// Cores represents the cores at which the slow statements of all apps take turns.
type Cores struct {
	turns       *share.Pool
	appPlaces   *share.Pool
	perDatabase int // places
}

// NewCores returns a number of cores.
func NewCores(count int) Cores {
	places := max(leastPlaces, placesPerCore*count)
	return Cores{
		turns: share.NewPool(share.Limits{Size: count}), perDatabase: places,
		// One blocked database leaves its app enough places for all cores.
		appPlaces: share.NewPool(share.Limits{Size: math.MaxInt, PerApp: places + placesPerCore*count}),
	}
}

// Guest schedules the statements that run in the goroutine of a guest.
type Guest interface {
	// Start and Stop enclose the times in which SQLite computes. They don't wait.
	Start()
	Stop()
	// Yield follows Stop. It lets other guests compute, and returns early if ctx ends.
	Yield(ctx context.Context)
}

type guestKey struct{}

// WithGuest returns the context for the statements of a guest.
func WithGuest(ctx context.Context, g Guest) context.Context {
	return context.WithValue(ctx, guestKey{}, g)
}

// computing is what a connection holds while SQLite runs.
type computing struct {
	budget *Budget

	ctx      context.Context //nolint:containedctx // SQLite calls back without one
	since    time.Time       // the beginning of the slice
	total    time.Duration   // of the earlier slices
	app      string
	guest    Guest  // may be nil
	hasPlace bool   // of the database and of the app
	giveCore func() // nil without a core
}

// begin waits for a place. Unless it returns an error, end must follow.
func (c *computing) begin(ctx context.Context, app string, patience time.Duration) error {
	places := c.budget.places
	if !places.tryTake() {
		waiting, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		switch {
		case places.take(waiting):
		case ctx.Err() != nil:
			return capability.FromError(ctx.Err())
		default:
			return capability.Errorf(capability.Exhausted, "other statements have kept the database busy for %s, in functions "+
				"such as instr or LIKE that can't be paused; stop their guests, or give them shorter values", patience)
		}
	}
	c.ctx, c.app = ctx, app
	c.guest, _ = ctx.Value(guestKey{}).(Guest)
	if c.beginSlice(); !c.hasPlace {
		c.end()
		return capability.FromError(ctx.Err())
	}
	return nil
}

// beginSlice waits for a place of the app. The caller has one of the database, which it loses if
// the statement is canceled first.
func (c *computing) beginSlice() {
	if c.hasPlace = c.budget.cores.appPlaces.Take(c.ctx, c.app, 1); !c.hasPlace {
		c.budget.places.give()
		return
	}
	if c.since = time.Now(); c.guest != nil {
		c.guest.Start()
	}
}

// pass lets others compute if the slice is over. It returns early if the statement is canceled.
func (c *computing) pass() {
	switch {
	case !c.hasPlace:
	case c.guest != nil && time.Since(c.since) >= guestSlice:
		c.pause()
		c.guest.Yield(c.ctx)
		c.resume()
	case c.guest == nil && time.Since(c.since) >= slice:
		c.pause()
		c.resumeOnCore()
	}
}

// resumeOnCore is like resume, but waits for a core first.
func (c *computing) resumeOnCore() {
	b, app := c.budget, c.app
	if !b.next.take(c.ctx) {
		return
	}
	defer b.next.give()
	if !b.cores.turns.Take(c.ctx, app, 1) {
		return
	}
	give := sync.OnceFunc(func() { b.cores.turns.Give(app, 1) })
	lost := time.AfterFunc(coreLost, give)
	c.giveCore = func() { lost.Stop(); give() }
	c.resume()
}

// pause gives back all, before the statement waits for something.
func (c *computing) pause() {
	if c.hasPlace {
		c.budget.places.give()
		c.budget.cores.appPlaces.Give(c.app, 1)
		if c.total += time.Since(c.since); c.guest != nil {
			c.guest.Stop()
		}
	}
	if c.giveCore != nil {
		c.giveCore()
	}
	c.hasPlace, c.giveCore = false, nil
}

// resume waits for a place, or until the statement is canceled.
func (c *computing) resume() {
	if c.budget.places.take(c.ctx) {
		c.beginSlice()
	}
}

func (c *computing) end() {
	c.pause()
	c.ctx, c.guest = nil, nil
}
