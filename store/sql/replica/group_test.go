package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/freeport"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

//test:later
func TestTransactionsCountOnceWhileLeadersChange(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	c.do("db", "CREATE TABLE counter(n, noise); INSERT INTO counter VALUES (0, 0)")
	var (
		work  sync.WaitGroup
		acked atomic.Int64
		seen  sync.Map
	)
	ctx, stop := context.WithCancel(t.Context())
	defer work.Wait()
	defer stop()
	for worker := range 8 {
		work.Go(func() {
			for ctx.Err() == nil {
				noise := 10
				if worker == 0 {
					noise = 400_000 // several entries
				}
				before := acked.Load()
				got, err := c.anywhere("db", "UPDATE counter SET n = n + 1, noise = randomblob(?) RETURNING n", noise)
				n, _ := strconv.ParseInt(got, 10, 64)
				if _, twice := seen.LoadOrStore(n, true); err != nil || twice || n <= before {
					t.Errorf("after %d updates, one returned %q, %v", before, got, err)
					return
				}
				before = acked.Add(1)
				got, err = c.anywhere("db", "SELECT n FROM counter")
				if read, _ := strconv.ParseInt(got, 10, 64); err != nil || read < max(before, n) {
					t.Errorf("after %d updates, a read returned %q, %v", before, got, err)
					return
				}
			}
		})
	}
	progress := func() {
		before := acked.Load()
		waitFor(t, "updates", func() bool { return acked.Load() > before+30 || t.Failed() })
	}
	progress()
	if err := c.leader().Current().Raft.LeadershipTransfer().Error(); err != nil {
		t.Logf("transfer: %v", err)
	}
	progress()
	cut := c.leader()
	cut.stream.Load().Cut()
	progress()
	cut.stream.Load().Restore()
	progress()
	dead := c.leader()
	dead.stop()
	progress()
	c.start(dead.id, dead.dir)
	stop()
	work.Wait()
	if got := c.do("db", "SELECT n FROM counter"); got != fmt.Sprint(acked.Load()) {
		t.Errorf("the counter is %s after %d updates", got, acked.Load())
	}
	c.converged("db")
}

// A leader that stopped just after it had begun to replicate answered "file already closed".
func TestBatchOfALeaderThatStopsMayBeRepeated(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	c.do("db", "CREATE TABLE t(a)")
	leader := c.leader()
	d, err := leader.open(key{"sql", "db"})
	if err != nil {
		t.Fatal(err)
	}
	b := &batch{changes: pages.NewChanges(d.tip(), t.TempDir()), commit: &pb.DatabaseCommit{}}
	if _, err := b.changes.WriteAt([]byte{1}, pages.BlockSize); err != nil {
		t.Fatal(err)
	}
	leader.stop()
	if err := d.propose(b); !isAgain(err) || capability.FromError(err).Status != capability.Unavailable {
		t.Errorf("got %v, want an error that allows another attempt", err)
	}
}

func TestDeposedLeaderAnswersNoReadAfterTheNewOneWrote(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	c.do("db", "CREATE TABLE t(v)")
	old := c.leader()
	g := old.connect(t, "db")
	g.want("SELECT count(*) FROM t", "0")
	object, err := old.OpenObject(t.Context(), "a.o", func() (Limits, error) { return g.limits, nil })
	must(t, err)
	loan := old.holderEnd(t).borrow("db")
	old.stream.Load().Cut()
	<-time.After(lease) // Raft would let it lead for longer
	var reads sync.WaitGroup
	for name, read := range map[string]func() error{
		"a query":               func() error { return second(g.try(t.Context(), "SELECT count(*) FROM t")) },
		"a dump":                func() error { return second(old.dump(t, "db")) },
		"a list":                func() error { return second(old.List(t.Context())) },
		"the renewal of a loan": func() error { return loan.renew(t.Context(), &pb.LoanMessage{}) },
		"a closed object": func() error {
			gate := object.Gate(false)
			object.Close(nil)
			return gate(t.Context())
		},
	} {
		reads.Go(func() {
			if err := read(); !errors.Is(err, ErrAgain) {
				t.Errorf("after the lease, %s returned %v", name, err)
			}
		})
	}
	reads.Wait()
}

