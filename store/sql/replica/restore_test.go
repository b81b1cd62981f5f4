package replica

import (
	"bytes"
	"errors"
	"math"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// The transaction was committed without its delta. That ended the history on all replicas, although
// the damage was healed later.
func TestDamageDuringATransactionDoesNotEndTheHistory(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	n := c.leader()
	c.do("db", "CREATE TABLE t(v); INSERT INTO t VALUES ('original')")
	before, good := c.version("the insert"), readFile(t, n.path("db"))
	g := n.connect(t, "db")
	g.do("BEGIN; UPDATE t SET v = 'changed'")
	overwrite(t, n.path("db"), bytes.ReplaceAll(good, []byte("original"), []byte("ORIGINAL")))
	if _, err := g.try(t.Context(), "COMMIT"); err == nil {
		t.Fatal("the transaction was committed")
	}
	overwrite(t, n.path("db"), good)
	must(t, second(n.Verify(t.Context(), damage.Now)))
	c.do("db", "UPDATE t SET v = 'changed'")
	c.wantVersions([]version{before})
}

// It took up to an hour. So disks that were full one after the other could destroy all copies.
func TestHistoryComesBackWhenTheDiskHasRoomAgain(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	c.do("db", "CREATE TABLE t(v)")
	c.converged("db")
	n := c.followers()[0]
	h := n.Current().State.history.Load()
	n.spare.Store(1)
	if n.compact(t); h.Covers(0) {
		t.Fatal("it keeps the history without room")
	}
	n.spare.Store(0)
	waitFor(t, "the history", func() bool { return h.Covers(0) })
}

// After a lost answer, the command replaced the database again, and named a time to undo only the
// second attempt. With --as, it said that somebody else had created the copy.
func TestRepeatedReplacementChangesNothing(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	c.do("db", "CREATE TABLE t(v); INSERT INTO t VALUES (1)")
	early := c.version("the first insert")
	c.do("db", "INSERT INTO t VALUES (2)")
	late := c.version("the second insert")
	all := func() (results [3]Replaced) {
		var errs [3]error
		n, r := c.leader(), Restore{Provider: "sql", Name: "db", At: early.at, Quota: math.MaxInt64}
		r.Target, r.Replacement = "db", Replacement{ID: [16]byte{1}}
		results[0], errs[0] = n.Restore(t.Context(), r)
		r.Target, r.Replacement = "copy", Replacement{ID: [16]byte{2}, Keep: true}
		results[1], errs[1] = n.Restore(t.Context(), r)
		results[2], errs[2] = n.LoadFor(t.Context(), Replacement{ID: [16]byte{3}}, "sql", "db", bytes.NewReader(late.content), r.Quota)
		must(t, errors.Join(errs[:]...))
		return results
	}
	first := all()
	c.do("db", "INSERT INTO t VALUES (3)")
	c.leader().stop()
	if repeated := all(); repeated != first {
		t.Errorf("the results are %v, and then %v", first, repeated)
	}
	if got := c.do("db", "SELECT v FROM t"); got != "1 2 3" {
		t.Errorf("the database has %q", got)
	}
	c.wantVersions([]version{{first[0].Undo, "the second insert", late.content}, {first[2].Undo, "the restore", early.content}})
}

// The restore replaced a database whose first transaction was open when the content became ready.
func TestCopyKeepsADatabaseThatIsCreatedMeanwhile(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	c.do("db", "CREATE TABLE t(v)")
	n, result := c.leader(), make(chan Replaced)
	g := n.connect(t, "copy")
	g.do("BEGIN; CREATE TABLE own(v); INSERT INTO own VALUES (1)")
	target, err := n.use(t.Context(), key{"sql", "copy"})
	must(t, err)
	defer n.release(target)
	ready := make(chan struct{})
	go func() {
		done, err := target.replace(t.Context(), &Replacement{Keep: true}, func() (*pages.Changes, error) {
			defer close(ready)
			return target.read(t.Context(), bytes.NewReader(c.version("the table").content), math.MaxInt64)
		})
		if err != nil {
			t.Error(err)
		}
		result <- done
	}()
	<-ready
	if g.do("COMMIT"); !(<-result).Kept {
		t.Error("the database is not kept")
	}
	g.want("SELECT v FROM own", "1")
}

// A restore wrote all blocks, while the app's writers waited. If the database had more than half of
// the history's room, that also ended its history.
func TestRestoreWritesOnlyWhatDiffers(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	n := c.leader()
	for _, size := range []string{"4096", "512"} {
		n.spare.Store(0)
		file := sqliteFile(t, "PRAGMA page_size = "+size+`; CREATE TABLE t(v);
			INSERT INTO t VALUES (randomblob(2000000)), (randomblob(1500))`)
		must(t, n.Load(t.Context(), "sql", "db", bytes.NewReader(file), math.MaxInt64))
		early := c.version("the load")
		c.do("db", "INSERT INTO t VALUES (randomblob(9000))")
		late := c.version("the insert")
		n.spare.Store(3 << 20)
		at := early.at
		for _, want := range []version{early, late} {
			done, err := n.Restore(t.Context(), Restore{Provider: "sql", Name: "db", Target: "db", At: at, Quota: math.MaxInt64})
			if at = done.Undo; err != nil || at.IsZero() || !bytes.Equal(c.version("the restore").content, want.content) {
				t.Fatalf("with pages of %s bytes, the restore to the time after %s returned %v, %v", size, want.after, done, err)
			}
			c.converged("db")
		}
	}
}

func TestRestoreLeavesDisputedBlocksThatItDoesNotWrite(t *testing.T) {
	t.Parallel()
	d := openDisk(t, t.TempDir())
	s, index := d.database(key{"sql", "db"}), uint64(0)
	replace := func(numbers ...uint32) {
		content := pages.NewChanges(nil, "")
		raw, err := encodeEntry(&pb.DatabaseEntry{
			Term: 1, ProviderId: "sql", Name: "db", Commit: &pb.DatabaseCommit{Size: 2 * pages.BlockSize, Replaces: true},
		}, content, numbers)
		must(t, err)
		index++
		d.apply(&raft.Log{Index: index, Term: 1, Data: raw})
	}
	replace(0, 1)
	s.file.Distrust("the voters disagree", []uint32{1})
	if replace(0); s.file.Damage() == nil {
		t.Error("the damage is forgotten")
	}
	if replace(0, 1); s.file.Damage() != nil {
		t.Error("the damage has outlasted a load")
	}
}

// Each copy took its size from the history. A user who tried a few times lost the one that they
// were looking for.
func TestCopiesDoNotDisplaceTheHistory(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	n := c.leader()
	n.spare.Store(4 << 20)
	c.do("db", "CREATE TABLE t(v)")
	empty := c.version("the table")
	c.do("db", "INSERT INTO t VALUES (randomblob(1000000))")
	full := c.version("the insert")
	restore := func(target string) {
		must(t, second(n.Restore(t.Context(), Restore{Provider: "sql", Name: "db", Target: target, At: full.at, Quota: math.MaxInt64})))
		n.compact(t)
	}
	for _, target := range []string{"a", "b", "c", "d", "e"} {
		restore(target)
	}
	must(t, second(n.Delete(t.Context(), "sql", "db", nil)))
	restore("db")
	c.wantVersions([]version{empty, full})
}

func TestRestoreWaitsForAnOpenTransactionAndReplacesIt(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	n := c.leader()
	c.do("db", "CREATE TABLE t(v); INSERT INTO t VALUES (1)")
	early := c.version("the first insert")
	c.do("db", "INSERT INTO t VALUES (2)")
	reader, writer := n.connect(t, "db"), n.connect(t, "db")
	reader.want("BEGIN; SELECT v FROM t", "1 2")
	writer.do("BEGIN; INSERT INTO t VALUES (3)")
	d, err := n.use(t.Context(), key{"sql", "db"})
	must(t, err)
	defer n.release(d)
	ready, result := make(chan struct{}), make(chan Replaced)
	go func() {
		done, err := d.replace(t.Context(), &Replacement{}, func() (*pages.Changes, error) {
			defer close(ready)
			return d.read(t.Context(), bytes.NewReader(early.content), math.MaxInt64)
		})
		if err != nil {
			t.Error(err)
		}
		result <- done
	}()
	<-ready
	writer.do("INSERT INTO t VALUES (4); COMMIT")
	undo := (<-result).Undo

	writer.want("SELECT v FROM t", "1")
	reader.want("SELECT v FROM t", "1 2")
	reader.want("COMMIT; SELECT v FROM t", "1")
	must(t, second(n.Restore(t.Context(), Restore{Provider: "sql", Name: "db", Target: "db", At: undo, Quota: math.MaxInt64})))
	writer.want("SELECT v FROM t", "1 2 3 4")
}
