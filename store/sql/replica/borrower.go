package replica

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

const (
	// mostHeld is for how many databases a voter borrows at a time. The leader serves the others.
	mostHeld = 64
	// pingEvery keeps the lines of the loans open. See [lineIdle].
	pingEvery = 2 * time.Second
	// borrowRest is how long statements go to the leader after borrowing has failed.
	borrowRest = time.Second
	// entriesQueued is how many entries may wait for their line.
	entriesQueued = 16
)

// borrower is a follower's side of the loans.
type borrower struct {
	work sync.WaitGroup

	mu      sync.Mutex      // guards the fields below; comes before holder.mu
	life    context.Context //nolint:containedctx // of the seat
	seat    *seat           // nil while there is none
	session *loanSession    // the last one; nil for none
	leaving bool
}

// keepBorrowing allows loans until ctx ends.
func (g *Group) keepBorrowing(ctx context.Context, s *seat) {
	b := &g.borrower
	b.mu.Lock()
	b.life, b.seat = ctx, s
	b.mu.Unlock()
	<-ctx.Done()
	b.mu.Lock()
	b.seat, b.session = nil, nil
	b.mu.Unlock()
	b.work.Wait()
}

// ConnectHere returns a connection to this follower's own copy, or nil if the leader should run the
// statement. The connection borrows the writer's turn whenever it needs it. It takes only the first
// attempts of calls. Close it as soon as it has neither a transaction nor state.
func (g *Group) ConnectHere(provider, name string, st capability.Statement, f Fence) *Conn {
	k, s := key{provider, name}, g.Current()
	word, _ := capability.Keyword(st.Text)
	leader, self := g.Leader()
	whole := word == "VACUUM" || st.Operation == capability.LoadFile // it would send all blocks twice
	if s == nil || leader == "" || self || whole || st.Operation == capability.RedoCommits || !k.isLendable() {
		return nil
	}
	use := reading
	switch {
	case st.ReadOnly:
	case word == "BEGIN", word == "SAVEPOINT":
		use = beginning
	case sqlite.ChangesRows(word):
		use = writing
	}
	mayWrite := !isQuery(st.Text)
	if mayWrite && !g.mayBorrow(s, k, f) {
		return nil
	}
	d := g.useOwnCopy(s, leader, k, use)
	if d == nil {
		return nil
	}
	c := g.Connect(provider, name)
	c.db, c.txn.sawOwnNumber = d, mayWrite && f.Writer != 0 // mayBorrow has read it
	return c
}

// mayBorrow reports whether the leader would accept this node's commits, as far as this node knows.
// A refusal would also roll back the transactions of other guests.
func (g *Group) mayBorrow(s *seat, k key, f Fence) bool {
	if !s.State.catchUp(s) || !s.State.exists(k) || g.cramped(g.nodeID) || g.Full() != nil ||
		!slices.Contains(raftlink.Voters(s.Raft), g.nodeID) {
		return false
	}
	volume := s.State.withFile(key{capability.TypeSQL, f.Database})
	return f.Writer == 0 || volume != nil && f.check(volume.file) == nil
}

// useOwnCopy returns a database of this follower, or nil. The caller must release it.
func (g *Group) useOwnCopy(s *seat, leader string, k key, use usage) *database {
	b, term := &g.borrower, s.Raft.CurrentTerm()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.seat != s || b.leaving {
		return nil
	}
	if last := b.session; last == nil || last.term != term || !last.restUntil.IsZero() {
		if use == reading || last != nil && last.term == term && time.Now().Before(last.restUntil) {
			return nil
		}
		b.session = newLoanSession(b.life, g, s, leader, term)
		b.work.Go(b.session.run)
	}
	now := b.session
	h := now.holders[k]
	if h == nil && use != reading && len(now.holders) < mostHeld {
		h = newHolder(now, k)
		now.holders[k] = h
		defer b.work.Go(h.run) // once it has seen its first statement
	}
	if h == nil || !h.db.valid() || !h.admit(use) {
		return nil
	}
	return h.db
}

func (b *borrower) holders() []*holder {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.session == nil {
		return nil
	}
	return slices.Collect(maps.Values(b.session.holders))
}

// Resign returns each loan after its open transactions, and hands the leadership over.
func (g *Group) Resign(ctx context.Context) error {
	b := &g.borrower
	b.mu.Lock()
	b.leaving = true
	b.mu.Unlock()
	for _, h := range b.holders() {
		h.rest()
	}
	return g.Group.Resign(ctx)
}

