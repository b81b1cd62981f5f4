package replica

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// The simulation in e2e/sim/data has the rules that need elections and lost messages.

// inBurst returns a process whose last commit was early, and a function that commits again. That
// function reports whether its commit was early.
func inBurst(t *testing.T, n *node) (g *guest, commit func() bool) {
	t.Helper()
	n.connect(t, "web.volume").do("PRAGMA user_version = 2")
	e := NewEarlyCommits(func(err error) { t.Error(err) }, func(int) {})
	t.Cleanup(func() { _ = e.Close(context.Background()) }) // it reports a loss to the test
	g = n.connect(t, "db")
	g.do("CREATE TABLE t (v)")
	g.limits.Fence, g.limits.Early = Fence{"web.volume", 2}, e
	commit = func() bool {
		e.mu.Lock()
		before := e.count
		e.active = time.Now().Add(time.Hour) // however slow the machine is
		e.mu.Unlock()
		g.do("INSERT INTO t VALUES (1)")
		e.settling.Wait()
		return e.count > before
	}
	if commit() || !commit() {
		t.Fatal("the second commit of a burst must be the first early one")
	}
	return g, commit
}

func TestCommitsThatAreSentAgainOverwriteNoOtherWriter(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	g, _ := inBurst(t, n)
	e, again := g.limits.Early, n.connect(t, "db")
	again.limits.Fence = g.limits.Fence
	unstored := &burstCommit{db: e.last.db, after: e.last.id, own: batch{changes: e.last.own.changes}}
	rand.Read(unstored.id[:])
	unstored.redo = func(ctx context.Context, s capability.Statement) error {
		call := Call{Began: time.Now()}
		rand.Read(call.ID[:])
		_, _, err := again.Run(ctx, call, s, again.limits)
		return err
	}
	rival := n.connect(t, "db")
	rival.do("UPDATE t SET v = 'rival'")
	if err := e.resend([]*burstCommit{unstored}); !errors.Is(err, errOverwritten) {
		t.Errorf("got %v, want %v", err, errOverwritten)
	}
	rival.want("SELECT DISTINCT v FROM t", "rival")
	again.fails(capability.RedoCommits.Text(), capability.InvalidRequest, "malformed")
	again.fails(capability.RedoCommits.Text(), capability.InvalidRequest, "malformed", []byte("ids"), []byte{})
}

func TestIncompleteCommitsThatAreSentAgainAreRefused(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	g, _ := inBurst(t, n)
	last, next, again := g.limits.Early.last.id, newCall().ID, n.connect(t, "db")
	again.limits.Fence = g.limits.Fence
	both, whole := slices.Concat(last[:], next[:]), &pb.DatabaseCommit{Size: 2 * pages.BlockSize}
	for _, bad := range []struct {
		ids    []byte
		commit *pb.DatabaseCommit
	}{{last[:], whole}, {both[:len(both)-1], whole}, {both, nil}} {
		e := &pb.DatabaseEntry{ProviderId: g.db.provider, Name: "db", Commit: bad.commit}
		entry, err := encodeEntry(e, pages.NewChanges(nil, ""), []uint32{1})
		if err != nil {
			t.Fatal(err)
		}
		again.fails(capability.RedoCommits.Text(), capability.InvalidRequest, "malformed", bad.ids, entry)
	}
	again.want("SELECT count(*) FROM t", "2")
}

func TestProcessThatEndsLearnsOfLostCommits(t *testing.T) {
	e := NewEarlyCommits(func(error) {}, func(int) {})
	e.queue = []*burstCommit{{number: 1, own: batch{done: make(chan struct{})}}}
	e.unstored.Store(1)
	e.lose(errOverwritten)
	if e.Close(t.Context()) == nil {
		t.Error("its commits pass for stored")
	}
}
