package replica

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

func tenant(n int) string { return fmt.Sprint("tenant-", n) }

// tenantEntry returns an entry that fills the only block of a database with its index.
func tenantEntry(t testing.TB, index, term uint64, name string) *raft.Log {
	t.Helper()
	changes := pages.NewChanges(nil, "")
	_, err := changes.WriteAt(bytes.Repeat([]byte{byte(index)}, pages.BlockSize), 0)
	must(t, err)
	commit := &pb.DatabaseCommit{Size: pages.BlockSize, Transactions: 1, Owner: "shop"}
	raw, err := encodeEntry(&pb.DatabaseEntry{Term: term, ProviderId: "sql", Name: name, Commit: commit}, changes, []uint32{0})
	must(t, err)
	return &raft.Log{Index: index, Term: term, Data: raw}
}

// fillTenants gives a node's group databases that SQLite couldn't open, which is quick.
func fillTenants(t *testing.T, n *node, count int) {
	t.Helper()
	r := n.Current().Raft
	var all []raft.ApplyFuture
	for at := range count {
		all = append(all, r.Apply(tenantEntry(t, uint64(at), r.CurrentTerm(), tenant(at)).Data, 0))
	}
	for _, f := range all {
		must(t, f.Error())
		err, _ := f.Response().(error)
		must(t, err)
	}
}

func TestMoreDatabasesThanOpenFilesAreSentCheckedAndHealed(t *testing.T) {
	t.Parallel()
	const count = measuredDatabases + 10
	c := founded(t, 1)
	first := c.leader()
	fillTenants(t, first, count)
	c.forgetLog()
	added := c.start("added", t.TempDir())
	c.follow(1, "n0")
	c.converged(tenant(count - 1))
	if found := added.verified(t); len(found) > 0 {
		t.Fatalf("found %v", found)
	}

	stale, missing := added.path(tenant(1)), added.path(tenant(2))
	added = c.restart(added, func() {
		overwrite(t, stale, []byte("stale"))
		must(t, os.Remove(missing))
	})
	waitFor(t, "the healing", func() bool {
		return bytes.Equal(readFile(t, stale), readFile(t, first.path(tenant(1)))) &&
			bytes.Equal(readFile(t, missing), readFile(t, first.path(tenant(2)))) && len(added.Damage().Open()) == 0
	})
	if all, owned := added.Current().State.count(account{"sql", "shop"}, nil); all != count || owned != count {
		t.Errorf("after a transfer and a restart, shop has %d of %d databases", owned, all)
	}

	registry := prometheus.NewRegistry()
	registry.MustRegister(collector{c.leader().Group})
	families, err := registry.Gather()
	must(t, err)
	got := map[string]string{}
	for _, f := range families {
		got[f.GetName()] = fmt.Sprint(len(f.GetMetric()), f.GetMetric()[0].GetGauge().GetValue())
	}
	if got["wasmatrix_sql_database_bytes"] != "1000 4096" || got["wasmatrix_sql_databases"] != fmt.Sprint("1 ", count) {
		t.Errorf("the numbers of series and the first values are %v", got)
	}
}

func TestSnapshotDescribesOnlyChangedDatabasesAgain(t *testing.T) {
	t.Parallel()
	d := openDisk(t, t.TempDir())
	entries := []*raft.Log{tenantEntry(t, 1, 1, "idle"), tenantEntry(t, 2, 1, "db"), tenantEntry(t, 3, 1, "db")}
	d.apply(entries[:2]...)
	d.checkpoint(entries[1])
	before := d.snapshots.current().GetDatabases()
	d.apply(entries[2])
	d.checkpoint(entries[2])
	for _, now := range d.snapshots.current().GetDatabases() {
		if same := slices.Contains(before, now); same != (now.GetName() == "idle") {
			t.Errorf("the description of %s is the same: %t", now.GetName(), same)
		}
	}
	must(t, d.Close())
	openDisk(t, d.dir).wantGood()
}

func TestSnapshotForManyChangedDatabasesKeepsTheLog(t *testing.T) {
	t.Parallel()
	d := openDisk(t, t.TempDir())
	d.touched, d.kept = mostTouched-2, 5000
	d.apply(tenantEntry(t, 1, 1, "a"), tenantEntry(t, 2, 1, "a"))
	if len(d.due) > 0 {
		t.Fatal("a database was counted twice")
	}
	if d.apply(tenantEntry(t, 3, 1, "b")); len(d.due) == 0 || <-d.due != 5003 {
		t.Error("no snapshot is due, or it would drop entries")
	}
}

