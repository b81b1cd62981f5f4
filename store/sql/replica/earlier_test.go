package replica

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// Each database had a pass of its own, while the app was stopped.
func TestAppIsRestoredWithOnePassOverTheHistory(t *testing.T) {
	t.Parallel()
	const count = 12
	c := founded(t, 1)
	n, name := c.leader(), func(app string, i int) string { return fmt.Sprint(app, ".", i) }
	for i := range count {
		c.do(name("shop", i), fmt.Sprintf("CREATE TABLE t AS SELECT %d AS v, zeroblob(9000)", i))
	}
	at, unprepared, h := n.Now(), n.Now().Add(1), n.History()
	seal := func() int64 { h.Seal(n.Current().State.recorded()); used, _ := h.Usage(); return used }
	older := seal()
	for i := 2; i < count; i++ {
		c.do(name("shop", i), "UPDATE t SET v = 'changed'")
	}
	c.do("shop.2", "INSERT INTO t VALUES (randomblob(400000), 0)")
	c.do("shop.3", "DELETE FROM t; VACUUM")
	must(t, second(n.Delete(t.Context(), "sql", "shop.4", nil)))
	pass := seal() - older
	wantPasses := func(what string, want int64, do func()) {
		before := h.BytesRead()
		if do(); h.BytesRead()-before != want*pass {
			t.Errorf("%s reads the history %.1f times, want %d", what, float64(h.BytesRead()-before)/float64(pass), want)
		}
	}
	restore := func(target string) {
		var all errgroup.Group
		for i := range count {
			r := Restore{Provider: "sql", Name: name("shop", i), Target: name(target, i), At: at, Quota: math.MaxInt64, App: "shop"}
			all.Go(func() error { return second(n.Restore(t.Context(), r)) })
		}
		must(t, all.Wait())
		for i := range count {
			if got := c.do(name(target, i), "SELECT v FROM t"); got != fmt.Sprint(i) {
				t.Errorf("%s has %.20q", name(target, i), got)
			}
		}
	}
	wantPasses("the preview", 1, func() {
		found, err := n.Compare(t.Context(), &pb.CompareDatabasesRequest{App: "shop", At: timestamppb.New(at)})
		must(t, err)
		defer found.Close()
		for _, d := range found.Databases {
			must(t, found.Read(t.Context(), d, func(_, _ pages.Reader) {}))
		}
	})
	c.do("shop.1", "UPDATE t SET v = 'after the preview'")
	must(t, second(n.Delete(t.Context(), "sql", "shop.5", nil)))
	wantPasses("the restore", 0, func() { restore("shop") })
	wantPasses("its repetition", 0, func() { restore("shop") })
	at = unprepared
	wantPasses("a clone without a preview", 1, func() { restore("copy") })
}

func TestFencedRestoreAndDeletionChangeNothing(t *testing.T) {
	t.Parallel()
	c, deposed := founded(t, 1), errors.New("deposed")
	c.do("db", "CREATE TABLE t(v)")
	n := c.leader()
	r := Restore{Provider: "sql", Name: "db", Target: "db", At: n.Now(), Quota: math.MaxInt64}
	r.Check = func() error { return deposed }
	c.do("db", "INSERT INTO t VALUES (1)")
	for _, err := range []error{second(n.Restore(t.Context(), r)), second(n.Delete(t.Context(), "sql", "db", r.Check))} {
		if !errors.Is(err, deposed) {
			t.Errorf("got %v", err)
		}
	}
	if got := c.do("db", "UPDATE t SET v = v + 1 RETURNING v"); got != "2" {
		t.Errorf("the database has %q", got)
	}
}

func TestThinnedAppIsNotComparedWithoutItsDeletedDatabase(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	c.do("db", "CREATE TABLE t(v)")
	c.do("shop.old", "CREATE TABLE t(v)")
	n, before := c.leader(), c.version("the creation")
	must(t, second(n.Delete(t.Context(), "sql", "shop.old", nil)))
	c.do("db", "INSERT INTO t VALUES (1)")
	c.do("shop", "CREATE TABLE t AS SELECT randomblob(4000) FROM generate_series(1, 1500)")
	c.converged("shop")
	n.spare.Store(4 << 20)
	waitFor(t, "the thinning", func() bool { return n.History().Tidy(time.Now()) })
	c.wantVersions([]version{before})
	req := &pb.CompareDatabasesRequest{App: "shop", At: timestamppb.New(before.at)}
	if _, err := n.Compare(t.Context(), req); !strings.Contains(fmt.Sprint(err), "reaches back only") {
		t.Fatalf("got %v", err)
	}
	n.spare.Store(0)
	got, err := n.Compare(t.Context(), req)
	must(t, err)
	defer got.Close()
	if len(got.Databases) != 2 {
		t.Errorf("with the history of the other voters, it has %v", got.Databases)
	}
}
