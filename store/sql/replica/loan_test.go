package replica

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// borrow returns a connection of a process on this follower, which has a loan.
func (n *node) borrow(t *testing.T, name string) *guest {
	t.Helper()
	g := &guest{t: t, limits: Limits{Quota: capability.DefaultDatabaseQuota, Patience: patience}}
	waitFor(t, "a loan", func() bool {
		if g.Conn = n.ConnectHere("sql", name, statement("BEGIN"), Fence{}); g.Conn == nil {
			return false
		}
		t.Cleanup(g.Close)
		return second(g.try(t.Context(), "BEGIN IMMEDIATE; COMMIT")) == nil
	})
	return g
}

// loanScene has a database with an empty table t, whose turn a follower has borrowed.
type loanScene struct {
	key

	leader, follower *node
	process, other   *guest // on the follower, and on the leader
}

func (s loanScene) awaitReturn(t *testing.T) {
	t.Helper()
	waitFor(t, "the loan to end", func() bool { return s.leader.lender.find(s.key) == nil })
}

// The simulation of the data checks the rules that depend on timing.
func TestLoans(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, timing: 4} // a stall must not end the leadership
	for _, id := range []string{"n0", "n1", "n2"} {
		c.start(id, t.TempDir())
	}
	c.follow(1, "n0")
	for _, test := range []struct {
		name string
		run  func(*testing.T, loanScene)
	}{
		{"own-statements-keep-the-loan", ownStatementsKeepTheLoan},
		{"connections-outlive-loans", connectionsOutliveLoans},
		{"recall-waits-for-a-transaction", recallWaitsForATransaction},
		{"recall-evicts-an-idle-transaction", recallEvictsAnIdleTransaction},
		{"only-urgent-recall-evicts-a-process", onlyUrgentRecallEvictsAProcess},
		{"refusal-names-the-fence", refusalNamesTheFence},
		{"replaced-writer-loses-the-turn", replacedWriterLosesTheTurn},
		{"idle-transaction-lasts-without-a-recall", idleTransactionLastsWithoutARecall},
		{"lagging-holder-borrows-nothing", laggingHolderBorrowsNothing},
		{"full-leader-refuses", fullLeaderRefuses},
		{"full-holder-borrows-nothing", fullHolderBorrowsNothing},
		{"replaced-writer-may-not-pause", replacedWriterMayNotPause},
		{"damaged-holder-gives-up", damagedHolderGivesUp},
		{"replacement-ends-all-caches", replacementEndsAllCaches},
		{"bad-entries-are-refused", badEntriesAreRefused},
		{"lists-and-exports-wait", listsAndExportsWait},
		{"edit-of-the-schema-reaches-the-leader", editOfTheSchemaReachesTheLeader},
		{"leaving-holder-returns", leavingHolderReturns}, // last, since it borrows no more
	} {
		t.Run(test.name, func(t *testing.T) {
			c.do(test.name, "CREATE TABLE t(v)")
			c.converged(test.name)
			s := loanScene{key: key{"sql", test.name}, leader: c.leader()}
			s.follower = slices.DeleteFunc(c.all(), func(n *node) bool { return n == s.leader })[0]
			s.process, s.other = s.follower.borrow(t, s.name), s.leader.connect(t, s.name)
			test.run(t, s)
		})
	}
}

func ownStatementsKeepTheLoan(t *testing.T, s loanScene) {
	t.Helper()
	loan, reader := s.leader.lender.find(s.key), s.follower.borrow(t, s.name)
	s.process.do("INSERT INTO t VALUES (randomblob(3000000))")
	reader.want("BEGIN; SELECT length(v) FROM t", "3000000")
	s.process.do("BEGIN; SELECT count(*) FROM t; UPDATE t SET v = 'small'; COMMIT")
	reader.want("SELECT length(hex(v)) FROM t", "6000000")
	reader.want("COMMIT; SELECT v FROM t", "small")
	s.other.want("SELECT v FROM t", "small")
	if s.leader.lender.find(s.key) != loan {
		t.Error("the loan has ended")
	}
}

func connectionsOutliveLoans(t *testing.T, s loanScene) {
	t.Helper()
	s.process.do("CREATE TEMP TABLE mine AS SELECT 1 AS v")
	s.process.want("BEGIN; SELECT count(*) FROM t", "0")
	s.other.do("INSERT INTO t VALUES (2)")
	s.process.want("SELECT count(*) FROM t", "0")
	s.process.do("COMMIT")
	s.process.want("BEGIN; SELECT v FROM t", "2")
	if s.leader.lender.find(s.key) != nil {
		t.Error("a transaction has borrowed only to read")
	}
	s.process.do("INSERT INTO t SELECT v FROM mine; COMMIT")
	s.other.want("SELECT v FROM t", "2 1")
}

