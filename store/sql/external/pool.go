package external

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/share"
)

const (
	// trustIdle is how long a link may be idle before it is tested. A firewall may have forgotten it.
	trustIdle = time.Second
	// maxIdle is how long a link stays in the pool without being used.
	maxIdle = time.Minute
)

// dialer opens a link to a database. Without a name, it chooses one that always exists, or none.
type dialer func(ctx context.Context, database string) (*link, error)

// pool limits and reuses the links to all databases of a server. A user reserves a place, takes a
// link, and releases both.
type pool struct {
	dial   dialer
	test   func(l *link, limit time.Duration) error
	places *share.Pool // without spare ones, as the server may allow no more links

	mu      sync.Mutex // guards all below
	idle    []*link    // oldest first
	retired time.Time  // links that were opened before aren't kept
}

func newPool(limits share.Limits, dial dialer, test func(*link, time.Duration) error) *pool {
	return &pool{dial: dial, test: test, places: share.NewPool(limits)}
}

// take returns a link to a database, or to any if the name is empty. It tests a link that has been
// idle for longer than trust. ctx must have a deadline.
func (p *pool) take(ctx context.Context, database string, trust time.Duration) (*link, error) {
	for {
		l, surplus := p.pop(database)
		if surplus != nil {
			surplus.close()
		}
		if l == nil {
			return p.dial(ctx, database)
		}
		if time.Since(l.idleSince) < trust && !l.hasNews() {
			return l, nil
		}
		// Half of the time is left for a new link.
		deadline, _ := ctx.Deadline()
		if p.test(l, time.Until(deadline)/2) == nil {
			return l, nil
		}
		l.close()
		p.closeIdle(l.idleSince) // older ones have most likely met the same fate
	}
}

// pop removes the newest idle link to a database. If there is none, it removes a link that must be
// closed to make room for a new one.
func (p *pool) pop(database string) (l, surplus *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for n, l := range slices.Backward(p.idle) {
		if l.database == database || database == "" {
			p.idle = slices.Delete(p.idle, n, n+1)
			return l, nil
		}
	}
	if len(p.idle)+p.places.Held() > p.places.Size {
		surplus = p.idle[0]
		p.idle = slices.Delete(p.idle, 0, 1)
	}
	return nil, surplus
}

// release frees an app's place, and keeps its link for the next user unless it is nil.
func (p *pool) release(app string, l *link) {
	p.mu.Lock()
	if l != nil && l.opened.Before(p.retired) {
		p.mu.Unlock()
		l.close()
		p.places.Give(app, 1)
		return
	}
	defer p.mu.Unlock()
	if l != nil {
		l.idleSince = time.Now()
		p.idle = append(p.idle, l)
	}
	p.places.Give(app, 1)
}

// retire keeps all present links from being used again, unless that was done since l was opened.
func (p *pool) retire(l *link) {
	var idle []*link
	p.mu.Lock()
	if !l.opened.Before(p.retired) {
		p.retired, idle, p.idle = time.Now(), p.idle, nil
	}
	p.mu.Unlock()
	for _, l := range idle {
		l.close()
	}
}

// closeIdle closes the links that have been idle since a time or longer.
func (p *pool) closeIdle(since time.Time) {
	p.mu.Lock()
	n := 0
	for n < len(p.idle) && !p.idle[n].idleSince.After(since) {
		n++
	}
	old := slices.Clone(p.idle[:n])
	p.idle = slices.Delete(p.idle, 0, n)
	p.mu.Unlock()
	for _, l := range old {
		l.close()
	}
}

// close waits for all places, keeps them, and closes all links.
func (p *pool) close() {
	for left, most := p.places.Size, cmp.Or(p.places.PerApp, p.places.Size); left > 0; left -= most {
		p.places.Take(context.Background(), fmt.Sprint("closing ", left), min(left, most)) // one name gets only an app's share
	}
	p.closeIdle(time.Now())
}
