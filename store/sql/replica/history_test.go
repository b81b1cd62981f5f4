package replica

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// version is the database "db" at a time.
type version struct {
	at      time.Time
	after   string
	content []byte
}

func (c *cluster) version(after string) version {
	c.t.Helper()
	content, err := contentOf(c.leader().Current().State, "db")
	if err != nil {
		c.t.Fatal(err)
	}
	return version{time.Now(), after, content}
}

// eventfulLife changes "db" in all ways that blocks can change, and calls between after each.
func (c *cluster) eventfulLife(between func()) (all []version) {
	c.t.Helper()
	smallPages := sqliteFile(c.t, `PRAGMA page_size = 512; CREATE TABLE t(v);
		INSERT INTO t VALUES (randomblob(7000)), (randomblob(300))`)
	for _, step := range []string{
		"CREATE TABLE t(v)", "INSERT INTO t VALUES (randomblob(9000))", "INSERT INTO t VALUES (randomblob(700000))",
		"UPDATE t SET v = randomblob(length(v))", "delete", "CREATE TABLE t(v)", "INSERT INTO t VALUES (randomblob(600000)), (1)",
		"DELETE FROM t WHERE rowid = 1", "VACUUM", "load", "INSERT INTO t VALUES (randomblob(1500))", "DELETE FROM t WHERE rowid = 1",
		"VACUUM", "INSERT INTO t VALUES (randomblob(300000))", "load",
	} {
		var err error
		switch step {
		case "delete":
			_, err = c.leader().Delete(c.t.Context(), "sql", "db", nil)
		case "load":
			err = c.leader().Load(c.t.Context(), "sql", "db", bytes.NewReader(smallPages), math.MaxInt64)
		default:
			_, err = c.anywhere("db", step)
		}
		if err != nil {
			c.t.Fatalf("%s: %v", step, err)
		}
		all = append(all, c.version(step))
		c.do("other", "CREATE TABLE IF NOT EXISTS t(v); INSERT INTO t VALUES (1)")
		between()
	}
	return all
}

func (n *node) asItWas(t testing.TB, at time.Time) (content []byte, _ error) {
	t.Helper()
	d, err := n.use(t.Context(), key{"sql", "db"})
	if err != nil {
		return nil, err
	}
	defer n.release(d)
	err = d.asItWas(t.Context(), at, nil, func(i *history.Image) (err error) {
		content, err = io.ReadAll(i.File())
		return err
	})
	return content, err
}

func (c *cluster) wantVersions(all []version) {
	c.t.Helper()
	for _, v := range all {
		got, err := c.leader().asItWas(c.t, v.at)
		if len(v.content) == 0 && err != nil && strings.Contains(err.Error(), "it was deleted at") {
			continue
		}
		if err != nil || !bytes.Equal(got, v.content) {
			c.t.Errorf("after %q, it had %d bytes, and is restored with %d: %v", v.after, len(v.content), len(got), err)
		}
	}
}

// compact takes a snapshot, and drops the whole log.
func (n *node) compact(t testing.TB) {
	t.Helper()
	r := n.Current().Raft
	cfg := r.ReloadableConfig()
	cfg.TrailingLogs = 0
	if err := errors.Join(r.ReloadConfig(cfg), r.Snapshot().Error()); err != nil {
		t.Fatal(err)
	}
}

func (n *node) segments(t testing.TB) []string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(n.dir, "*", "history", "*"))
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestHistorySurvivesRestartsAndNewVoters(t *testing.T) {
	t.Parallel()
	c, steps := founded(t, 1), 0
	versions := c.eventfulLife(func() {
		if steps++; steps%4 == 0 {
			c.leader().compact(t)
		}
	})
	c.wantVersions(versions)

	first := c.leader()
	first.stop()
	first = c.start(first.id, first.dir)
	c.follow(1, "n0")
	c.wantVersions(versions)

	fresh := []*node{c.start("n1", t.TempDir()), c.start("n2", t.TempDir())}
	c.follow(1, "n0")
	for _, n := range fresh {
		waitFor(t, "the history on "+n.id, func() bool { return n.Current().State.history.Load().Covers(0) })
	}
	first.stop()
	c.wantVersions(versions)
}