func recallWaitsForATransaction(t *testing.T, s loanScene) {
	t.Helper()
	s.process.do("BEGIN; INSERT INTO t VALUES (1)")
	s.other.limits.Patience = time.Millisecond
	s.other.fails("INSERT INTO t VALUES (2)", capability.Conflict, "database is locked")
	s.process.do("COMMIT")
	s.other.limits.Patience = patience
	s.other.want("INSERT INTO t VALUES (3); SELECT v FROM t", "1 3")
}

func recallEvictsAnIdleTransaction(t *testing.T, s loanScene) {
	t.Helper()
	s.process.do("BEGIN; INSERT INTO t VALUES (1)")
	h := s.process.db.holder
	h.mu.Lock()
	h.loan.patience = time.Millisecond
	h.mu.Unlock()
	s.other.want("INSERT INTO t VALUES (2); SELECT v FROM t", "2")
	s.process.fails("COMMIT", capability.Conflict, "because it was idle")
}

func refusalNamesTheFence(t *testing.T, s loanScene) {
	t.Helper()
	volume := s.leader.connect(t, "web.volume")
	volume.do("PRAGMA user_version = 1")
	s.process.limits.Fence = Fence{"web.volume", 1}
	s.process.do("INSERT INTO t VALUES (1); BEGIN; INSERT INTO t VALUES (2)")
	volume.do("PRAGMA user_version = 2")
	s.process.fails("COMMIT", capability.PermissionDenied, "another copy of this process")
	s.other.want("SELECT v FROM t", "1")
}

func replacedWriterLosesTheTurn(t *testing.T, s loanScene) {
	t.Helper()
	volume := s.leader.connect(t, "old.volume")
	volume.do("PRAGMA user_version = 1")
	s.process.limits.Fence = Fence{"old.volume", 1}
	s.process.do("BEGIN; INSERT INTO t VALUES (1)")
	query := func() error {
		publish(s.leader.Current()) // followers learn of a commit with the next entry
		return second(s.process.try(t.Context(), "SELECT 1"))
	}
	waitFor(t, "the holder to know the writer", func() bool { return query() == nil && s.process.txn.sawOwnNumber })
	volume.do("PRAGMA user_version = 2")
	waitFor(t, "the transaction to end", func() bool { return errors.Is(query(), capability.ErrReplaced) })
	s.other.want("INSERT INTO t VALUES (2); SELECT v FROM t", "2")
}

func idleTransactionLastsWithoutARecall(t *testing.T, s loanScene) {
	t.Helper()
	s.process.do("BEGIN; INSERT INTO t VALUES (1)")
	if s.process.db.holder.takeLastTurn(t.Context(), &loan{patience: time.Millisecond}) == nil {
		t.Fatal("returning the loan has taken the turn from the transaction")
	}
	s.process.do("COMMIT")
}

func laggingHolderBorrowsNothing(t *testing.T, s loanScene) {
	t.Helper()
	if s.process.db.holder.awaitEntry(t.Context(), 1<<40, time.Millisecond) == nil {
		t.Fatal("the holder has an entry of the future")
	}
	s.awaitReturn(t)
	if _, err := s.process.try(t.Context(), "INSERT INTO t VALUES (1)"); !isAgain(err) {
		t.Errorf("got %v, want an attempt on the leader", err)
	}
}

func fullLeaderRefuses(t *testing.T, s loanScene) {
	t.Helper()
	s.process.do("BEGIN; INSERT INTO t VALUES (zeroblob(50000))")
	s.leader.full.Store(true)
	defer s.leader.full.Store(false)
	s.process.fails("COMMIT", capability.Exhausted, "the disk is full")
	s.other.want("SELECT count(*) FROM t", "0")
}

func fullHolderBorrowsNothing(t *testing.T, s loanScene) {
	t.Helper()
	s.process.do("BEGIN; INSERT INTO t VALUES (1)")
	s.follower.full.Store(true)
	defer s.follower.full.Store(false)
	if c := s.follower.ConnectHere("sql", s.name, statement("BEGIN"), Fence{}); c != nil {
		c.Close()
		t.Error("a new transaction begins on the full disk")
	}
	s.process.do("COMMIT")
	s.other.want("SELECT v FROM t", "1")
}

// The connection has run no statement that checks the fence.
func replacedWriterMayNotPause(t *testing.T, s loanScene) {
	t.Helper()
	volume, fence := s.leader.connect(t, "paused.volume"), Fence{"paused.volume", 1}
	volume.do("PRAGMA user_version = 1")
	var c *Conn
	waitFor(t, "a connection", func() bool {
		publish(s.leader.Current())
		c = s.follower.ConnectHere("sql", s.name, statement("BEGIN"), fence)
		return c != nil
	})
	defer c.Close()
	c.state.Patient, c.txn.limits.Fence = true, fence
	volume.do("PRAGMA user_version = 2")
	waitFor(t, "the next writer", func() bool {
		publish(s.leader.Current())
		return !s.follower.mayBorrow(s.follower.Current(), s.key, fence)
	})
	waitFor(t, "the pause to end", func() bool { return !c.mayPause(time.Hour) })
}