func TestRepeatedCallIsAnsweredByTheNextLeader(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	c.do("db", "CREATE TABLE t(v)")
	run := func(g *guest, call Call, text string) (string, *capability.Error) {
		r, _, err := g.Run(t.Context(), call, statement(text), g.limits)
		return textOf(r), capability.FromError(err)
	}
	single, commit, script, never := newCall(), newCall(), newCall(), newCall()
	g := c.leader().connect(t, "db")
	first, err := run(g, single, "INSERT INTO t VALUES (random()) RETURNING v")
	g.do("BEGIN; INSERT INTO t VALUES (1)")
	_, commitErr := run(g, commit, "COMMIT")
	if _, scriptErr := run(g, script, "INSERT INTO t VALUES (2); nonsense"); err != nil || commitErr != nil || scriptErr == nil {
		t.Fatal(err, commitErr, scriptErr)
	}
	c.leader().stop()

	g = c.leader().connect(t, "db")
	single.Attempt, commit.Attempt, script.Attempt, never.Attempt = 1, 1, 1, 1
	commit.OnlyAsk, never.OnlyAsk = true, true
	if again, err := run(g, single, "INSERT INTO t VALUES (random()) RETURNING v"); err != nil || again != first {
		t.Errorf("the insert returned %s, and its repetition %s, %v", first, again, err)
	}
	if _, err := run(g, commit, "COMMIT"); err != nil {
		t.Errorf("the repeated commit: %v", err)
	}
	if _, err := run(g, script, "INSERT INTO t VALUES (2); nonsense"); err == nil || err.Status != capability.Timeout {
		t.Errorf("the repeated script: %v", err)
	}
	if _, err := run(g, never, "COMMIT"); err == nil || err.Status != capability.Conflict {
		t.Errorf("a commit that never arrived: %v", err)
	}
	never.Attempt, never.OnlyAsk = 0, false
	if _, err := run(g, never, "INSERT INTO t VALUES (3)"); err == nil {
		t.Error("a first attempt that arrived after the second was run")
	}
	g.want("SELECT count(*) FROM t", "3")
}

func TestCallThatMayBeForgottenIsNotRunAgain(t *testing.T) {
	t.Parallel()
	g := founded(t, 1).leader().connect(t, "db")
	g.do("CREATE TABLE t(v); CREATE TABLE noise(v); INSERT INTO noise VALUES (0)")
	call, insert := newCall(), statement("INSERT INTO t VALUES (1)")
	if _, _, err := g.Run(t.Context(), call, insert, g.limits); err != nil {
		t.Fatal(err)
	}
	for range 1 + rememberedBytes/60000 {
		g.do("UPDATE noise SET v = v + 1 RETURNING zeroblob(60000)")
	}
	call.Attempt++
	_, _, err := g.Run(t.Context(), call, insert, g.limits)
	if err == nil || !strings.HasPrefix(err.Error(), capability.UnknownOutcome) {
		t.Errorf("the repetition returned %v", err)
	}
	g.want("SELECT count(*) FROM t", "1")
}

// The next leader may still commit the earlier attempt.
func TestEndedDatabaseDoesNotDenyAnEarlierAttempt(t *testing.T) {
	t.Parallel()
	g := founded(t, 1).leader().connect(t, "db")
	g.do("CREATE TABLE t(v)")
	call := newCall()
	call.Attempt, call.OnlyAsk = 1, true
	for _, want := range []capability.Status{capability.Conflict, capability.Timeout} {
		if _, _, err := g.repeat(t.Context(), call); err == nil || capability.FromError(err).Status != want {
			t.Errorf("got %v, want %s", err, want)
		}
		g.db.end()
	}
}

func TestNewVoterGetsTheFilesWhileTheyChange(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	c.do("db", "CREATE TABLE t(v); INSERT INTO t SELECT randomblob(4000) FROM generate_series(1, 3000)")
	first := c.leader()
	waitFor(t, "the log to be compacted", func() bool {
		c.do("db", "UPDATE t SET v = randomblob(4000)")
		oldest, err := first.Current().State.snapshots.log.FirstIndex()
		return err == nil && oldest > 1
	})
	ctx, stop := context.WithCancel(t.Context())
	var work sync.WaitGroup
	defer work.Wait()
	defer stop()
	c.start("n1", t.TempDir())
	c.follow(1, "n0")
	work.Go(func() {
		for ctx.Err() == nil {
			if _, err := c.anywhere("db", "UPDATE t SET v = randomblob(3000) WHERE rowid = 1 + abs(random()) % 3000 + 0"); err != nil {
				t.Error(err)
				return
			}
		}
	})
	late := c.start("n2", t.TempDir())
	c.follow(1, "n0")
	stop()
	work.Wait()
	c.converged("db")

	// It also has the data after a restart, and as the only survivor.
	want := c.do("db", "SELECT hex(max(v)) FROM t")
	for _, n := range c.all() {
		n.stop()
	}
	c.start(late.id, late.dir)
	c.follow(2, late.id)
	c.do("db", "INSERT INTO t VALUES (x'00')")
	if got := c.do("db", "SELECT hex(max(v)) FROM t"); got != want || c.do("db", "PRAGMA integrity_check") != "ok" {
		t.Errorf("the survivor has other data: %.20s, want %.20s", got, want)
	}
}

// If it kept leading, its next transaction would build on a state that the others don't have.
func TestLeaderThatCannotWriteItsFileOpensItAgain(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	c.do("db", "CREATE TABLE t(v)")
	state := c.leader().Current().State
	state.mu.Lock()
	err := state.stored[key{"sql", "db"}].file.Close()
	state.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	state.fail(os.ErrClosed)
	c.do("db", "INSERT INTO t VALUES (1)")
	if got := c.do("db", "SELECT count(*) FROM t"); got != "1" {
		t.Errorf("there are %s rows", got)
	}
	c.converged("db")
}

