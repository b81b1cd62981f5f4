package replica

import (
	"context"
	"sync"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	// mostLeased is how many databases a follower reads at a time. The leader answers for the others.
	mostLeased = 256
	// lineRest is the pause after a line on which the leader has said nothing, as one of data format
	// 2.
	lineRest = time.Second
)

// lessee is a follower's side of the leases. It asks for one while a database is read, and no
// statement waits for the answer.
type lessee struct {
	wanted signal // wakes keepLine

	mu   sync.Mutex // guards the fields below, and those of the leases
	line *line      // nil until it is needed
	of   map[key]*leased
	last uint64 // the number of the last request
}

// leased is a database that is read on a follower.
type leased struct {
	stored *stored
	pool   *pool

	used   time.Time
	asked  time.Time
	number uint64 // of that request; 0 once it is answered

	// The lease: the database has this content for some time since it was asked for.
	size  int64
	sum   uint64
	since time.Time
	lasts time.Duration // 0 for none
}

// view returns the database as it is now in the whole cluster, or nil if this node doesn't know
// that its copy is current. With mayLag, any earlier state will do.
func (r *lessee) view(s *seat, k key, g *Group, mayLag bool) (*pages.View, *pool) {
	stored := s.State.withFile(k)
	if stored == nil || !s.State.catchUp(s) || s.State.isBroken() || stored.file.Damage() != nil {
		return nil, nil
	}
	l, current := r.current(k, stored, mayLag, func() *pool { return g.newPool(s.State.dir, k) })
	if l == nil {
		return nil, nil
	}
	view := stored.file.View()
	if view.State != current && !mayLag {
		view.Close()
		return nil, nil
	}
	return &view, l.pool
}

// current returns the state of a file if a lease covers it. It asks for the next lease in time.
func (r *lessee) current(k key, stored *stored, mayLag bool, newPool func() *pool) (*leased, pages.State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l, state, now := r.of[k], stored.file.State(), time.Now()
	if l == nil || l.stored != stored { // a copy from the leader replaces all files
		if r.dropLocked(k); !r.makeRoomLocked() {
			return nil, state
		}
		if r.of == nil {
			r.of = map[key]*leased{}
		}
		l = &leased{stored: stored, pool: newPool()}
		r.of[k] = l
	}
	if l.used = now; mayLag {
		return l, state
	}
	// Some systems stop the monotonic clock while they are suspended, so both clocks must agree.
	age := max(now.Sub(l.since), now.Round(0).Sub(l.since))
	if waited := now.Sub(l.asked); age >= l.lasts/2 && (waited >= lease || waited >= quiet && l.number == 0) {
		r.last++
		l.asked, l.number = now, r.last
		m := k.message(pb.LeaseMessage_KIND_ASK, l.number)
		m.Sum = state.Sum
		r.sendLocked(m)
	}
	if age >= l.lasts || state.Size != l.size || state.Sum != l.sum {
		return nil, state
	}
	return l, state
}

// makeRoomLocked reports whether another database may be read.
func (r *lessee) makeRoomLocked() bool {
	if len(r.of) >= mostLeased {
		r.dropUnusedLocked(lease)
	}
	return len(r.of) < mostLeased
}

func (r *lessee) dropUnusedLocked(unused time.Duration) {
	for k, l := range r.of {
		if time.Since(l.used) >= unused {
			r.dropLocked(k)
		}
	}
}

func (r *lessee) dropLocked(k key) {
	if l := r.of[k]; l != nil {
		l.pool.close()
		delete(r.of, k)
	}
}

// tidy frees what was idle for some time.
func (r *lessee) tidy(idle time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dropUnusedLocked(idle)
	for _, l := range r.of {
		l.pool.trim(idle)
	}
}

func (r *lessee) send(m *pb.LeaseMessage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sendLocked(m)
}

func (r *lessee) sendLocked(m *pb.LeaseMessage) {
	if r.line == nil {
		r.line = newLine()
		r.wanted.send()
	}
	r.line.send(m)
}

// take handles a message of the leader.
func (r *lessee) take(from *line, m *pb.LeaseMessage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	k := key{m.GetProviderId(), m.GetName()}
	switch l := r.of[k]; {
	case m.GetKind() == pb.LeaseMessage_KIND_RECALL:
		if l != nil {
			l.lasts = 0
		}
		from.send(k.message(pb.LeaseMessage_KIND_RETURN, m.GetNumber()))
	case m.GetKind() == pb.LeaseMessage_KIND_GRANT && l != nil && l.number == m.GetNumber():
		if l.number = 0; m.GetDuration().AsDuration() > 0 {
			l.size, l.sum, l.since, l.lasts = m.GetSize(), m.GetSum(), l.asked, m.GetDuration().AsDuration()
		}
	}
}

// keepLine keeps a line to the leader while there are messages for it.
func (g *Group) keepLine(ctx context.Context, s *seat) {
	r := &g.lessee
	defer r.tidy(0)
	for r.hangUp(); r.wanted.wait(ctx, 0); r.hangUp() {
		r.mu.Lock()
		l := r.line
		r.mu.Unlock()
		if l != nil && !g.runLine(ctx, s, l) {
			newSignal().wait(ctx, lineRest)
		}
	}
}

// hangUp makes the next message begin a new line.
func (r *lessee) hangUp() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.line = nil
}

// runLine runs a line until it fails or the leader changes. It reports whether another one is worth
// trying at once.
func (g *Group) runLine(ctx context.Context, s *seat, l *line) (worth bool) {
	changed := g.Changed()
	leader, self := g.Leader()
	if leader == "" || self {
		return true
	}
	conn, err := g.OpenLine(s, leader)
	if err != nil {
		return false // the leader answers the statements, and their errors tell if it can't be reached
	}
	var watch sync.WaitGroup
	defer watch.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watch.Go(func() {
		defer cancel()
		for now := leader; now == leader; now, _ = g.Leader() {
			select {
			case <-changed:
				changed = g.Changed()
			case <-ctx.Done():
				return
			}
		}
	})
	l.run(ctx, conn, func(m *pb.LeaseMessage) {
		worth = true
		g.lessee.take(l, m)
	})
	return worth
}
