package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

const (
	// maxBusy limits the connections to a database that run a statement, are in a transaction or
	// have temporary tables. The others take nothing from the pool.
	maxBusy = 128
	// maxIdle is how many of SQLite's connections are kept for the next guests, for idleKept.
	maxIdle  = 16
	idleKept = 30 * time.Second
	// idleIfShort replaces idleKept while the node is short of memory.
	idleIfShort = 250 * time.Millisecond
)

// pool holds SQLite's connections to a database.
type pool struct {
	dir    string
	budget *sqlite.Budget
	busy   chan struct{}

	mu     sync.Mutex // guards the fields below
	idle   []pooled   // the last one was used last, and has the warmest cache
	closed bool
}

// pooled is a connection of a pool.
type pooled struct {
	*sqlite.Conn

	epoch uint64 // of the content that it has cached
	used  time.Time
}

func (g *Group) newPool(dir string, k key) *pool {
	budget := sqlite.NewBudget(g.cores).ChargeTo(g.Memory, fact.AppOf(k.name))
	return &pool{dir: dir, budget: budget, busy: make(chan struct{}, maxBusy)}
}

// take returns a connection, preferably one with the settings. It must be given back.
func (p *pool) take(ctx context.Context, source sqlite.Source, epoch uint64, settings, functions string) (pooled, error) {
	select {
	case p.busy <- struct{}{}:
	default:
		select {
		case p.busy <- struct{}{}:
		case <-ctx.Done():
			return pooled{}, capability.FromError(ctx.Err())
		case <-time.After(source.Patience()):
			return pooled{}, capability.Errorf(capability.Exhausted,
				"%d connections to the database are busy, which is the limit; end transactions sooner, or close connections", maxBusy)
		}
	}
	for c := p.pop(settings); c.Conn != nil; c = p.pop(settings) {
		if c.epoch == epoch && (c.Declared() == "" || c.Declared() == functions) {
			return c, nil
		}
		c.Close()
	}
	conn, err := sqlite.Open(ctx, source, p.dir, p.budget)
	if err != nil {
		<-p.busy
	}
	return pooled{Conn: conn, epoch: epoch}, err
}

func (p *pool) pop(settings string) (c pooled) {
	p.mu.Lock()
	defer p.mu.Unlock()
	best := len(p.idle) - 1
	for at, idle := range slices.Backward(p.idle) {
		if idle.Settings() == settings {
			best = at
			break
		}
	}
	if best >= 0 {
		c = p.idle[best]
		p.idle = slices.Delete(p.idle, best, best+1)
	}
	return c
}

// give gives a connection back. If it is in a transaction, that is rolled back.
func (p *pool) give(c pooled) {
	defer func() { <-p.busy }()
	p.mu.Lock()
	keep := c.Reusable() && !p.closed && len(p.idle) < maxIdle
	if keep {
		c.used = time.Now()
		p.idle = append(p.idle, c)
	}
	p.mu.Unlock()
	if !keep {
		c.Close()
	}
}

// trim closes the connections that were idle for some time.
func (p *pool) trim(idle time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = slices.DeleteFunc(p.idle, func(c pooled) bool {
		old := time.Since(c.used) >= idle
		if old {
			c.Close()
		}
		return old
	})
}

func (p *pool) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.trim(0)
}

// closeIdle closes the idle connections of all pools.
func (g *Group) closeIdle(int64) {
	for _, h := range g.borrower.holders() {
		h.db.pool.trim(idleIfShort)
	}
	g.lessee.mu.Lock()
	for _, l := range g.lessee.of {
		l.pool.trim(idleIfShort)
	}
	g.lessee.mu.Unlock()
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, d := range g.databases {
		d.pool.trim(idleIfShort)
	}
}