// The files may then have later blocks, from which a replica could not compute the changes again.
func TestHistorySurvivesAPowerCut(t *testing.T) {
	t.Parallel()
	entries, _ := realEntries(t)
	for last := range entries {
		d := openDisk(t, t.TempDir())
		var versions []version
		for at, l := range entries {
			if d.apply(l); at == last {
				d.checkpoint(l)
			}
			e := decodeEntry(l.Data, new(records))
			versions = append(versions, version{at: time.Unix(0, e.GetHistory().GetTime()), content: d.content()})
		}
		d.history.Load().Seal(d.applied.Load()) // without a sync
		unsynced := filepath.Join(d.dir, "history", fmt.Sprintf("%020d-%020d.history", entries[last].Index, d.applied.Load()))
		if err := errors.Join(d.Close(), os.WriteFile(unsynced, nil, 0o600), d.load(false)); err != nil {
			t.Fatal(err)
		}
		d.apply(entries[last+1:]...)
		d.wantGood()
		for at, v := range versions {
			if got, err := d.undo(v.at); err != nil || !bytes.Equal(got, v.content) {
				t.Errorf("with a snapshot after entry %d, the state after entry %d differs: %v", last, at, err)
			}
		}
	}
}

func (d *disk) undo(to time.Time) (content []byte, _ error) {
	now, view := d.viewOf(d.database(key{"sql", "db"}))
	defer view.Close()
	err := d.history.Load().Undo(d.t.Context(), now, to, d.dir, func(i *history.Image) (err error) {
		content, err = io.ReadAll(i.File())
		return err
	})
	return content, err
}

func TestHistoryIgnoresAbandonedTransactionsAndEndsAtOldLeaders(t *testing.T) {
	t.Parallel()
	entries, _ := realEntries(t)
	d, index := openDisk(t, t.TempDir()), uint64(0)
	apply := func(l *raft.Log, change func(*pb.DatabaseEntry)) (at time.Time) {
		e := &pb.DatabaseEntry{}
		err := proto.Unmarshal(l.Data, e)
		at, index = time.Unix(0, e.GetHistory().GetTime()), index+1
		if e.GetHistory().GetBegan() > 0 {
			e.History.Began = index - (l.Index - e.GetHistory().GetBegan())
		}
		change(e)
		raw, failure := proto.Marshal(e)
		if err = errors.Join(err, failure); err != nil {
			t.Fatal(err)
		}
		d.apply(&raft.Log{Index: index, Term: l.Term, Data: raw, AppendedAt: at})
		return at
	}
	var versions []version
	for at, l := range entries {
		if e := decodeEntry(l.Data, new(records)); e.GetCommit() == nil {
			apply(l, func(*pb.DatabaseEntry) {})
		}
		when := apply(l, func(e *pb.DatabaseEntry) {
			if at == 1 { // as a leader of data format 2 writes it
				e.History = nil
			}
		})
		versions = append(versions, version{at: when, content: d.content()})
	}
	if index == uint64(len(entries)) {
		t.Fatal("no transaction was abandoned")
	}
	for at, v := range versions {
		got, err := d.undo(v.at)
		if at == 0 && !errors.Is(err, history.ErrHole) || at > 0 && (err != nil || !bytes.Equal(got, v.content)) {
			t.Errorf("the state after entry %d has %d bytes: %v", at, len(got), err)
		}
	}
}

// threeSegments returns a cluster whose voters have a segment of the history for each version.
func threeSegments(t *testing.T) (c *cluster, versions []version) {
	t.Helper()
	c = founded(t, 3)
	for range 3 {
		c.do("db", "CREATE TABLE IF NOT EXISTS t(v); INSERT INTO t VALUES (randomblob(100))")
		versions = append(versions, c.version("an insert"))
		c.converged("db")
		// The logs stay. A follower that is one entry behind a compacted log would get the leader's
		// files, and those would end its own snapshot.
		for _, n := range c.all() {
			must(t, n.Current().Raft.Snapshot().Error())
		}
	}
	return c, versions
}

func (n *node) spoilSecondSegment(t *testing.T) {
	t.Helper()
	must(t, os.Truncate(n.segments(t)[1], 60))
}

func TestDamagedHistoryIsHealed(t *testing.T) {
	t.Parallel()
	c, versions := threeSegments(t)
	c.leader().spoilSecondSegment(t)
	c.wantVersions(versions)

	c.leader().spoilSecondSegment(t)
	if _, err := c.leader().Verify(t.Context(), damage.Now); err != nil || len(c.leader().segments(t)) != 3 {
		t.Errorf("after a verification, it has %v: %v", c.leader().segments(t), err)
	}
}

