package share

import (
	"cmp"
	"context"
	"slices"
	"sync"
)

// Limits holds the sizes of a pool, in places.
type Limits struct {
	// Size is how many places the apps can take, however many each of them holds.
	Size int
	// Spare is the number of further places, at most Size. An app gets one only while it holds fewer
	// places than are free, so it leaves half of them to the next app. A pool needs spare places if
	// its users may stay for long. Default 0.
	Spare int
	// PerApp limits the places of one app. Default Size.
	PerApp int
}

// WithSpare returns the usual limits for places that may be held for long.
func WithSpare(size int) Limits { return Limits{Size: size, Spare: size / 2} }

// Total returns how many places all apps together can hold.
func (l Limits) Total() int { return l.Size + l.Spare }

// Pool is a semaphore that apps share. A free place goes to the waiting app that holds the fewest.
// Apps that hold equally many take turns, and the callers of one app keep their order.
type Pool struct {
	Limits

	mu   sync.Mutex // guards the fields below
	held int
	// users has the apps that hold places or wait. They are few, and a slice needs no allocation for
	// each call.
	users []user
	turns uint64 // the highest turn so far
}

// user is an app in a pool.
type user struct {
	app     string
	held    int
	waiting []*waiter
	turn    uint64 // orders the waiting apps that hold equally many places
}

type waiter struct {
	places  int
	granted chan struct{}
}

// NewPool returns a pool whose places are all free.
func NewPool(l Limits) *Pool { return &Pool{Limits: l} }

// TryTake takes n places if the app can have them at once, and reports whether it did.
func (p *Pool) TryTake(app string, n int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer p.forgetIdleLocked()
	return p.tryLocked(p.userLocked(app), n)
}

// Take waits for n places. It returns false, without them, if ctx ends while it waits.
func (p *Pool) Take(ctx context.Context, app string, n int) bool {
	w := p.takeOrQueue(app, n)
	if w == nil {
		return true
	}
	select {
	case <-w.granted:
		return true
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	u := p.userLocked(app)
	if at := slices.Index(u.waiting, w); at >= 0 {
		u.waiting = slices.Delete(u.waiting, at, at+1)
	} else { // it got the places at the same time
		p.countLocked(u, -n)
	}
	p.grantLocked()
	return false
}

// Give gives back n places that the app has taken.
func (p *Pool) Give(app string, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.countLocked(p.userLocked(app), -n)
	p.grantLocked()
}

// Held returns how many places all apps hold.
func (p *Pool) Held() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.held
}

// takeOrQueue returns nil if it has taken the places.
func (p *Pool) takeOrQueue(app string, n int) *waiter {
	p.mu.Lock()
	defer p.mu.Unlock()
	u := p.userLocked(app)
	if p.tryLocked(u, n) {
		return nil
	}
	if len(u.waiting) == 0 {
		p.turns++
		u.turn = p.turns
	}
	w := &waiter{n, make(chan struct{})}
	u.waiting = append(u.waiting, w)
	return w
}

func (p *Pool) tryLocked(u *user, n int) bool {
	if next := p.nextLocked(); len(u.waiting) > 0 || next != nil && next.held <= u.held || !p.fitsLocked(u, n) {
		return false
	}
	p.countLocked(u, n)
	return true
}

// grantLocked gives free places to the apps that wait.
func (p *Pool) grantLocked() {
	for u := p.nextLocked(); u != nil && p.fitsLocked(u, u.waiting[0].places); u = p.nextLocked() {
		p.countLocked(u, u.waiting[0].places)
		close(u.waiting[0].granted)
		p.turns++
		u.waiting, u.turn = u.waiting[1:], p.turns
	}
	p.forgetIdleLocked()
}

// nextLocked returns the app that gets the next free places, or nil.
func (p *Pool) nextLocked() (next *user) {
	for at := range p.users {
		u := &p.users[at]
		if len(u.waiting) == 0 || !p.allows(u, u.waiting[0].places) {
			continue
		}
		if next == nil || u.held < next.held || u.held == next.held && u.turn < next.turn {
			next = u
		}
	}
	return next
}

// allows reports whether an app stays within its own limit with n more places.
func (l Limits) allows(u *user, n int) bool { return u.held+n <= cmp.Or(l.PerApp, l.Size) }

func (p *Pool) fitsLocked(u *user, n int) bool {
	return p.allows(u, n) && (p.held+n <= p.Size || u.held+n <= p.Total()-p.held)
}

func (p *Pool) countLocked(u *user, n int) {
	u.held += n
	p.held += n
}

// userLocked finds or adds an app. The result is valid until the users change.
func (p *Pool) userLocked(app string) *user {
	for at := range p.users {
		if p.users[at].app == app {
			return &p.users[at]
		}
	}
	p.users = append(p.users, user{app: app})
	return &p.users[len(p.users)-1]
}

func (p *Pool) forgetIdleLocked() {
	p.users = slices.DeleteFunc(p.users, func(u user) bool { return u.held == 0 && len(u.waiting) == 0 })
}

// Pools has a [Pool] for each key, such as an address, while that pool is in use. Each call takes
// or gives one place.
type Pools struct {
	Limits // of each pool

	mu     sync.Mutex // guards the fields below, and the callers of each pool
	byKey  map[string]*keyedPool
	unused *keyedPool // saves an allocation for the next key; may be nil
}

type keyedPool struct {
	Pool

	callers int // that hold a place or want one
}

// TryTake is like [Pool.TryTake].
func (ps *Pools) TryTake(key, app string) bool {
	taken := ps.use(key, 1).TryTake(app, 1)
	if !taken {
		ps.use(key, -1)
	}
	return taken
}

// Take is like [Pool.Take].
func (ps *Pools) Take(ctx context.Context, key, app string) bool {
	taken := ps.use(key, 1).Take(ctx, app, 1)
	if !taken {
		ps.use(key, -1)
	}
	return taken
}

// Give is like [Pool.Give].
func (ps *Pools) Give(key, app string) {
	ps.use(key, 0).Give(app, 1)
	ps.use(key, -1)
}

// use adds to the callers of a key's pool, and returns the pool.
func (ps *Pools) use(key string, callers int) *Pool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.byKey == nil {
		ps.byKey = map[string]*keyedPool{}
	}
	p := ps.byKey[key]
	if p == nil {
		if p = ps.unused; p == nil {
			p = &keyedPool{Pool: Pool{Limits: ps.Limits}}
		}
		ps.byKey[key], ps.unused = p, nil
	}
	if p.callers += callers; p.callers == 0 {
		delete(ps.byKey, key)
		ps.unused = p
	}
	return &p.Pool
}

type appKey struct{}

// WithApp returns a context for the calls of an app. It is for engines whose methods don't name
// their caller.
func WithApp(ctx context.Context, app string) context.Context {
	return context.WithValue(ctx, appKey{}, app)
}

// AppIn returns the app of a context, or "" for the node's own work, which counts like another app.
func AppIn(ctx context.Context) string {
	app, _ := ctx.Value(appKey{}).(string)
	return app
}
