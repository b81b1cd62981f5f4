package runtime

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// idleTime is how long a guest waits for another request before it is closed.
const idleTime = 10 * time.Second

// maxIdleStack is the largest size of an idle guest's call stacks in bytes. A script has several,
// and each call of its functions takes 3 KiB. React nests hundreds for each page.
const maxIdleStack, maxIdleScriptStack = 512 << 10, 2 << 20

// Pool provides the guests that answer the HTTP requests of one instance, or run its jobs. Each
// request gets a fresh guest: either a new one, or one that was restored to its state before the
// first request. With [Spec].Reuse, a guest answers one request after another until one fails.
type Pool struct {
	engine   *Engine
	module   *Module
	reuse    bool
	snapshot *snapshot // nil if guests are not restored
	why      string    // the reason for that
	warming  *warming  // nil except until [Pool.EndWarming]
	kept     kept      // by the guest of a warm snapshot

	// Guarded by idleGuests.mu.
	idle   []*sandbox // the last one used is the last one
	closed bool
}

// NewPool returns a pool for a module. It instantiates a guest, which must not see a request. So
// its errors are those of [Engine.Instantiate]. All requests must have the same Spec, except for
// the request itself, the outputs and the session.
func (e *Engine) NewPool(ctx context.Context, m *Module, s Spec) (*Pool, error) {
	if s.Reuse && m.SpeaksCGI() {
		return nil, invalid("a command answers one request and ends, so its guests can't be reused: run it without --http-reuse")
	}
	p, err := e.startPool(ctx, m, s)
	if err == nil && p.mayLackRoom(s) {
		p = p.withRoom(ctx, s)
	}
	return p, err
}

// startPool instantiates a guest, and takes its snapshot if that suits all requests.
func (e *Engine) startPool(ctx context.Context, m *Module, s Spec) (*Pool, error) {
	start := &startup{cgi: m.SpeaksCGI() || s.Request == nil}
	if m.entry != scriptEntry { // scripts get no secret random numbers while they load
		s.starting = start.note
	}
	s.uninitialized = s.Reuse && m.server // its init functions may need a request's capabilities
	first, err := e.Instantiate(ctx, m, s)
	if err != nil {
		return nil, err
	}
	defer func() { _ = first.Close(context.WithoutCancel(ctx)) }()
	p := &Pool{engine: e, module: m, reuse: s.Reuse}
	if s.Reuse && m.entry != scriptEntry { // scripts take long to load, so they get a snapshot
		return p, nil
	}
	var generators []int
	if err = first.findState(first.memory.memories); err == nil {
		generators, err = start.generators(first.sandbox)
	}
	if err == nil {
		p.snapshot, err = takeSnapshot(first.sandbox, generators, first.snapshotAccount())
	}
	if err != nil {
		p.why = err.Error()
	}
	return p, nil
}

// WhyNew returns why each request gets a new guest, or "" if guests are restored.
func (p *Pool) WhyNew() string { return p.why }

// Loads reports whether each new guest loads a script.
func (p *Pool) Loads() bool { return p.module.entry == scriptEntry && p.snapshot == nil }

// complete adds to the spec of a request what the pool knows about its guests.
func (p *Pool) complete(s Spec) Spec {
	s.restored, s.kept = p.snapshot != nil, &p.kept
	if w := p.warming; w != nil {
		s.starting, s.kept = w.note, &w.kept
		if s.Session != nil {
			w.watch(s.Session)
		}
	}
	return s
}

// Instantiate returns a new guest for a request.
func (p *Pool) Instantiate(ctx context.Context, s Spec) (*Instance, error) {
	i, err := p.engine.Instantiate(ctx, p.module, p.complete(s))
	if err == nil && p.warming != nil {
		i.work.fuel.reset() // the request must cost what it costs in other guests
		p.warming.begin(i)
		i.pool = p
	}
	if err == nil && p.reuse {
		i.reused = i.host
	}
	if err == nil && p.reuse && p.snapshot == nil {
		for _, m := range i.memory.memories {
			i.memories = append(i.memories, linear{memory: m})
		}
		i.work.fuel.reset() // all requests must cost the same
		i.pool = p
	}
	if err != nil || p.snapshot == nil {
		return i, err
	}
	if err = i.findState(i.memory.memories); err == nil {
		err = p.snapshot.load(i.sandbox)
	}
	if err != nil {
		_ = i.Close(context.WithoutCancel(ctx)) // the first error matters
		return nil, err
	}
	i.host.work.fuel.reset() // a restored guest doesn't start again, and must cost the same
	i.pool = p
	return i, nil
}

// Reuse returns a restored or reused guest for a request, or nil if there is none or ctx ends. It
// first waits until the guest may compute. So a few guests answer all requests, however many are
// waiting. One guest for each of them would fill the caches of the processor and make each garbage
// collection longer.
func (p *Pool) Reuse(ctx context.Context, s Spec) *Instance {
	if p.snapshot == nil && !p.reuse && p.warming == nil || p.reuse && s.Object != nil {
		return nil
	}
	work := p.engine.newWork(p.module, s)
	if work.starts = false; work.begin(ctx) != nil {
		return nil
	}
	used := p.take()
	if used == nil {
		work.end()
		return nil
	}
	h := used.reused
	if h == nil {
		h = &host{engine: p.engine}
	}
	i, s := p.engine.newInstance(ctx, p.module, p.complete(s), h, work)
	i.sandbox, i.pool = used, p
	i.memory.adopt(used.memories)
	i.host.work.stack.stacks = used.stacks
	if i.guest != nil {
		i.connect(p.module, s)
	}
	return i
}