// This needs a cluster of its own. After an earlier repair, a good copy may still be on its way.
func TestHistoryThatIsDamagedEverywhereIsReported(t *testing.T) {
	t.Parallel()
	c, versions := threeSegments(t)
	for _, n := range c.all() {
		n.spoilSecondSegment(t)
	}
	_, err := c.leader().Verify(t.Context(), damage.Now)
	if err == nil || !strings.Contains(err.Error(), "no other voter has sent it") {
		t.Errorf("with the same damage everywhere, a verification returned %v", err)
	}
	c.wantVersions(versions[1:])
	if _, err := c.leader().asItWas(t, versions[0].at); err == nil || !strings.Contains(err.Error(), "reaches back only to") {
		t.Errorf("a restore across the damage returned %v", err)
	}
}

func TestChangeTooLargeForTheHistoryEndsOnlyThatOfItsDatabase(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	n := c.leader()
	n.spare.Store(1 << 20)
	c.do("other", "CREATE TABLE t(v)")
	c.do("db", "CREATE TABLE t(v)")
	before := c.version("the table")
	c.do("db", "INSERT INTO t VALUES (randomblob(600000))")
	after := c.version("the insert")
	c.do("db", "INSERT INTO t VALUES (1)")

	c.wantVersions([]version{after})
	if _, err := n.asItWas(t, before.at); err == nil || !strings.Contains(err.Error(), "reaches back only to") {
		t.Errorf("a restore to the time before it returned %v", err)
	}
	if all, err := n.List(t.Context()); err != nil || !all[0].Since.After(before.at) || !all[1].Since.Before(before.at) {
		t.Errorf("the list is %v, %v", all, err)
	}
	undo, err := n.Delete(t.Context(), "sql", "db", nil)
	gone, failure := n.SelectDeleted(t.Context(), func(*Info) bool { return true })
	if err = errors.Join(err, failure); err != nil || !undo.IsZero() || len(gone) > 0 {
		t.Errorf("its deletion is said to be undone at %v, and listed as %v: %v", undo, gone, err)
	}
}

func TestRestoreIsUndoneAndBringsBackTheOwner(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	n := c.leader()
	g := n.connect(t, "db")
	g.limits.Owner = "shop"
	g.do("CREATE TABLE t(v); INSERT INTO t VALUES (1)")
	early := time.Now()
	g.do("INSERT INTO t VALUES (2)")
	restore := func(at time.Time, target string, quota int64) (undo time.Time, err error) {
		done, err := n.Restore(t.Context(), Restore{Provider: "sql", Name: "db", At: at, Target: target, Quota: quota})
		return done.Undo, err
	}
	want := func(at time.Time, values string) time.Time {
		t.Helper()
		undo, err := restore(at, "db", math.MaxInt64)
		if err != nil {
			t.Fatal(err)
		}
		g.want("SELECT v FROM t", values)
		return undo
	}
	want(want(early, "1"), "1 2")
	if _, err := restore(early, "copy", 4096); capability.FromError(err).Status != capability.Exhausted {
		t.Errorf("beyond the quota, it returned %v", err)
	}

	undo, err := n.Delete(t.Context(), "sql", "db", nil)
	gone, failure := n.SelectDeleted(t.Context(), func(*Info) bool { return true })
	if err = errors.Join(err, failure); err != nil || len(gone) != 1 || gone[0].Size != 8192 {
		t.Fatalf("the deleted databases are %v: %v", gone, err)
	}
	want(undo, "1 2")
	if all, err := n.List(t.Context()); err != nil || len(all) != 1 || all[0].Owner != "shop" {
		t.Errorf("the list is %v, %v", all, err)
	}
}

// backup collects what a node exports.
type backup struct {
	t       *testing.T
	from    *node
	packs   [][]byte
	mark    Mark
	lacking Lacking
}

