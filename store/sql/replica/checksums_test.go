package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// downgrade turns a manifest into one of data format 2.
func downgrade(t *testing.T, path string) {
	t.Helper()
	m, err := decodeManifest(readFile(t, path))
	must(t, err)
	for _, file := range filesOf(m) {
		file.Checksums = nil
	}
	raw, err := encodeManifest(m)
	must(t, errors.Join(err, os.WriteFile(path, raw, 0o600)))
}

// forgeBeforeMigration restarts a node with data of format 2, in which an account is changed.
func (c *cluster) forgeBeforeMigration(t *testing.T, n *node, account string) *node {
	t.Helper()
	path, manifest := n.path("bank"), n.Current().State.snapshots.path
	return c.restart(n, func() {
		forge(t, path, account)
		downgrade(t, manifest)
	})
}

func TestMigrationWorksWithFilesThatAreAheadOfTheirManifest(t *testing.T) {
	t.Parallel()
	entries, want := realEntries(t)
	for last, at := range entries {
		d := openDisk(t, t.TempDir())
		d.apply(entries[:last+1]...)
		d.checkpoint(at)
		d.apply(entries[last+1:]...)
		sum := d.withFile(key{"sql", "db"}).file.State().Sum
		must(t, d.Close())
		downgrade(t, d.snapshots.path)
		must(t, openDisk(t, d.dir).Close()) // which migrates, and stops before it applies the log
		migrated, err := os.Stat(d.snapshots.path)
		must(t, err)

		d = openDisk(t, d.dir)
		if now, err := os.Stat(d.snapshots.path); err != nil || !os.SameFile(now, migrated) ||
			checksumBytes(d.snapshots.current()) == 0 {
			t.Errorf("after entry %d, the first start hasn't completed the migration: %v", last, err)
		}
		d.apply(entries[last+1:]...)
		if d.wantGood(); !bytes.Equal(d.content(), want) || d.withFile(key{"sql", "db"}).file.State().Sum != sum {
			t.Errorf("after entry %d, the content or its sum differs", last)
		}
	}
}

func TestMajorityCorrectsCopiesThatDifferedBeforeTheMigration(t *testing.T) {
	t.Parallel()
	c, _ := bank(t, 3)
	good := readFile(t, c.leader().path("bank"))
	first, second := c.followers()[0], c.followers()[1]
	c.forgeBeforeMigration(t, first, "100")
	c.forgeBeforeMigration(t, second, "400")
	for _, n := range c.all() {
		n.awaitContent(t, good)
	}
	n := c.followers()[0]
	if found := c.restart(n, func() {}).verified(t); len(found) > 0 {
		t.Errorf("after a restart, it found %v", found)
	}
}

func TestCopyThatWasCutBeforeTheMigrationIsHealed(t *testing.T) {
	t.Parallel()
	c, _ := bank(t, 2)
	n := c.followers()[0]
	path, manifest := n.path("bank"), n.Current().State.snapshots.path
	good := readFile(t, path)
	n = c.restart(n, func() {
		must(t, os.Truncate(path, int64(len(good)/2+100)))
		downgrade(t, manifest)
	})
	n.awaitContent(t, good)
}

func TestTwoCopiesThatDifferAreNotServed(t *testing.T) {
	t.Parallel()
	c, _ := bank(t, 2)
	c.forgeBeforeMigration(t, c.followers()[0], "250")
	for _, n := range c.all() {
		c.leader()
		n.verified(t)
		awaitFinding(t, n.Damage().Open, damage.Lost)
	}
	if _, err := c.anywhere("bank", countGood); !damage.Is(err) {
		t.Errorf("a statement returned %v", err)
	}
}

