package replica

import (
	"context"
	"sync"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// finishWithin is how long open transactions may delay a planned change of the leader.
	finishWithin = 2 * time.Second
	// holdFor is how long new transactions are held if the change doesn't happen, and holdEvery how
	// often. A leader that can't hand over keeps trying.
	holdFor, holdEvery = finishWithin + time.Second, 30 * time.Second
	// holdBesideOpen is how long a new transaction is held while others are open. They may need its
	// turn, or the only thread of its process.
	holdBesideOpen = 300 * time.Millisecond
)

// openTransactions counts the transactions of guests on this node, and holds back new ones before a
// planned change of the leader. It only avoids errors: no guarantee depends on it.
type openTransactions struct {
	mu    sync.Mutex
	count map[uint64]int // by term
	term  uint64         // in which new ones are held
	since time.Time
}

// tryBegin counts a new transaction that has waited for some time, unless it must wait longer.
func (o *openTransactions) tryBegin(term uint64, waited time.Duration) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if term == o.term && waited < holdFor && time.Since(o.since) < holdFor &&
		(o.count[term] == 0 || waited < holdBesideOpen || time.Since(o.since) >= finishWithin) {
		return false
	}
	if o.count == nil {
		o.count = map[uint64]int{}
	}
	o.count[term]++
	return true
}

func (o *openTransactions) end(term uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.count[term]--; o.count[term] == 0 {
		delete(o.count, term)
	}
}

// finish holds back the new transactions of a term, and waits for the open ones.
func (o *openTransactions) finish(ctx context.Context, term uint64) {
	o.mu.Lock()
	if term > o.term || time.Since(o.since) > holdEvery {
		o.term, o.since = term, time.Now()
	}
	left := finishWithin - time.Since(o.since)
	o.mu.Unlock()
	until(ctx, left, func() bool {
		o.mu.Lock()
		defer o.mu.Unlock()
		return o.count[term] == 0
	})
}

// finishTransactions lets the open transactions of all replicas finish before this leader hands
// over. The leader can't see those of a holder, which may not have asked for their loan yet.
func (g *Group) finishTransactions(ctx context.Context, s *seat) {
	within := finishWithin
	if deadline, ok := ctx.Deadline(); ok {
		within = min(within, time.Until(deadline)/2) // the transfer needs time, too
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	term := s.Raft.CurrentTerm()
	others, _ := g.Others(s) // a leader knows them
	var answers []chan struct{}
	for _, id := range others {
		answered := make(chan struct{})
		answers = append(answers, answered)
		g.commits.Go(func() { // a dial may outlast ctx
			defer close(answered)
			if _, err := g.askNode(ctx, id, &pb.CopyRequest{Kind: pb.CopyRequest_KIND_FINISH, After: term}); err != nil {
				s.State.log.DebugContext(ctx, "a replica may lose its open transactions", "peer_id", id, "err", err)
			}
		})
	}
	g.transactions.finish(ctx, term)
	for _, answered := range answers {
		select {
		case <-answered:
		case <-ctx.Done():
		}
	}
}

// beginTransaction counts the transaction that a statement has begun, if any. Before a change of
// the leader, it waits for that change. The guest knows of no transaction yet, so its node can
// repeat the call, unless an earlier statement of the call has committed.
func (c *Conn) beginTransaction(ctx context.Context, repeatable bool) {
	if c.counted || c.sql.Conn == nil || c.sql.Broken() || !c.sql.InTransaction() {
		return
	}
	began := time.Now()
	if !repeatable {
		began = began.Add(-holdFor)
	}
	until(ctx, holdFor, func() bool {
		c.counted = c.group.transactions.tryBegin(c.db.term, time.Since(began))
		return c.counted || !c.db.valid()
	})
}

// endTransaction stops counting a transaction that has ended.
func (c *Conn) endTransaction() {
	if c.counted && (c.sql.Conn == nil || !c.sql.InTransaction()) {
		c.counted = false
		c.group.transactions.end(c.db.term)
	}
}
