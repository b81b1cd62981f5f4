package replica

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func (n *node) holdsTransactions() bool {
	n.transactions.mu.Lock()
	defer n.transactions.mu.Unlock()
	return n.transactions.term > 0
}

func TestHandOverLetsOpenTransactionsFinish(t *testing.T) { // not parallel: they have two seconds
	c := founded(t, 3)
	for _, name := range []string{"here", "lent"} {
		c.do(name, "CREATE TABLE t(v)")
		c.converged(name)
	}
	leader, holder := c.leader(), c.followers()[0]
	here, lent := leader.connect(t, "here"), holder.borrow(t, "lent")
	here.do("BEGIN IMMEDIATE")
	lent.do("BEGIN")
	var handing sync.WaitGroup
	defer handing.Wait()
	handing.Go(func() {
		if err := leader.Resign(t.Context()); err != nil {
			t.Log(err) // it tries again
		}
	})
	waitFor(t, "the handover", func() bool {
		return leader.holdsTransactions() && holder.holdsTransactions() || leader.LeadsIn() == 0
	})
	here.do("INSERT INTO t VALUES (1); COMMIT")
	handing.Go(func() {
		if _, err := here.try(t.Context(), "BEGIN IMMEDIATE"); !isAgain(err) {
			t.Errorf("a new transaction isn't sent to the next leader: %v", err)
		}
	})
	lent.do("INSERT INTO t VALUES (2); COMMIT")
	handing.Wait()
	if got := c.do("here", "SELECT v FROM t") + c.do("lent", "SELECT v FROM t"); got != "12" {
		t.Errorf("the next leader has %q", got)
	}
}

func TestHandOverHoldsTransactionsOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var open openTransactions
		open.tryBegin(1, 0) // and never ends
		time.AfterFunc(time.Second, func() {
			if open.tryBegin(1, 0) || !open.tryBegin(1, holdBesideOpen) || !open.tryBegin(2, 0) {
				t.Error("beside an open transaction, only a new one of the same term must wait, and not for long")
			}
		})
		began := time.Now()
		open.finish(t.Context(), 1)
		if took := time.Since(began); took.Truncate(time.Second) != finishWithin {
			t.Errorf("an idle transaction has delayed the handover by %s", took)
		}
		if open.tryBegin(1, holdBesideOpen) || !open.tryBegin(1, holdFor) {
			t.Error("just before the transfer, only the second half of a script may begin a transaction")
		}
		time.Sleep(holdFor - finishWithin)
		open.finish(t.Context(), 1)
		if !open.tryBegin(1, 0) {
			t.Error("handovers that fail keep holding transactions")
		}
	})
}
