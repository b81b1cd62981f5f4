package replica

import (
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// pause makes a connection that of a process, and leaves it in a transaction that has written.
func (g *guest) pause() {
	g.t.Helper()
	g.mu.Lock()
	g.state.Patient = true
	g.mu.Unlock()
	g.do("BEGIN; INSERT INTO t VALUES (1)")
	g.mu.Lock()
	defer g.mu.Unlock()
	g.idle = time.Now().Add(-time.Hour)
}

func TestPausedTransactionOfAProcess(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	scene := func(name string) (process, other *guest) {
		process, other = n.connect(t, name), n.connect(t, name)
		process.do("CREATE TABLE t(v)")
		process.pause()
		other.state.Patient, other.limits.Patience = true, time.Millisecond
		return process, other
	}
	const write = "PRAGMA busy_timeout = 600000; INSERT INTO t VALUES (2)"

	process, other := scene("lasts")
	other.fails("INSERT INTO t VALUES (2)", capability.Conflict, "database is locked")
	other.want("PRAGMA busy_timeout = 40", "40")
	other.fails("INSERT INTO t VALUES (2)", capability.Conflict, "for 40ms")
	other.limits.Patience = patience
	other.fails("INSERT INTO t VALUES (2)", capability.Conflict, "for 40ms")
	done := make(chan error)
	go func() { done <- second(other.try(t.Context(), write)) }()
	waitFor(t, "the second writer", func() bool { return process.db.waiting.Load() == 1 })
	process.do("COMMIT")
	if err := <-done; err != nil {
		t.Error(err)
	}

	for name, cause := range map[string]func(process, other *guest){
		"silent-node": func(process, _ *guest) { process.Heard() },
		"migration":   func(_, other *guest) { other.limits.Owner = capability.Operator },
		"replaced": func(process, _ *guest) {
			n.connect(t, "web.volume").do("PRAGMA user_version = 2")
			process.txn.limits.Fence = Fence{"web.volume", 1}
		},
	} {
		process, other := scene(name)
		cause(process, other)
		other.want(write+"; SELECT v FROM t", "2")
		process.fails("COMMIT", capability.Conflict, "because it was idle")
	}

	step, sameStep := scene("step")
	step.limits.Owner, sameStep.limits.Owner = capability.Operator, capability.Operator // both are urgent
	step.want("SELECT 1", "1")
	sameStep.fails("INSERT INTO t VALUES (2)", capability.Conflict, "database is locked")
	step.want("COMMIT; SELECT v FROM t", "1")

	process, _ = scene("deleted")
	if _, err := n.Delete(t.Context(), "sql", "deleted", nil); err != nil {
		t.Error(err)
	}
	process.fails("COMMIT", capability.Conflict, "because it was idle")
}

func onlyUrgentRecallEvictsAProcess(t *testing.T, s loanScene) {
	t.Helper()
	s.process.pause()
	h := s.process.db.holder
	h.mu.Lock()
	h.loan.patience = 4 * time.Millisecond
	h.mu.Unlock()
	s.other.limits.Patience = 50 * time.Millisecond
	s.other.fails("INSERT INTO t VALUES (2)", capability.Conflict, "database is locked")
	s.other.limits.Patience, s.other.limits.Owner = patience, capability.Operator
	s.other.want("INSERT INTO t VALUES (2); SELECT v FROM t", "2")
	s.process.fails("COMMIT", capability.Conflict, "because it was idle")
}

// It can only fail, and its wait could cost the writer the turn.
func TestOutdatedTransactionDoesNotWaitForTheTurn(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	reader, writer := n.connect(t, "db"), n.connect(t, "db")
	writer.do("CREATE TABLE t(v)")
	reader.do("BEGIN; SELECT v FROM t")
	writer.do("INSERT INTO t VALUES (1)")
	writer.do("BEGIN; INSERT INTO t VALUES (2)")
	reader.fails("INSERT INTO t VALUES (3)", capability.Conflict, "it has changed since")
	writer.do("COMMIT")
	writer.want("SELECT sum(v) FROM t", "3")
}
