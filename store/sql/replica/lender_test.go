package replica

import (
	"errors"
	"strings"
	"testing"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// holderEnd lets a test speak for a holder. It uses the leader's own id, which has a vote.
type holderEnd struct {
	*holderLine

	t  *testing.T
	id string
}

func (n *node) holderEnd(t *testing.T) holderEnd {
	t.Helper()
	return holderEnd{&holderLine{line: newLine(), group: n.Group, seat: n.Current(), hangUp: func() {}}, t, n.id}
}

func (h holderEnd) request(name string) *pb.LoanMessage {
	m := key{"sql", name}.loanMessage(pb.LoanMessage_KIND_BORROW, 1)
	m.HolderId, m.Term = h.id, h.seat.Raft.CurrentTerm()
	return m
}

// await returns the failure in the leader's next message of a kind.
func (h holderEnd) await(kind pb.LoanMessage_Kind) error {
	h.t.Helper()
	for late := time.After(patience); ; {
		select {
		case m := <-h.out:
			if m.GetLoan().GetKind() == kind {
				return errorOf(m.GetLoan().GetFailure())
			}
		case <-late:
			h.t.Fatalf("the leader has sent no %s", kind)
		}
	}
}

func (h holderEnd) borrow(name string) *lent {
	h.t.Helper()
	h.take(h.t.Context(), h.request(name))
	must(h.t, h.await(pb.LoanMessage_KIND_BORROW))
	return h.group.lender.find(key{"sql", name})
}

func TestLeaderLendsOnlyToTheCurrentWriterOnAVoterOfItsTerm(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	c.do("db", "CREATE TABLE t(v)")
	c.do("web.volume", "PRAGMA user_version = 2")
	h := c.leader().holderEnd(t)
	for name, edit := range map[string]func(*pb.LoanMessage){
		"of another term":        func(m *pb.LoanMessage) { m.Term-- },
		"without a vote":         func(m *pb.LoanMessage) { m.HolderId = "agent" },
		"to read without a vote": func(m *pb.LoanMessage) { m.Kind, m.Id, m.HolderId = pb.LoanMessage_KIND_CONFIRM, 0, "agent" },
		"to read in term 0":      func(m *pb.LoanMessage) { m.Kind, m.Id, m.Term = pb.LoanMessage_KIND_CONFIRM, 0, 0 },
		"of a replaced writer":   func(m *pb.LoanMessage) { m.FenceDatabase, m.FenceWriter = "web.volume", 1 },
		"for a missing database": func(m *pb.LoanMessage) { m.Name = "missing" },
	} {
		m := h.request("db")
		edit(m)
		h.take(t.Context(), m)
		if h.await(m.GetKind()) == nil || h.group.lender.granted.Load() > 0 {
			t.Fatalf("a request %s was granted", name)
		}
	}
	h.borrow("db")
}

func TestLoanOfASilentHolderEndsForGood(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	c.do("db", "CREATE TABLE t(v)")
	n := c.leader()
	h := n.holderEnd(t)
	loan := h.borrow("db")
	n.full.Store(true) // so the leader wants the turn back
	loan.db.wanted.send()
	if err := h.await(pb.LoanMessage_KIND_ENDED); err == nil || !strings.Contains(err.Error(), "didn't answer") {
		t.Errorf("the loan has ended with %v", err)
	}
	if err := loan.renew(t.Context(), &pb.LoanMessage{}); !errors.Is(err, errLoanOver) {
		t.Errorf("a late renewal returned %v", err)
	}
}

// A read hung in a transaction of the old process, and its successor waited for the turn meanwhile.
func TestLoanEndsAtOnceIfItsProcessHasMovedOffASickNode(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		sick, moved bool
		want        string
	}{{true, true, "moved off a sick node"}, {true, false, "didn't answer"}, {false, true, "didn't answer"}} {
		g := founded(t, 1)
		g.do("db", "CREATE TABLE t(v)")
		g.do("web.volume", "PRAGMA user_version = 1")
		n := g.leader()
		h := n.holderEnd(t)
		m := h.request("db")
		m.FenceDatabase, m.FenceWriter = "web.volume", 1
		h.take(t.Context(), m)
		must(t, h.await(pb.LoanMessage_KIND_BORROW))
		loan := n.lender.find(key{"sql", "db"})
		if c.moved {
			g.do("web.volume", "PRAGMA user_version = 2")
		}
		n.aside.Store(c.sick)
		n.full.Store(true) // so the leader wants the turn back
		loan.db.wanted.send()
		if err := h.await(pb.LoanMessage_KIND_ENDED); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: the loan has ended with %v", c, err)
		}
	}
}

// The rest of its transaction would be committed without those blocks.
func TestDamagedEntryEndsItsLoan(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	c.do("db", "CREATE TABLE t(v)")
	h := c.leader().holderEnd(t)
	h.borrow("db").receive(&pb.LoanMessage{Entry: []byte("damaged")})
	if err := h.await(pb.LoanMessage_KIND_ENDED); !isAgain(err) {
		t.Errorf("the loan has ended with %v", err)
	}
}
