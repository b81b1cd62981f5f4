package replica

import (
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// read runs a text on a node's own copy of the database db.
func (n *node) read(ctx context.Context, state capability.SQLState, text string) (string, error) {
	s := statement(text)
	s.State = &state
	r, err := n.Read(ctx, "sql", "db", s, Limits{Quota: capability.DefaultDatabaseQuota, Patience: patience})
	return textOf(r), err
}

// ownAnswer waits until a follower answers a text itself.
func (n *node) ownAnswer(t *testing.T, state capability.SQLState, text string) (values string, err error) {
	t.Helper()
	waitFor(t, n.id+" to answer from its own copy", func() bool {
		values, err = n.read(t.Context(), state, text)
		return !errors.Is(err, ErrElsewhere)
	})
	return values, err
}

func (n *node) wantOwn(t *testing.T, text, want string) {
	t.Helper()
	if got, err := n.ownAnswer(t, capability.SQLState{}, text); got != want || err != nil {
		t.Errorf("%s returned %q and %v on %s, want %q", text, got, err, n.id, want)
	}
}

func TestQueryThatMayLagNeedsNoLease(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	c.do("db", "CREATE TABLE t AS SELECT 7")
	c.converged("db")
	n, s := c.followers()[0], capability.Statement{Text: "SELECT * FROM t", State: &capability.SQLState{}, MayLag: true}
	waitFor(t, "an answer of the follower", func() bool {
		r, err := n.Read(t.Context(), "sql", "db", s, Limits{Quota: capability.DefaultDatabaseQuota, Patience: patience})
		return err == nil && textOf(r) == "7"
	})
	if n.lessee.last > 0 {
		t.Error("the follower has asked for a lease")
	}
}

func TestFollowerAnswersQueriesLikeTheLeader(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	c.do("db", "CREATE TABLE t(v); INSERT INTO t VALUES (1), (2)")
	n := c.followers()[0]
	n.wantOwn(t, "SELECT 0; WITH x AS (SELECT v FROM t) SELECT sum(v) FROM x", "3")

	state := capability.SQLState{LastInsertID: 7, Changes: 8, Settings: "PRAGMA reverse_unordered_selects=1;"}
	if got, err := n.ownAnswer(t, state, "SELECT v, last_insert_rowid(), changes() FROM t"); got != "2 7 8 1 7 8" {
		t.Errorf("with the state of a connection, it returned %q and %v", got, err)
	}
	n.wantOwn(t, "SELECT v FROM t", "1 2")
	n.aside.Store(true) // each write would wait for this sick node to return its lease
	if got, err := n.read(t.Context(), capability.SQLState{}, "SELECT v FROM t"); !errors.Is(err, ErrElsewhere) {
		t.Errorf("a follower that is set aside returned %q and %v", got, err)
	}
	n.aside.Store(false)
	if _, err := n.ownAnswer(t, state, "SELECT * FROM missing"); err == nil || !strings.Contains(err.Error(), "no such table") {
		t.Errorf("a wrong query returned %v", err)
	}

	for _, text := range []string{
		"DELETE FROM t", "WITH x AS (SELECT 1) DELETE FROM t", "SELECT 1; DELETE FROM t", "BEGIN", "SELECT 1; PRAGMA query_only = 1",
	} {
		n.wantOwn(t, "SELECT count(*) FROM t", "2")
		if _, err := n.read(t.Context(), capability.SQLState{}, text); !errors.Is(err, ErrElsewhere) {
			t.Errorf("%s returned %v on a follower", text, err)
		}
	}

	// SQLite's connections have cached the earlier content, which had as many commits.
	if _, err := c.leader().Delete(t.Context(), "sql", "db", nil); err != nil {
		t.Fatal(err)
	}
	c.do("db", "CREATE TABLE t(v); INSERT INTO t VALUES (5), (6)")
	n.wantOwn(t, "SELECT v FROM t", "5 6")
}

func TestWriteWaitsForTheLeaseOfAFollowerThatIsCutOff(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	c.do("db", "CREATE TABLE t(v)")
	for rows := range 3 {
		n := c.followers()[0]
		n.wantOwn(t, "SELECT count(*) FROM t", strconv.Itoa(rows))
		n.stream.Load().Cut()
		c.do("db", "INSERT INTO t VALUES (1)")
		if got, err := n.read(t.Context(), capability.SQLState{}, "SELECT count(*) FROM t"); !errors.Is(err, ErrElsewhere) {
			t.Fatalf("after the write of row %d, the follower returned %q and %v", rows+1, got, err)
		}
		n.stream.Load().Restore()
	}
}

func TestNoVoterReadsAnEarlierStateThanWasSeen(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	c.do("db", "CREATE TABLE counter(n); INSERT INTO counter VALUES (0)")
	var (
		seen, own atomic.Int64
		work      sync.WaitGroup
	)
	see := func(values string) int64 {
		n, _ := strconv.ParseInt(values, 10, 64)
		for old := seen.Load(); n > old && !seen.CompareAndSwap(old, n); {
			old = seen.Load()
		}
		return n
	}
	ctx, stop := context.WithCancel(t.Context())
	defer work.Wait()
	defer stop()
	for _, n := range c.all() {
		work.Go(func() {
			for tick := time.Tick(200 * time.Microsecond); ctx.Err() == nil; <-tick {
				before := seen.Load()
				switch values, err := n.read(ctx, capability.SQLState{}, "SELECT n FROM counter"); {
				case errors.Is(err, ErrElsewhere), ctx.Err() != nil:
				case err != nil || see(values) < before:
					t.Errorf("%s returned %q and %v after %d was seen", n.id, values, err, before)
					return
				default:
					own.Add(1)
				}
			}
		})
	}
	progress := func() {
		for range 5 {
			see(c.do("db", "UPDATE counter SET n = n + 1 RETURNING n"))
			before := own.Load()
			waitFor(t, "reads of followers", func() bool { return own.Load() > before+10 || t.Failed() })
		}
	}
	progress()
	if err := c.leader().Current().Raft.LeadershipTransfer().Error(); err != nil {
		t.Logf("transfer: %v", err)
	}
	progress()
	for _, choose := range []func() *node{c.leader, func() *node { return c.followers()[0] }} {
		cut := choose()
		cut.stream.Load().Cut()
		progress()
		cut.stream.Load().Restore()
		progress()
	}
}

func TestFollowerLeavesItsDamagedCopyToTheLeader(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	c.do("db", "CREATE TABLE t(v); INSERT INTO t SELECT value FROM generate_series(1, 5000)")
	n := c.followers()[0]
	n.wantOwn(t, "SELECT 1", "1")
	file, err := os.OpenFile(n.path("db"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.WriteAt([]byte("other bytes"), 5*pages.BlockSize-11)
	if err = errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
	n.wantOwn(t, "SELECT sum(v) FROM t", "12502500") // once it is healed
}

func TestLeaderListsTheSlowStatementsOfFollowers(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	c.do("db", "CREATE TABLE t(v)")
	const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n"
	waitFor(t, "the leader to list the statement", func() bool {
		n := c.followers()[0]
		n.wantOwn(t, "SELECT 1", "1")
		ctx, cancel := context.WithTimeout(t.Context(), 2*slowAfter)
		defer cancel()
		_, _ = n.read(ctx, capability.SQLState{}, endless)
		s := c.leader().Current()
		slow := s.State.slow.all(s.Raft.CurrentTerm())[key{"sql", "db"}]
		return len(slow) > 0 && slow[0].Text == endless
	})
}

func TestLeaseDoesNotCoverACommitThatArrivesAfterItsCheck(t *testing.T) {
	t.Parallel()
	d, _, _, _ := ahead(t)
	d.wantGood()
	s, stored := &seat{State: d.fsm}, d.withFile(key{"sql", "db"})
	now := stored.file.State()
	l := &leased{stored: stored, size: now.Size, sum: now.Sum, since: time.Now(), lasts: time.Hour}
	r := &lessee{of: map[key]*leased{stored.key: l}}
	var reader sync.WaitGroup
	defer reader.Wait()
	must(t, stored.file.Apply(pages.Commit{Size: 2 * now.Size, Transactions: 1}, func(pages.WriteFunc) error {
		reader.Go(func() {
			if view, _ := r.view(s, stored.key, nil, false); view != nil {
				t.Errorf("the lease of %+v covers %+v", now, view.State)
			}
		})
		waitFor(t, "the check of the lease", func() bool {
			r.mu.Lock()
			defer r.mu.Unlock()
			return !l.used.IsZero()
		})
		return nil
	}))
}
