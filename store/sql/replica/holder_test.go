package replica

import (
	"sync"
	"testing"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// answeredWith returns a connection to "db" as a holder has it, whose leader gives one answer to
// all requests.
func (n *node) answeredWith(t *testing.T, answer *pb.LoanMessage) *guest {
	t.Helper()
	s := newLoanSession(t.Context(), n.Group, n.Current(), "former leader", n.Current().Raft.CurrentTerm())
	h := newHolder(s, key{"sql", "db"})
	s.holders[h.db.key] = h
	var leader sync.WaitGroup
	leader.Go(func() {
		for {
			select {
			case ask := <-s.control.out:
				m := answerTo(ask.GetLoan())
				m.Index, m.Sum, m.Failure = answer.GetIndex(), answer.GetSum(), answer.GetFailure()
				s.take(aboutLoan(m))
			case <-s.life.Done():
				return
			}
		}
	})
	t.Cleanup(leader.Wait)
	t.Cleanup(h.db.end)
	g := n.connect(t, "db")
	g.db = h.db
	return g
}

func TestHolderUsesOnlyACopyThatTheLeaderConfirms(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	c.do("db", "CREATE TABLE t(v)")
	f := c.leader().Current().State
	index, now := f.lastChange(f.withFile(key{"sql", "db"}))
	for _, text := range []string{"SELECT v FROM t", "BEGIN IMMEDIATE"} {
		for name, answer := range map[string]*pb.LoanMessage{
			"another content": {Index: index, Sum: now.Sum + 1},
			"no description":  {},
			"a refusal":       {Index: index, Sum: now.Sum, Failure: failureOf(errLoanOver)},
		} {
			if _, err := c.leader().answeredWith(t, answer).try(t.Context(), text); !isAgain(err) {
				t.Errorf("%s after %s: got %v, want an attempt on the leader", text, name, err)
			}
		}
		c.leader().answeredWith(t, &pb.LoanMessage{Index: index, Sum: now.Sum}).do(text)
	}
}

func TestHolderOfAFormerLeaderEndsAndRests(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	c.do("db", "CREATE TABLE t(v)")
	n := c.leader()
	d := n.answeredWith(t, nil).db
	s := d.holder.session
	s.restUntil = time.Now().Add(time.Hour)
	s.run()
	if d.valid() {
		t.Error("the holder outlasts its leader")
	}
	waitFor(t, "the node to allow loans", func() bool {
		n.borrower.mu.Lock()
		defer n.borrower.mu.Unlock()
		n.borrower.session = s
		return n.borrower.seat != nil
	})
	if n.useOwnCopy(s.seat, n.id, d.key, beginning) != nil {
		t.Error("the node borrows again at once")
	}
}