func damagedHolderGivesUp(t *testing.T, s loanScene) {
	t.Helper()
	f := s.follower.Current().State
	if err := os.Truncate(filepath.Join(f.dir, f.withFile(s.key).base), pages.BlockSize); err != nil {
		t.Fatal(err)
	}
	if _, err := s.process.try(t.Context(), "INSERT INTO t VALUES (1)"); err != nil && !isAgain(err) { // it may be healed already
		t.Errorf("got %v, want an attempt on the leader", err)
	}
	s.other.do("DELETE FROM t")
}

// A connection with a temporary table keeps SQLite's cache, which has pages of the old file.
func replacementEndsAllCaches(t *testing.T, s loanScene) {
	t.Helper()
	writer := s.leader.connect(t, s.name)
	next := map[*guest]string{s.process: "SELECT v FROM t", s.other: "SELECT v FROM t", writer: "DELETE FROM t"}
	for g, text := range next {
		g.do("CREATE TEMP TABLE mine(v)")
		g.do(text)
	}
	file := sqliteFile(t, "CREATE TABLE t AS SELECT 'loaded' AS v")
	must(t, s.leader.Load(t.Context(), s.provider, s.name, bytes.NewReader(file), 1<<20))
	for g, text := range next {
		g.fails(text, capability.Conflict, "replaced or deleted")
	}
	s.other.want("SELECT v FROM t", "loaded")
}

func badEntriesAreRefused(t *testing.T, s loanScene) {
	t.Helper()
	for _, bad := range []struct {
		block   uint32
		follows uint64
	}{{block: 2}, {block: 1, follows: 1}} {
		h := s.follower.borrow(t, s.name).db.holder
		m := s.loanMessage(pb.LoanMessage_KIND_ENTRY, s.leader.lender.find(s.key).id)
		commit := &pb.DatabaseCommit{Size: 2 * pages.BlockSize, Calls: []*pb.CommittedCall{new(Group).remember(newCall(), nil)}}
		e := &pb.DatabaseEntry{ProviderId: s.provider, Name: s.name, Commit: commit}
		m.Entry, _ = encodeEntry(e, pages.NewChanges(nil, ""), []uint32{bad.block})
		m.Commits = bad.follows
		h.session.tell(m)
		s.awaitReturn(t)
		waitFor(t, "the holder to give up", func() bool { return !h.db.valid() })
	}
	s.other.want("PRAGMA integrity_check", "ok")
	if err := s.other.db.mayLend("stranger"); err == nil || !strings.Contains(err.Error(), "no vote") {
		t.Errorf("a node without a vote gets %v", err)
	}
}

func listsAndExportsWait(t *testing.T, s loanScene) {
	t.Helper()
	l := s.leader.lender.find(s.key)
	set := func(shown uint64, lease time.Duration) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.shown, l.until = shown, time.Now().Add(lease)
	}
	set(0, patience)
	defer set(l.base.Transactions, lease)
	for name, reveal := range map[string]func(context.Context) error{
		"list": func(ctx context.Context) error { return second(s.leader.List(ctx)) },
		"copy": func(ctx context.Context) error {
			return second(s.leader.Restore(ctx, Restore{Provider: "sql", Name: s.name, Target: "copy", At: time.Now(), Quota: 1 << 20}))
		},
		"export": func(ctx context.Context) error {
			_, _, err := s.follower.Images(ctx, func([]byte) error { return nil })
			return err
		},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), lease)
		if reveal(ctx) == nil {
			t.Errorf("the %s shows more than the holder", name)
		}
		cancel()
	}
}

func leavingHolderReturns(t *testing.T, s loanScene) {
	t.Helper()
	s.process.do("BEGIN; INSERT INTO t VALUES (1)")
	if err := s.follower.Resign(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.process.do("COMMIT")
	s.awaitReturn(t)
	if s.follower.ConnectHere("sql", s.name, statement("BEGIN"), Fence{}) != nil {
		t.Error("the node would borrow again")
	}
}

// The call's id is how a holder learns later whether its commit has happened.
func TestLentCommitNamesExactlyOneCall(t *testing.T) {
	good := new(Group).remember(newCall(), nil)
	for _, calls := range [][]*pb.CommittedCall{nil, {{CallId: []byte("short")}}, {good, good}} {
		l := &lent{partial: pages.NewChanges(nil, "")}
		e := &pb.DatabaseEntry{ProviderId: "sql", Name: "db", Commit: &pb.DatabaseCommit{Size: pages.BlockSize, Calls: calls}}
		entry, err := encodeEntry(e, l.partial, []uint32{0})
		if err != nil {
			t.Fatal(err)
		}
		if err := l.receiveLocked(&pb.LoanMessage{Entry: entry}); !errors.Is(err, errMalformed) {
			t.Errorf("the calls %v give %v", calls, err)
		}
	}
}