func TestLeaderKeepsFewUnusedDatabasesAndTheirSlowStatements(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	n := c.leader()
	g, busy := n.connect(t, "slow"), n.connect(t, "busy")
	g.do("CREATE TABLE t(v)")
	g.db.ran("SELECT 1", time.Now().Add(-slowAfter))
	g.Close()
	busy.do("CREATE TABLE t(v); BEGIN; INSERT INTO t VALUES (1)")
	fillTenants(t, n, mostUnused+10)
	for at := range mostUnused + 10 {
		_, err := n.dump(t, tenant(at))
		must(t, err)
	}
	n.mu.Lock()
	kept, dropped := len(n.databases), n.databases[key{"sql", "slow"}] == nil
	n.mu.Unlock()
	if kept != mostUnused+1 || !dropped {
		t.Errorf("it keeps %d databases, and has dropped the oldest: %t", kept, dropped)
	}
	busy.want("COMMIT; SELECT count(*) FROM t", "1")
	found, err := n.Select(t.Context(), func(i *Info) bool { return i.Name == "slow" })
	if err != nil || len(found) != 1 || !strings.Contains(fmt.Sprint(found[0].Slow), "SELECT 1") {
		t.Errorf("the database is described as %v, %v", found, err)
	}
	c.do("slow", "INSERT INTO t VALUES (1)")
}

// as returns a connection of an app that may create two databases.
func (n *node) as(t *testing.T, app, name string) *guest {
	t.Helper()
	g := n.connect(t, name)
	g.limits.Owner, g.limits.MaxDatabases = app, 2
	return g
}

//test:later
func TestQuotaOfOneAppLeavesOthersAlone(t *testing.T) {
	t.Parallel()
	const create, refusal = "CREATE TABLE t(v)", "shop has reached its quota of databases, which is 2"
	c := founded(t, 3)
	n := c.leader()
	n.as(t, "shop", "a").do(create)
	n.as(t, "shop", "b").do(create)
	n.as(t, "shop", "c").fails(create, capability.Exhausted, refusal)
	n.as(t, "blog", "c").do(create)
	n.as(t, "shop", "c").do("INSERT INTO t VALUES (1)")
	for _, name := range []string{"x", "y", "z"} {
		n.as(t, capability.Operator, name).do(create)
	}

	n.stop()
	n = c.leader()
	n.as(t, "shop", "d").fails(create, capability.Exhausted, "--set max_databases=NUMBER")
	file, err := n.dump(t, "b")
	must(t, err)
	must(t, n.Load(t.Context(), "sql", "b", bytes.NewReader(file), 1<<30)) // which keeps the owner
	n.as(t, "shop", "d").fails(create, capability.Exhausted, refusal)
	must(t, second(n.Delete(t.Context(), "sql", "b", nil)))
	n.as(t, "shop", "d").do(create)
	must(t, second(n.LoadFor(t.Context(), Replacement{Owner: "shop"}, "sql", "b", bytes.NewReader(file), 1<<30)))
	all, err := n.List(t.Context())
	must(t, err)
	var owners []string
	for _, d := range all {
		owners = append(owners, d.Name+":"+d.Owner)
	}
	if got := strings.Join(owners, " "); got != "a:shop b:shop c:blog d:shop x: y: z:" {
		t.Errorf("the owners are %s", got)
	}
}

func TestDatabasesCountWhileTheyAreBeingCreated(t *testing.T) {
	t.Parallel()
	// SQLite writes before the commit what doesn't fit into its cache.
	const begin = "BEGIN IMMEDIATE; CREATE TABLE t AS SELECT randomblob(4000) FROM generate_series(1, 1500)"
	n := founded(t, 1).leader()
	a, b := n.as(t, "shop", "a"), n.as(t, "shop", "b")
	a.do(begin)
	b.do(begin)
	n.as(t, "shop", "c").fails("CREATE TABLE t(v)", capability.Exhausted, "quota of databases")
	a.do("ROLLBACK")
	n.as(t, "shop", "c").do("CREATE TABLE t(v)")
	b.do("ROLLBACK")
}

func TestClusterHasALimitOfDatabases(t *testing.T) {
	t.Parallel()
	const refusal = "the cluster has 2 databases, which is the limit"
	n := founded(t, 1).leader()
	n.mostDatabases = 2
	n.as(t, "shop", "a").do("CREATE TABLE t(v)")
	n.as(t, "blog", "b").do("CREATE TABLE t(v)")
	n.as(t, "blog", "c").fails("CREATE TABLE t(v)", capability.Exhausted, refusal)
	file, err := n.dump(t, "a")
	must(t, err)
	if err := n.Load(t.Context(), "sql", "c", bytes.NewReader(file), 1<<30); err == nil || !strings.Contains(err.Error(), refusal) {
		t.Errorf("a load returned %v", err)
	}
	must(t, second(n.Delete(t.Context(), "sql", "a", nil)))
	must(t, n.Load(t.Context(), "sql", "c", bytes.NewReader(file), 1<<30))
}