// loanSession holds the lines on which a follower borrows in one term. Entries have a
// line of their own, so that a large transaction delays no lease. All loans end with either line.
type loanSession struct {
	group  *Group
	seat   *seat
	leader string
	term   uint64

	life             context.Context //nolint:containedctx // ends with the lines
	end              context.CancelCauseFunc
	control, entries *line
	needed           signal // the lines are opened for the first message

	// The borrower's mu guards these fields.
	holders   map[key]*holder
	requests  map[uint64]func(answer *pb.LoanMessage)
	last      uint64    // the number of the last request
	restUntil time.Time // zero while it takes new holders
}

var errLineLost = errors.New("the connection to the leader was lost")

func newLoanSession(ctx context.Context, g *Group, in *seat, leader string, term uint64) *loanSession {
	s := &loanSession{
		group: g, seat: in, leader: leader, term: term, needed: newSignal(),
		control: newLine(), entries: &line{out: make(chan *pb.LeaseMessage, entriesQueued)},
		holders: map[key]*holder{}, requests: map[uint64]func(*pb.LoanMessage){},
	}
	s.life, s.end = context.WithCancelCause(ctx)
	return s
}

func (s *loanSession) run() {
	b := &s.group.borrower
	b.work.Go(s.connect)
	s.watch()
	s.end(errLineLost)
	b.mu.Lock()
	defer b.mu.Unlock()
	if s.restUntil.IsZero() {
		s.restUntil = time.Now().Add(borrowRest)
	}
}

// watch returns when the lines have failed, the leader has changed, or no holder is left.
func (s *loanSession) watch() {
	tick, leaderless := time.Tick(pingEvery), 0
	for {
		changed := s.group.Changed()
		leader, _ := s.group.Leader()
		if leader != "" {
			leaderless = 0
		}
		// After a stall, a follower forgets its leader for a moment.
		if s.seat.Raft.CurrentTerm() != s.term || leader != "" && leader != s.leader || leaderless > 1 {
			return
		}
		select {
		case <-s.life.Done():
			return
		case <-changed:
		case <-tick:
			if leaderless++; s.retire() {
				return
			}
			for _, l := range []*line{s.control, s.entries} {
				if len(l.out) == 0 {
					l.send(aboutLoan(&pb.LoanMessage{Kind: pb.LoanMessage_KIND_PING}))
				}
			}
		}
	}
}

// retire reports whether the session has no holders. It then takes no more.
func (s *loanSession) retire() bool {
	b := &s.group.borrower
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(s.holders) == 0 {
		s.restUntil = time.Now()
	}
	return len(s.holders) == 0
}

func (s *loanSession) connect() {
	if !s.needed.wait(s.life, 0) {
		return
	}
	for _, l := range []*line{s.control, s.entries} {
		s.group.borrower.work.Go(func() {
			conn, err := s.group.OpenLine(s.seat, s.leader)
			if err == nil {
				l.run(s.life, conn, s.take)
				err = errLineLost
			}
			s.end(err)
		})
	}
}

// tell never waits. The session ends if it would lose the message.
func (s *loanSession) tell(m *pb.LoanMessage) {
	if s.needed.send(); !s.control.offer(aboutLoan(m)) {
		s.end(errLineLost)
	}
}

// request sends a message. The answer is passed to take before the next message is handled.
func (s *loanSession) request(m *pb.LoanMessage, take func(answer *pb.LoanMessage)) {
	b := &s.group.borrower
	b.mu.Lock()
	defer b.mu.Unlock()
	s.last++
	m.Number, m.Term, m.HolderId = s.last, s.term, s.group.nodeID
	s.requests[s.last] = take
	s.tell(m)
}

// take handles a message of the leader.
func (s *loanSession) take(outer *pb.LeaseMessage) {
	m, b := outer.GetLoan(), &s.group.borrower
	b.mu.Lock()
	h, answered := s.holders[key{m.GetProviderId(), m.GetName()}], s.requests[m.GetNumber()]
	delete(s.requests, m.GetNumber())
	b.mu.Unlock()
	switch {
	case answered != nil:
		answered(m)
	case h != nil:
		h.take(m)
	}
}

func (s *loanSession) forget(h *holder) {
	b := &s.group.borrower
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(s.holders, h.db.key)
}
