package replica

import (
	"context"
	"maps"
	"net"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// quiet is how long after a change a database gets no lease. So writes that follow each other
// quickly don't wait for recalls.
const quiet = 20 * time.Millisecond

// lessor is the leader's side of the leases. A lease promises a follower that a database keeps its
// content for some time, unless the follower has given the lease back.
type lessor struct {
	mu      sync.Mutex // guards the fields below; messages are queued under it, which orders them
	of      map[key]*lessees
	recalls map[uint64]recalled // that wait for their answer
	last    uint64              // the number of the last recall
}

// lessees holds the leases of one database.
type lessees struct {
	until   map[*line]time.Time // also of lines that have ended, since their followers may not know
	changes int                 // in progress
	changed time.Time
}

// recalled is a lease that its follower was asked to give back.
type recalled struct {
	from     *line
	until    time.Time
	returned chan struct{}
}

// serveLine answers a follower until its line ends.
func (g *Group) serveLine(ctx context.Context, s *seat, conn net.Conn) {
	l := newLine()
	ctx, hangUp := context.WithCancel(ctx)
	loans := &holderLine{line: l, group: g, seat: s, hangUp: hangUp}
	defer hangUp()
	l.run(ctx, conn, func(m *pb.LeaseMessage) {
		if m.GetLoan() != nil {
			loans.take(ctx, m.GetLoan())
			return
		}
		switch k := (key{m.GetProviderId(), m.GetName()}); m.GetKind() {
		case pb.LeaseMessage_KIND_ASK:
			g.grant(ctx, s, l, k, m)
		case pb.LeaseMessage_KIND_RETURN:
			g.lessor.returned(l, m.GetNumber())
		case pb.LeaseMessage_KIND_SLOW:
			took := m.GetDuration().AsDuration()
			if s.State.withFile(k) != nil {
				s.State.slow.add(s.Raft.CurrentTerm(), k, slowStatement(m.GetText(), time.Now().Add(-took), took))
			}
		default:
		}
	})
}

// grant answers a request for a lease. The lease ends with the leader's own, for which any later
// leader waits.
func (g *Group) grant(ctx context.Context, s *seat, to *line, k key, ask *pb.LeaseMessage) {
	m := k.message(pb.LeaseMessage_KIND_GRANT, ask.GetNumber())
	if g.Confirm(ctx, s) != nil {
		to.send(m)
		return
	}
	stored, r := s.State.withFile(k), &g.lessor
	r.mu.Lock()
	defer r.mu.Unlock()
	all, left := r.lesseesLocked(k), g.LeaseLeft(s)
	if stored == nil || stored.file.Damage() != nil || s.State.isBroken() ||
		left <= 0 || all.changes > 0 || time.Since(all.changed) < quiet || g.lender.find(k).hides(stored.file.State().Transactions) {
		to.send(m)
		return
	}
	now := stored.file.State()
	if all.until == nil {
		all.until = map[*line]time.Time{}
	}
	if until := time.Now().Add(left + left/4); until.After(all.until[to]) { // the follower's clock may be slower
		all.until[to] = until
	}
	m.Size, m.Sum, m.Duration = now.Size, now.Sum, durationpb.New(left)
	if to.send(m); ask.GetSum() != now.Sum { // the follower may not know yet that the last change is committed
		g.commits.Go(func() { publish(s) })
	}
}

func (r *lessor) lesseesLocked(k key) *lessees {
	if r.of == nil {
		r.of, r.recalls = map[key]*lessees{}, map[uint64]recalled{}
	}
	if r.of[k] == nil {
		r.of[k] = &lessees{}
	}
	return r.of[k]
}

// recall waits until no follower has a lease of a database. None gets one until changed is called.
func (r *lessor) recall(k key) (changed func()) {
	r.mu.Lock()
	all := r.lesseesLocked(k)
	all.changes++
	open := map[uint64]recalled{}
	for from, until := range all.until {
		if time.Now().Before(until) {
			r.last++
			open[r.last] = recalled{from, until, make(chan struct{})}
			from.send(k.message(pb.LeaseMessage_KIND_RECALL, r.last))
		}
	}
	maps.Copy(r.recalls, open)
	r.mu.Unlock()
	for _, lease := range open {
		select {
		case <-lease.returned:
		case <-time.After(time.Until(lease.until)):
		}
	}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		for number := range open {
			delete(r.recalls, number)
		}
		all.changes--
		all.until, all.changed = nil, time.Now()
	}
}

func (r *lessor) returned(from *line, number uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if lease := r.recalls[number]; lease.from == from {
		close(lease.returned)
		delete(r.recalls, number)
	}
}

// tidy forgets the leases that have ended.
func (r *lessor) tidy() {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.of, func(_ key, all *lessees) bool {
		maps.DeleteFunc(all.until, func(_ *line, until time.Time) bool { return time.Now().After(until) })
		return all.changes == 0 && len(all.until) == 0
	})
}