// sqliteFile returns a file that SQLite has written with its own file layer.
func sqliteFile(t testing.TB, statements string) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file.db")
	db, err := sqlite3.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(db.Exec(statements), db.Close()); err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func TestFilesAreLoadedAndDumped(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	n := c.leader()
	g, pinned := n.connect(t, "db"), n.connect(t, "db")
	for _, pragma := range []string{"page_size = 512", "page_size = 65536", "journal_mode = WAL", "auto_vacuum = FULL"} {
		file := sqliteFile(t, "PRAGMA "+pragma+"; CREATE TABLE t(v); INSERT INTO t VALUES ('"+pragma+"'), (randomblob(500000))")
		pinned.do("CREATE TEMP TABLE mine(v)")
		if err := n.Load(t.Context(), "sql", "db", bytes.NewReader(file), 1<<30); err != nil {
			t.Fatalf("%s: %v", pragma, err)
		}
		pinned.fails("SELECT * FROM sqlite_schema", capability.Conflict, "replaced")
		r, size, err := n.Dump(t.Context(), "sql", "db")
		if err != nil {
			t.Fatal(err)
		}
		g.want("DELETE FROM t WHERE rowid = 2; INSERT INTO t VALUES (3); SELECT v FROM t", pragma+" 3")
		g.want("PRAGMA integrity_check", "ok")
		dumped, err := io.ReadAll(r)
		if err := errors.Join(err, r.Close()); err != nil || size != int64(len(file)) || !bytes.Equal(dumped[20:], file[20:]) {
			t.Errorf("%s: the dump of %d bytes differs from the file of %d: %v", pragma, size, len(file), err)
		}
		c.converged("db")
	}

	file := sqliteFile(t, "CREATE TABLE other(v); INSERT INTO other SELECT randomblob(100) FROM generate_series(1, 1000)")
	for message, from := range map[string]io.Reader{
		"not an SQLite database": strings.NewReader("CREATE TABLE t(v); INSERT INTO t VALUES (1);"),
		"standard input":         strings.NewReader(""),
		"damaged":                bytes.NewReader(file[:len(file)/2]),
		"quota":                  bytes.NewReader(bytes.Repeat(file, 20)),
	} {
		if err := n.Load(t.Context(), "sql", "db", from, 1<<20); err == nil || !strings.Contains(err.Error(), message) {
			t.Errorf("got %v, want %q", err, message)
		}
	}
	g.want("SELECT count(*) FROM t", "2")

	if _, err := n.Delete(t.Context(), "sql", "db", nil); err != nil {
		t.Fatal(err)
	}
	if all, err := n.List(t.Context()); err != nil || len(all) > 0 {
		t.Errorf("after the deletion, there are %v, %v", all, err)
	}
	g.want("CREATE TABLE t(w); SELECT count(*) FROM t", "0")
	c.converged("db")
}

// Raft refused the new node forever, since the old one had its address. That one is only removed
// after its successor has joined. make chaos found it with the seed 1941166244.
func TestReinstalledHostReplacesTheVoterAtItsAddress(t *testing.T) {
	t.Parallel()
	c := founded(t, 2)
	addr := freeport.Addr(t)
	old := c.startAt(addr, "old", t.TempDir())
	c.follow(1, "n0")
	c.do("db", "CREATE TABLE t AS SELECT 1 AS v")
	old.stop()
	c.addrs.Store("old", freeport.Addr(t)) // with TLS, no other node could answer for it
	fresh := c.startAt(addr, "new", t.TempDir())
	fresh.Follow(&pb.ReplicaGroup{Generation: 1, FounderId: "n0", Voters: []*pb.ProviderPlace{{NodeId: "new"}}})
	waitFor(t, "it to answer", func() bool { return fresh.Current() != nil })
	c.follow(1, "n0")
	c.converged("db")
}

func TestStandbyIsRemovedOnlyAfterALongSilence(t *testing.T) {
	t.Parallel()
	const limit = 6 * time.Second
	c := &cluster{t: t, timing: limit.Minutes()}
	voter, standby := c.start("n0", t.TempDir()), c.start("n1", t.TempDir())
	c.follow(1, "n0")
	for _, n := range c.all() {
		n.Follow(&pb.ReplicaGroup{Generation: 1, FounderId: "n0", Voters: []*pb.ProviderPlace{{NodeId: "n0"}}})
	}
	members := func() []raft.Server { return voter.Current().Raft.GetConfiguration().Configuration().Servers }
	waitFor(t, "it to lose its vote", func() bool {
		return slices.ContainsFunc(members(), func(s raft.Server) bool { return s.Suffrage == raft.Nonvoter })
	})
	c.do("db", "CREATE TABLE t AS SELECT 1 AS v")
	c.converged("db")
	stopped := time.Now()
	standby.stop()
	waitFor(t, "it to be removed", func() bool { return len(members()) == 1 })
	if silent := time.Since(stopped); silent < limit/2 {
		t.Errorf("it was removed after %s", silent)
	}
}