// take returns a guest that waits for a request, or nil.
func (p *Pool) take() *sandbox {
	if p.warming != nil {
		return p.warming.take()
	}
	return p.engine.idle.take(p)
}

// recycle prepares the guest for another request, and reports whether it could.
func (p *Pool) recycle(i *Instance) bool {
	s := i.sandbox
	stack := i.host.work.stack.size()
	s.stacks = i.host.work.stack.stacks
	if i.unwound || stack > maxIdleScriptStack || stack > maxIdleStack && s.script == nil {
		s.forgetFunctions()
		stack = 0
	}
	switch {
	case p.warming != nil:
		if !p.warming.keep(i) {
			return false
		}
	case p.reuse:
		if !i.reusable() {
			return false
		}
		i.work.fuel.empty()
		s.kept = i.memory.now.Load()
	default:
		if err := p.snapshot.restore(s); err != nil {
			p.engine.log.Warn("failed to restore a guest; replacing it", "instance_id", i.name, "err", err)
			return false
		}
	}
	s.kept += uint64(stack)
	i.memory.now.Store(0)
	new(allocator).adopt(s.memories) // the instance may still be asked for its usage
	if p.warming == nil {
		p.engine.idle.put(p, s)
	}
	return true
}

// reusable reports whether a guest may answer another request without being restored.
func (i *Instance) reusable() bool {
	if i.unwound || i.failed || i.work.lingers { // goroutines may still wait for the WebSocket
		return false
	}
	return i.guest == nil || !i.guest.HoldsMany() && i.guest.World.(*world.Guest).Reusable()
}

// Close releases the snapshot and all idle guests. No guest may be running.
func (p *Pool) Close() {
	p.engine.idle.close(p)
	if p.warming != nil {
		p.warming.close()
	}
	if p.snapshot != nil {
		p.snapshot.close()
	}
}

// LimitIdle limits the memory of idle guests in bytes. Those that have been idle for the longest
// time are closed first.
func (e *Engine) LimitIdle(bytes uint64) {
	e.idle.most.Store(bytes)
	if e.idle.bytes.Load() > bytes {
		e.idle.trim(bytes)
	}
}

// idleGuests are the guests of all pools that wait for a request.
type idleGuests struct {
	most   atomic.Uint64 // bytes
	bytes  atomic.Uint64 // changes only under mu
	charge *ram.Account  // follows bytes

	mu     sync.Mutex         // guards the fields below, and some of Pool
	pools  map[*Pool]struct{} // those with idle guests
	sweeps bool               // a timer for sweep runs
}

func newIdleGuests(budget *ram.Budget) *idleGuests {
	g := &idleGuests{pools: map[*Pool]struct{}{}, charge: budget.Open(ram.Use{For: ram.Caches})}
	g.most.Store(math.MaxUint64)
	return g
}

func (g *idleGuests) take(p *Pool) *sandbox {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(p.idle) == 0 {
		return nil
	}
	return g.removeLocked(p, len(p.idle)-1)
}

// removeLocked removes the nth idle guest of a pool.
func (g *idleGuests) removeLocked(p *Pool, n int) *sandbox {
	s := p.idle[n]
	p.idle = append(p.idle[:n], p.idle[n+1:]...)
	g.charge.Set(int64(g.bytes.Add(-s.cost())))
	if len(p.idle) == 0 {
		delete(g.pools, p)
	}
	return s
}

func (g *idleGuests) put(p *Pool, s *sandbox) {
	s.since = time.Now()
	g.mu.Lock()
	if p.closed {
		g.mu.Unlock()
		closeAll([]*sandbox{s})
		return
	}
	p.idle = append(p.idle, s)
	g.pools[p] = struct{}{}
	full := g.bytes.Add(s.cost()) > g.most.Load()
	g.charge.Set(int64(g.bytes.Load()))
	if !g.sweeps {
		g.sweeps = true
		time.AfterFunc(idleTime, g.sweep)
	}
	g.mu.Unlock()
	if full {
		g.trim(g.most.Load())
	}
}

// shrink closes guests that have so many bytes.
func (g *idleGuests) shrink(bytes int64) { g.trim(uint64(max(int64(g.bytes.Load())-bytes, 0))) }

// trim closes guests until the others fit into a limit.
func (g *idleGuests) trim(most uint64) {
	var closing []*sandbox
	g.mu.Lock()
	for g.bytes.Load() > most {
		var oldest *Pool
		for p := range g.pools {
			if oldest == nil || p.idle[0].since.Before(oldest.idle[0].since) {
				oldest = p
			}
		}
		closing = append(closing, g.removeLocked(oldest, 0))
	}
	g.mu.Unlock()
	closeAll(closing)
}

// sweep closes the guests that have been idle for too long. It repeats itself while there are
// others.
func (g *idleGuests) sweep() {
	var closing []*sandbox
	g.mu.Lock()
	for p := range g.pools {
		for len(p.idle) > 0 && time.Since(p.idle[0].since) >= idleTime {
			closing = append(closing, g.removeLocked(p, 0))
		}
	}
	if g.sweeps = len(g.pools) > 0; g.sweeps {
		time.AfterFunc(idleTime, g.sweep)
	}
	g.mu.Unlock()
	closeAll(closing)
}

func (g *idleGuests) close(p *Pool) {
	var closing []*sandbox
	g.mu.Lock()
	p.closed = true
	for len(p.idle) > 0 {
		closing = append(closing, g.removeLocked(p, 0))
	}
	g.mu.Unlock()
	closeAll(closing)
}

func closeAll(all []*sandbox) {
	for _, s := range all {
		_ = s.close(context.Background()) // fails only for modules that have ended with an exit code
	}
}