func TestElectionOfAChecksum(t *testing.T) {
	const none = pages.Unknown
	for _, c := range []struct {
		votes    []uint32
		absent   int
		disputed bool
		want     uint32
	}{
		{[]uint32{5}, 2, false, 5},
		{[]uint32{5}, 2, true, none},
		{[]uint32{5}, 0, true, 5},
		{[]uint32{none, 5}, 1, false, 5},
		{[]uint32{none, none}, 0, false, none},
		{[]uint32{5, 6}, 0, false, none},
		{[]uint32{5, 5}, 1, true, 5},
		{[]uint32{5, 6, 6}, 0, false, 6},
		{[]uint32{5, 6, 7}, 0, false, none},
		{[]uint32{5, 6, 6}, 2, false, none},
	} {
		if got := elect(c.votes, c.absent, c.disputed); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

// staging returns a replica with a snapshot in the middle of a large transaction, and the entries
// after it.
func staging(t *testing.T, entries []*raft.Log) (d *disk, at *raft.Log, later []*raft.Log) {
	t.Helper()
	d = openDisk(t, t.TempDir())
	last := slices.IndexFunc(entries, func(l *raft.Log) bool {
		d.apply(l)
		return d.stored[key{"sql", "db"}].staged != nil
	})
	d.checkpoint(entries[last])
	return d, entries[last], entries[last+1:]
}

func TestDamagedStagedBlockIsNotCommitted(t *testing.T) {
	t.Parallel()
	entries, _ := realEntries(t)
	peer, _, later := staging(t, entries)
	peer.apply(later[0])
	k := key{"sql", "db"}
	for kind, spoil := range map[string]func(path string){
		"number":  func(path string) { overwrite(t, path, []byte{0, 0, 0, 9}) },
		"content": func(path string) { overwrite(t, path, append(readFile(t, path)[:record+100], "forged"...)) },
		"cut":     func(path string) { must(t, os.Truncate(path, 3*record+5)) },
		"missing": func(path string) { must(t, os.Remove(path)) },
	} {
		d, _, _ := staging(t, entries)
		path := d.stored[k].staged.Name()
		must(t, d.Close())
		spoil(path)
		d = openDisk(t, d.dir)
		d.apply(later[0])
		file := d.stored[k].file
		if _, err := contentOf(d.fsm, "db"); !isDamage(err) || len(d.scanned()) != 1 {
			t.Errorf("%s: a read returned %v", kind, err)
		}
		for n, block := range peer.blocks(k, file.Bad()).GetBlocks() {
			_, err := file.Mend(n, block)
			must(t, err)
		}
		if good, err := file.Recover(); !good || !bytes.Equal(d.content(), peer.content()) {
			t.Errorf("%s: the file isn't healed: %v", kind, err)
		}
	}
}

func TestSnapshotWritesADeletedFileAgain(t *testing.T) {
	t.Parallel()
	entries, want := realEntries(t)
	d := openDisk(t, t.TempDir())
	d.apply(entries...)
	must(t, os.Remove(filepath.Join(d.fsm.dir, d.stored[key{"sql", "db"}].base)))
	d.checkpoint(entries[len(entries)-1])
	if got := readFile(t, filepath.Join(d.fsm.dir, d.stored[key{"sql", "db"}].base)); !bytes.Equal(got, want) {
		t.Errorf("the file has %d bytes that differ", len(got))
	}
}

// sent returns the bytes of a replica's snapshot, up to an error.
func (d *disk) sent() ([]byte, error) {
	d.t.Helper()
	_, r, err := d.snapshots.Open(idOf(d.snapshots.current()))
	must(d.t, err)
	defer r.Close()
	return io.ReadAll(r)
}

// firstBlock returns the first block of the first file in a snapshot.
func firstBlock(sent []byte) []byte { return sent[8+binary.BigEndian.Uint64(sent):][:pages.BlockSize] }

func TestDamageIsNotSent(t *testing.T) {
	t.Parallel()
	entries, _ := realEntries(t)
	for _, kind := range []string{"content", "staged"} {
		d, _, _ := staging(t, entries)
		d.pass(d.horizon)
		s := d.stored[key{"sql", "db"}]
		path := filepath.Join(d.fsm.dir, s.base)
		if kind == "staged" {
			path = s.staged.Name()
		}
		overwrite(t, path, append(readFile(t, path)[:record+100], "forged"...))
		if got, err := d.sent(); err == nil || bytes.Contains(got, []byte("forged")) {
			t.Errorf("%s: the first transfer returned %v", kind, err)
		}
		s.health.stuck.Store(s.file.Damage())
		got, err := d.sent()
		if err != nil || bytes.Contains(got, []byte("forged")) ||
			kind == "content" && !bytes.Equal(firstBlock(got), make([]byte, pages.BlockSize)) {
			t.Errorf("%s: the second transfer has the damage, or a file that SQLite accepts: %v", kind, err)
		}
	}
}

func TestDamagedManifestMakesTheWholeCopyUnusable(t *testing.T) {
	t.Parallel()
	entries, _ := realEntries(t)
	d := openDisk(t, t.TempDir())
	d.apply(entries[0])
	d.checkpoint(entries[0])
	stale := readFile(t, d.snapshots.path)
	d.apply(entries[1:]...)
	d.checkpoint(entries[3])
	good := readFile(t, d.snapshots.path)
	must(t, errors.Join(d.log.DeleteRange(entries[0].Index, entries[3].Index), d.Close()))
	for kind, content := range map[string][]byte{
		"changed": append(slices.Clone(good[:len(good)-1]), ^good[len(good)-1]),
		"cut":     good[:len(good)/2], "stale": stale, "missing": nil,
	} {
		must(t, os.WriteFile(d.snapshots.path, content, 0o600))
		if content == nil {
			must(t, os.Remove(d.snapshots.path))
		}
		if _, err := openFSM(raftgroup.Opening{Spare: roomy, Dir: d.dir, Log: d.log}, slog.New(slog.DiscardHandler)); !damage.Is(err) {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

// A leader that has just started may need to send its copy before it can apply its log.
func TestFilesThatAreAheadOfTheirChecksumsAreSentWithoutDamage(t *testing.T) {
	t.Parallel()
	entries, want := realEntries(t)
	from, to := openDisk(t, t.TempDir()), openDisk(t, t.TempDir())
	from.apply(entries[0])
	from.checkpoint(entries[0])
	from.apply(entries[1:]...)
	must(t, errors.Join(from.Close(), from.load(false)))
	sent, err := from.sent()
	must(t, err)
	sink := to.sink(entries[0])
	_, err = sink.Write(sent)
	must(t, errors.Join(err, sink.Close(), to.Restore(nil)))
	for _, d := range []*disk{from, to} {
		d.apply(entries[1:]...)
		if d.wantGood(); !bytes.Equal(d.content(), want) {
			t.Error("the content differs")
		}
	}
}
