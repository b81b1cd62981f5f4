package replica

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

// realEntries returns the entries of transactions that grow and shrink a database, and the
// database at their end.
func realEntries(t testing.TB) (entries []*raft.Log, content []byte) {
	t.Helper()
	n := founded(t, 1).leader()
	g := n.connect(t, "db")
	g.do(`CREATE TABLE t(v); CREATE INDEX i ON t(length(v)); INSERT INTO t VALUES (randomblob(9000));
		INSERT INTO t VALUES (randomblob(280000)); UPDATE t SET v = randomblob(5000) WHERE rowid = 1;
		DELETE FROM t WHERE rowid = 2; VACUUM; INSERT INTO t VALUES (randomblob(20000)); UPDATE t SET v = 1 WHERE rowid = 1`)
	state := n.Current().State
	for index := range n.Current().Raft.LastIndex() {
		l := &raft.Log{}
		if err := state.snapshots.log.GetLog(index+1, l); err != nil {
			t.Fatal(err)
		}
		if l.Type == raft.LogCommand {
			entries = append(entries, l)
		}
	}
	content, err := contentOf(state, "db")
	if err != nil {
		t.Fatal(err)
	}
	return entries, content
}

// disk is a replica without Raft.
type disk struct {
	*fsm
	t   testing.TB
	dir string
	log *raft.InmemStore
}

