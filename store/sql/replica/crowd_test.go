package replica

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

// onOneCore returns a leader whose databases have eight places each.
func onOneCore(t *testing.T) *node {
	t.Helper()
	n := founded(t, 1).leader()
	n.cores = sqlite.NewCores(1)
	return n
}

// crowd starts statements that don't end by themselves. The returned function cancels them.
func crowd(t *testing.T, n *node, count int, text string) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var work sync.WaitGroup
	for range count {
		g := n.connect(t, "db")
		work.Go(func() {
			if _, err := g.try(ctx, text); !errors.Is(err, context.Canceled) {
				t.Errorf("%s ended with %v", text, err)
			}
		})
	}
	stop = func() {
		cancel()
		work.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func TestManySlowStatementsLeaveRoomForOthers(t *testing.T) {
	t.Parallel()
	n := onOneCore(t)
	g := n.connect(t, "db")
	g.do("CREATE TABLE t(v); INSERT INTO t VALUES (0)")
	crowd(t, n, 20, "SELECT count(*) FROM t, generate_series(1, 1e15)")
	waitFor(t, "them to run", func() bool { return len(g.db.pool.busy) == 20 })
	g.want("UPDATE t SET v = v + 1 RETURNING v", "1")
	g.want("SELECT count(*) FROM generate_series(1, 200000)", "200000")
}

// 100 such statements once made the leader's node miss gossip and heartbeats.
func TestStatementsThatCannotBePausedOnlyBlockTheirOwnDatabase(t *testing.T) {
	t.Parallel()
	n := onOneCore(t)
	g := n.connect(t, "db")
	g.do("CREATE TABLE t(v); INSERT INTO t VALUES (0); BEGIN; UPDATE t SET v = 1")
	stop := crowd(t, n, 12, "SELECT instr(printf('%.*c', 4e6 + v, 'a'), printf('%.*c', 2e6, 'a') || 'b') FROM t")
	g.limits.Patience = 100 * time.Millisecond
	waitFor(t, "a refusal", func() bool {
		r, err := g.try(t.Context(), "SELECT v FROM t")
		e := capability.FromError(err)
		return e != nil && e.Status == capability.Exhausted && strings.Contains(e.Message, "can't be paused") && r.InTransaction
	})
	n.connect(t, "other").want("SELECT 1", "1")
	stop()
	g.limits.Patience = patience
	g.want("COMMIT; SELECT v FROM t", "1")
}

func TestTransactionsThatWaitForTheirTurnLeaveTheWriterAPlace(t *testing.T) {
	t.Parallel()
	n := onOneCore(t)
	g := n.connect(t, "db")
	g.do("CREATE TABLE t(v); INSERT INTO t VALUES (0); BEGIN IMMEDIATE")
	var work sync.WaitGroup
	defer work.Wait()
	for range 12 {
		other := n.connect(t, "db")
		other.do("BEGIN; SELECT v FROM t")
		work.Go(func() { other.fails("UPDATE t SET v = 2", capability.Conflict, "has changed") })
	}
	g.limits.Patience = patience / 4
	for began := time.Now(); time.Since(began) < slowAfter; {
		g.do("UPDATE t SET v = 1")
	}
	g.do("COMMIT")
}

func TestCommitsBeyondTheShareOfAnAppWaitOutsideOfTheLog(t *testing.T) {
	t.Parallel()
	n := onOneCore(t)
	n.inFlight.Take(t.Context(), "feed", appInFlight)
	release := sync.OnceFunc(func() { n.inFlight.Give("feed", appInFlight) })
	defer release()
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if _, err := n.connect(t, "feed.one").try(ctx, "CREATE TABLE t(v)"); err == nil {
		t.Error("the app has committed beyond its share")
	}
	n.connect(t, "shop").do("CREATE TABLE t(v)")
	release()
	n.connect(t, "feed.one").do("CREATE TABLE large AS SELECT randomblob(1e6)")
	if held := n.inFlight.Held(); held != 0 {
		t.Errorf("%d bytes weren't given back", held)
	}
}