func (b *backup) update() {
	b.t.Helper()
	add := func(pack []byte) error { b.packs = append(b.packs, pack); return nil }
	var err error
	if b.mark == (Mark{}) {
		b.mark, b.lacking, err = b.from.Images(b.t.Context(), add)
	} else {
		b.mark, b.lacking, err = b.from.Changes(b.t.Context(), b.mark, slices.Collect(maps.Keys(b.lacking)), add)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// replay returns the databases at a time, and why others are missing.
func (b *backup) replay(until time.Time) (good map[string][]byte, bad map[string]error) {
	b.t.Helper()
	r, good, bad := history.NewReplay(b.t.TempDir(), nil), map[string][]byte{}, map[string]error{}
	defer r.Close()
	var err error
	for _, pack := range b.packs {
		err = errors.Join(err, r.Apply(pack, until))
	}
	err = errors.Join(err, r.Each(func(k history.Key, i *history.Image, damage error) (err error) {
		if damage != nil {
			bad[k.Name] = damage
		} else {
			good[k.Name], err = io.ReadAll(i.File())
		}
		return err
	}))
	if err != nil {
		b.t.Fatal(err)
	}
	return good, bad
}

func TestExportOfAFollowerIsReplayedToEveryMoment(t *testing.T) {
	t.Parallel()
	c, steps := founded(t, 3), 0
	c.do("other", "CREATE TABLE t(v)")
	b := &backup{t: t, from: c.all()[slices.IndexFunc(c.all(), func(n *node) bool { return n != c.leader() })]}
	b.update()
	versions := c.eventfulLife(func() {
		if steps++; steps%3 == 0 {
			b.update()
		}
	})
	for _, v := range versions {
		if good, bad := b.replay(v.at); len(bad) > 0 || !bytes.Equal(good["db"], v.content) || good["other"] == nil {
			t.Errorf("after %q, it had %d bytes, and is replayed with %d: %v", v.after, len(v.content), len(good["db"]), bad)
		}
	}
	packs := len(b.packs)
	if b.update(); len(b.packs) > packs {
		t.Error("it sends something although nothing has changed")
	}
}

func TestExportCopiesWhatTheHistoryLacks(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	b := &backup{t: t, from: c.leader()}
	b.from.spare.Store(1 << 20)
	for _, name := range []string{"db", "sound"} {
		c.do(name, "CREATE TABLE t(v); INSERT INTO t VALUES (randomblob(9000))")
	}
	first := c.version("the first insert")
	path := filepath.Join(b.from.Current().State.dir, b.from.Current().State.withFile(key{"sql", "db"}).base)
	if err := os.WriteFile(path, slices.Concat(first.content[:9000], []byte("damage"), first.content[9006:]), 0o600); err != nil {
		t.Fatal(err)
	}
	b.update()
	if good, bad := b.replay(time.Now()); len(b.lacking) != 1 || bad["db"] == nil || good["sound"] == nil {
		t.Fatalf("with a damaged database, it lacks %v, and can't replay %v", b.lacking, bad)
	}
	if err := b.from.Load(t.Context(), "sql", "db", bytes.NewReader(first.content), math.MaxInt64); err != nil {
		t.Fatal(err)
	}
	b.update()
	loaded := c.version("the load")

	c.do("db", "INSERT INTO t VALUES (randomblob(600000))")
	unrecorded := time.Now()
	c.do("db", "INSERT INTO t VALUES (1)")
	b.update()
	for _, v := range []version{loaded, c.version("the last insert")} {
		if good, bad := b.replay(v.at); !bytes.Equal(good["db"], v.content) {
			t.Errorf("after %s, it is replayed with %d bytes: %v", v.after, len(good["db"]), bad)
		}
	}
	if _, bad := b.replay(unrecorded); bad["db"] == nil {
		t.Error("it is replayed to a time between a change that was not recorded and its next copy")
	}
}

func TestExportFollowsOnlyAnEarlierMarkOfTheSameFounding(t *testing.T) {
	t.Parallel()
	c, discard := founded(t, 1), func([]byte) error { return nil }
	c.do("db", "CREATE TABLE t(v)")
	now, _, err := c.leader().Images(t.Context(), discard)
	must(t, err)
	foreign, later := Mark{now.Founding + 1, now.Index}, Mark{now.Founding, now.Index + 100}
	for after, want := range map[Mark]error{now: nil, foreign: history.ErrHole, later: history.ErrHole} {
		if _, _, err := c.leader().Changes(t.Context(), after, nil, discard); !errors.Is(err, want) {
			t.Errorf("after %+v: got %v, want %v", after, err, want)
		}
	}
}

func TestExportFailsIfWhatItReadsIsErasedOrClosed(t *testing.T) {
	t.Parallel()
	c, discard := founded(t, 1), func([]byte) error { return nil }
	n := c.leader()
	c.do("db", "CREATE TABLE t(v)")
	mark, _, err := n.Images(t.Context(), discard)
	must(t, err)
	c.do("db", "INSERT INTO t VALUES (randomblob(3000000))") // more than one pack
	all := []history.Erasure{{Until: n.Newest(), Of: func(history.Key) bool { return true }}}
	erase := func([]byte) error { return n.History().Erase(t.Context(), all, false) }
	if _, _, err := n.Changes(t.Context(), mark, nil, erase); err == nil {
		t.Error("erased changes count as exported")
	}

	e, err := n.beginExport(t.Context(), discard)
	must(t, err)
	n.stop()
	if err := e.end(); !errors.Is(err, errBehind) {
		t.Errorf("the export of closed files has ended with %v", err)
	}
}