func openDisk(t testing.TB, dir string) *disk {
	t.Helper()
	d := &disk{t: t, dir: dir, log: raft.NewInmemStore()}
	var err error
	if d.fsm, err = openFSM(raftgroup.Opening{Spare: roomy, Dir: dir, Log: d.log}, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	return d
}

func (d *disk) apply(entries ...*raft.Log) {
	d.t.Helper()
	for _, l := range entries {
		err, _ := d.Apply(l).(error)
		if err := errors.Join(err, d.log.StoreLog(l)); err != nil {
			d.t.Fatalf("entry %d: %v", l.Index, err)
		}
	}
}

func (d *disk) sink(at *raft.Log) raft.SnapshotSink {
	d.t.Helper()
	sink, err := d.snapshots.Create(raft.SnapshotVersionMax, at.Index, at.Term, raft.Configuration{}, 1, nil)
	if err != nil {
		d.t.Fatal(err)
	}
	return sink
}

func (d *disk) checkpoint(at *raft.Log) {
	d.t.Helper()
	snapshot, err := d.Snapshot()
	if err != nil {
		d.t.Fatal(err)
	}
	defer snapshot.Release()
	if err := snapshot.Persist(d.sink(at)); err != nil {
		d.t.Fatal(err)
	}
}

func (d *disk) content() []byte {
	d.t.Helper()
	content, err := contentOf(d.fsm, "db")
	if err != nil {
		d.t.Fatal(err)
	}
	return content
}

// scanned reads all files of a replica that has applied all entries, and returns what is damaged.
func (d *disk) scanned() []damage.Finding {
	d.t.Helper()
	d.pass(d.horizon)
	for _, s := range d.databases() {
		if err := d.scan(d.t.Context(), s, damage.Now); err != nil {
			d.t.Fatal(err)
		}
	}
	return d.damage.Open()
}

func (d *disk) wantGood() {
	d.t.Helper()
	if found := d.scanned(); len(found) > 0 {
		d.t.Fatalf("found %v", found)
	}
}

// cuts returns what a file may be while it changes from before to after: with each number of blocks
// written, the last of them only half.
func cuts(before, after []byte) (all [][]byte) {
	for at := 0; at < len(after); at += pages.BlockSize {
		if at+pages.BlockSize > len(before) || !bytes.Equal(before[at:at+pages.BlockSize], after[at:at+pages.BlockSize]) {
			end := at + pages.BlockSize/2
			all = append(all, slices.Concat(after[:end], before[min(end, len(before)):]))
		}
	}
	return append(all, after)
}

// reordered returns a file of which a disk has written some sectors of some versions.
func reordered(versions [][]byte, r *rand.Rand) []byte {
	file := make([]byte, len(versions[r.IntN(len(versions))]))
	for at := 0; at < len(file); at += 512 {
		if from := versions[r.IntN(len(versions))]; at < len(from) {
			copy(file[at:], from[at:at+512])
		}
	}
	return file
}

func TestLogRepairsAFileThatWasCutAtAnyWrite(t *testing.T) {
	t.Parallel()
	entries, want := realEntries(t)
	if err := sqlite.Check(t.Context(), contentReader(t, want), t.TempDir()); err != nil {
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(1, 2))
	crashes := 0
	for last := range entries { // the last entry before the snapshot
		d := openDisk(t, t.TempDir())
		d.apply(entries[:last+1]...)
		d.checkpoint(entries[last])
		path := filepath.Join(d.fsm.dir, d.stored[key{"sql", "db"}].base)
		versions := [][]byte{d.content()}
		var files [][]byte
		for _, l := range entries[last+1:] {
			d.apply(l)
			versions = append(versions, d.content())
			if len(versions) == 2 || last == 0 { // others were cut with the snapshot before them
				files = append(files, cuts(versions[len(versions)-2], versions[len(versions)-1])...)
			}
			files = append(files, reordered(versions, r))
		}
		for _, file := range files {
			if err := errors.Join(d.Close(), os.WriteFile(path, file, 0o600), d.load(false)); err != nil {
				t.Fatal(err)
			}
			if d.apply(entries[last+1:]...); !bytes.Equal(d.content(), want) {
				t.Fatalf("with a snapshot after entry %d, a file of %d bytes wasn't repaired", last, len(file))
			}
			d.wantGood()
			crashes++
		}
	}
	if crashes < 200 {
		t.Errorf("only %d crashes were tried", crashes)
	}
}

func contentReader(t testing.TB, content []byte) pages.Reader {
	t.Helper()
	c := pages.NewChanges(nil, t.TempDir())
	if _, err := c.WriteAt(content, 0); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestFilesThatChangeWhileTheyAreSentAreRepaired(t *testing.T) {
	t.Parallel()
	entries, want := realEntries(t)
	for last, at := range entries {
		from, to := openDisk(t, t.TempDir()), openDisk(t, t.TempDir())
		to.apply(entries[0]) // an outdated copy
		from.apply(entries[:last+1]...)
		from.checkpoint(at)
		meta, r, err := from.snapshots.Open(idOf(from.snapshots.current()))
		if err != nil {
			t.Fatal(err)
		}
		sink, later := to.sink(at), entries[last+1:]
		for _, l := range later {
			if _, err := io.CopyN(sink, r, meta.Size/int64(len(later)+1)); err != nil {
				t.Fatal(err)
			}
			from.apply(l)
		}
		_, err = io.Copy(sink, r)
		if err := errors.Join(err, r.Close(), sink.Close()); err != nil {
			t.Fatal(err)
		}
		// Without the later entries, the files are no database.
		_, err = openFSM(raftgroup.Opening{Spare: roomy, Dir: to.dir, Log: to.log, Recovering: true}, slog.New(slog.DiscardHandler))
		if refused := err != nil && strings.Contains(err.Error(), "still receiving"); refused != (len(later) > 0) {
			t.Errorf("a recovery with %d entries missing: %v", len(later), err)
		}
		if err := to.Restore(nil); err != nil {
			t.Fatal(err)
		}
		if to.apply(later...); !bytes.Equal(to.content(), want) {
			t.Errorf("the copy of the snapshot after entry %d differs", last)
		}
		to.wantGood()
		to.checkpoint(entries[len(entries)-1])
		if left, err := filepath.Glob(filepath.Join(to.fsm.dir, "*")); err != nil || len(left) != 1 {
			t.Errorf("the files are %v, %v", left, err)
		}
	}
}

func TestInterruptedTransferLeavesTheOldCopy(t *testing.T) {
	t.Parallel()
	entries, want := realEntries(t)
	last := entries[len(entries)-1]
	d := openDisk(t, t.TempDir())
	d.apply(entries...)
	d.checkpoint(last)
	meta, r, err := d.snapshots.Open(idOf(d.snapshots.current()))
	if err != nil {
		t.Fatal(err)
	}
	sink := d.sink(last)
	_, err = io.CopyN(sink, r, meta.Size-100)
	if err := errors.Join(err, r.Close()); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err == nil {
		t.Error("a part of a snapshot was accepted")
	}
	if left, err := os.ReadDir(d.fsm.dir); err != nil || len(left) != 1 || !bytes.Equal(openDisk(t, d.dir).content(), want) {
		t.Errorf("the files are %v, %v", left, err)
	}
}

// A leader that was deposed and elected again may still have a batch from its earlier term.
func TestEntryOfAnotherTermIsVoid(t *testing.T) {
	t.Parallel()
	entries, _ := realEntries(t)
	d, late := openDisk(t, t.TempDir()), *entries[0]
	late.Term++
	if err, _ := d.Apply(&late).(error); !errors.Is(err, errVoid) || len(d.content()) > 0 {
		t.Errorf("it was answered with %v", err)
	}
}

func TestCommitWithoutItsEarlierEntriesIsVoid(t *testing.T) {
	t.Parallel()
	commit := &pb.DatabaseCommit{Size: 2 * pages.BlockSize, Transactions: 1}
	e := &pb.DatabaseEntry{Term: 1, ProviderId: "sql", Name: "db", Staged: record, Commit: commit}
	raw, err := encodeEntry(e, pages.NewChanges(nil, ""), []uint32{1})
	must(t, err)
	d := openDisk(t, t.TempDir())
	if err, _ := d.Apply(&raft.Log{Index: 1, Term: 1, Data: raw}).(error); !errors.Is(err, errVoid) || len(d.content()) > 0 {
		t.Errorf("it was answered with %v", err)
	}
}

func FuzzReceive(f *testing.F) {
	raw, err := proto.Marshal(&pb.DatabaseManifest{Databases: []*pb.StoredDatabase{
		{ProviderId: "sql", Name: "db", Content: &pb.StoredFile{Name: "../x", Size: 3}},
	}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(raw, []byte("abc12345678"))
	f.Fuzz(func(t *testing.T, manifest, rest []byte) {
		m := &pb.DatabaseManifest{}
		if proto.Unmarshal(manifest, m) != nil {
			return
		}
		raw, err := encodeManifest(m)
		if err != nil {
			t.Fatal(err)
		}
		stream := slices.Concat([]byte{0, 0, 0, 0, 0, 0, byte(len(raw) >> 8), byte(len(raw))}, raw, rest)
		got, _ := receive(bytes.NewReader(stream), openDisk(t, t.TempDir()).snapshots, 1)
		for _, file := range filesOf(got) {
			if name := file.GetName(); name != "" && name != filepath.Base(name) {
				t.Errorf("it names the file %q", name)
			}
		}
	})
}

func FuzzDecodeEntry(f *testing.F) {
	changes := pages.NewChanges(nil, "")
	raw, err := encodeEntry(&pb.DatabaseEntry{ProviderId: "sql", Name: "db"}, changes, []uint32{0, 7})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(raw)
	f.Fuzz(func(t *testing.T, raw []byte) {
		if e := decodeEntry(raw, new(records)); len(e.GetBlocks())%record != 0 {
			t.Errorf("its blocks have %d bytes", len(e.GetBlocks()))
		}
	})
}
