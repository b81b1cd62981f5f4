package replica

import (
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// ahead returns a replica with a snapshot of two entries, which have created "db" and "other".
func ahead(t *testing.T) (d *disk, first, last *raft.Log, sent []byte) {
	t.Helper()
	d, first, last = openDisk(t, disktest.WithoutSyncs(t)), tenantEntry(t, 1, 1, "db"), tenantEntry(t, 2, 1, "other")
	d.apply(first, last)
	d.checkpoint(last)
	sent, err := d.sent()
	must(t, err)
	return d, first, last, sent
}

// wantStart checks that a replica that starts in a directory has the same "db" as this one.
func (d *disk) wantStart(dir string) {
	d.t.Helper()
	started := openDisk(d.t, dir)
	started.wantGood()
	if !bytes.Equal(started.content(), d.content()) {
		d.t.Error("the database differs after a start")
	}
}

func TestEachKindOfSnapshotSurvivesAPowerFailure(t *testing.T) {
	t.Parallel()
	from, first, last, sent := ahead(t)
	for name, snapshot := range map[string]func(*disk){
		"own":      func(d *disk) { d.checkpoint(first) },
		"received": func(d *disk) { must(t, d.receive(last, sent)) },
		"patched":  func(d *disk) { must(t, d.receive(last, differences(t, from, d))) },
	} {
		t.Log(name)
		power, left := disktest.New(t, t.TempDir()), t.TempDir()
		d := openDisk(t, power.Dir)
		d.apply(first)
		snapshot(d)
		power.AfterPowerFailure(left, 0)
		from.wantStart(left)
	}
}

func TestReceivedFilesOutlastLateCallsOfRaft(t *testing.T) {
	t.Parallel()
	from, first, last, sent := ahead(t)
	d := openDisk(t, disktest.WithoutSyncs(t))
	own, err := d.Snapshot()
	must(t, err)
	defer own.Release()
	interrupted, whole := d.sink(last), d.sink(last)
	must(t, second(interrupted.Write(sent[:len(sent)-3*pages.BlockSize/2]))) // within the first file
	must(t, interrupted.Cancel())
	must(t, second(whole.Write(sent)))
	must(t, whole.Close())
	must(t, whole.Cancel())
	if own.Persist(d.sink(first)) == nil {
		t.Error("an earlier snapshot has replaced the received one")
	}
	if _, _, err := d.snapshots.Open(d.sink(first).ID()); err == nil {
		t.Error("the received snapshot passes for an earlier one")
	}
	from.wantStart(d.dir)
}

func TestReplicaThatHasGivenUpItsFilesAppliesAndSavesNothing(t *testing.T) {
	t.Parallel()
	for name, giveUp := range map[string]func(*disk){
		"a failed write": func(d *disk) { d.fail(os.ErrInvalid) },
		"a patch began":  func(d *disk) { must(t, second(d.yield(d.offer(2).GetState()))) },
	} {
		d, _, last, _ := ahead(t)
		giveUp(d)
		broken := d.isBroken()
		if second(d.Snapshot()) == nil {
			t.Errorf("it makes a snapshot after %s", name)
		}
		if d.Apply(tenantEntry(t, 3, 1, "new")) == nil || d.applied.Load() != last.Index || d.isBroken() != broken {
			t.Errorf("it uses its files after %s", name)
		}
	}
}

func TestVerifyReplacesAStaleManifest(t *testing.T) {
	t.Parallel()
	d, _, _, _ := ahead(t)
	stale, next := readFile(t, d.snapshots.path), tenantEntry(t, 3, 1, "db")
	d.apply(next)
	d.checkpoint(next)
	must(t, os.WriteFile(d.snapshots.path, stale, 0o600))
	must(t, d.snapshots.verify(d.damage))
	d.wantStart(d.dir)
}

func TestSnapshotWithABadManifestReplacesNothing(t *testing.T) {
	t.Parallel()
	d, _, last, sent := ahead(t)
	naming := func(provider, name string) []byte {
		raw, err := encodeManifest(&pb.DatabaseManifest{Databases: []*pb.StoredDatabase{
			{ProviderId: provider, Name: name, Content: &pb.StoredFile{}},
		}})
		must(t, err)
		return slices.Concat(binary.BigEndian.AppendUint64(nil, uint64(len(raw))), raw, make([]byte, 8))
	}
	for name, stream := range map[string][]byte{
		"has changed":              bytes.ReplaceAll(sent, []byte("other"), []byte("otter")),
		"has a path as a provider": naming("../sql", "db"),
		"has a path as a name":     naming("sql", "a/../db"),
	} {
		if d.receive(last, stream) == nil || !d.exists(key{"sql", "other"}) {
			t.Fatalf("a manifest that %s was accepted", name)
		}
	}
}

func TestFilesThatWereReplacedAreNotSent(t *testing.T) {
	t.Parallel()
	d, _, last, sent := ahead(t)
	_, r, err := d.snapshots.Open(idOf(d.snapshots.current()))
	must(t, err)
	defer r.Close()
	must(t, d.receive(last, sent))
	if _, err := io.ReadAll(r); err == nil {
		t.Error("the new files were sent with the old manifest")
	}
}
