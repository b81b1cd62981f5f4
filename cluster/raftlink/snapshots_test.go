package raftlink

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
)

func openSnapshots(t *testing.T, dir string) *Snapshots {
	t.Helper()
	s, err := OpenSnapshots(dir, 2, hclog.NewNullLogger())
	must(t, err)
	return s
}

func beginSnapshot(t *testing.T, s raft.SnapshotStore, index uint64) raft.SnapshotSink {
	t.Helper()
	_, addresses := raft.NewInmemTransport("")
	sink, err := s.Create(1, index, 3, raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: candidate}}}, 1, addresses)
	must(t, err)
	_, err = io.WriteString(sink, "the state")
	must(t, err)
	return sink
}

func takeSnapshot(t *testing.T, s raft.SnapshotStore, index uint64) (id string) {
	t.Helper()
	sink := beginSnapshot(t, s, index)
	must(t, errors.Join(sink.Close(), sink.Close(), sink.Cancel()))
	return sink.ID()
}

func wantSnapshots(t *testing.T, dir string, s raft.SnapshotStore, indices ...uint64) {
	t.Helper()
	all, err := s.List()
	must(t, err)
	files, err := os.ReadDir(filepath.Join(dir, "snapshots"))
	if err != nil || len(all) != len(indices) || len(files) != len(indices) {
		t.Fatalf("%d snapshots in %v, want %v: %v", len(all), files, indices, err)
	}
	for at, listed := range all {
		meta, state, err := s.Open(listed.ID)
		must(t, err)
		raw, err := io.ReadAll(state)
		must(t, errors.Join(err, state.Close()))
		if meta.Index != indices[at] || meta.Size != int64(len(raw)) || string(raw) != "the state" {
			t.Errorf("snapshot %+v has %q", meta, raw)
		}
	}
}

func TestDamagedSnapshotIsReported(t *testing.T) {
	dir := t.TempDir()
	s := openSnapshots(t, dir)
	id := takeSnapshot(t, s, 10)
	for _, name := range []string{stateFile, metaFile, sumFile} {
		path := filepath.Join(dir, "snapshots", id, name)
		intact := readFile(t, path)
		check := func(what string, restart bool) {
			t.Helper()
			_, _, opened := s.Open(id)
			all := []error{opened, s.Verify(t.Context(), damage.Now)}
			if restart {
				_, err := OpenSnapshots(dir, 2, hclog.NewNullLogger())
				all = append(all, err)
			}
			for _, err := range all {
				if !damage.Is(err) {
					t.Fatalf("%s is %s: %v", name, what, all)
				}
			}
		}
		for at := range intact {
			changed := bytes.Clone(intact)
			changed[at] ^= 1
			must(t, os.WriteFile(path, changed, 0o600))
			check("changed", true)
		}
		must(t, os.Truncate(path, 3))
		check("cut off", true)
		must(t, os.Remove(path))
		check("deleted", name != sumFile)
		must(t, os.WriteFile(path, intact, 0o600))
	}
	wantSnapshots(t, dir, s, 10)
	must(t, os.RemoveAll(filepath.Join(dir, "snapshots")))
	if _, err := s.List(); !damage.Is(err) {
		t.Errorf("a deleted snapshot: %v", err)
	}
}

func TestOlderVersionsAndThisOneTakeTurnsWithSnapshots(t *testing.T) {
	dir := t.TempDir()
	old, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, hclog.NewNullLogger())
	must(t, err)
	takeSnapshot(t, old, 9)
	takeSnapshot(t, openSnapshots(t, dir), 10)
	wantSnapshots(t, dir, old, 10, 9)
	meta := filepath.Join(dir, "snapshots", takeSnapshot(t, old, 11), metaFile)
	wantSnapshots(t, dir, openSnapshots(t, dir), 11, 10)

	must(t, os.WriteFile(meta, bytes.ReplaceAll(readFile(t, meta), []byte(`"n1"`), []byte(`"n2"`)), 0o600))
	if _, err := OpenSnapshots(dir, 2, hclog.NewNullLogger()); !damage.Is(err) {
		t.Errorf("a change in a migrated snapshot: %v", err)
	}
}

func TestUnfinishedSnapshotsAreDeleted(t *testing.T) {
	dir := t.TempDir()
	s := openSnapshots(t, dir)
	takeSnapshot(t, s, 8)
	takeSnapshot(t, s, 9)
	must(t, beginSnapshot(t, s, 10).Cancel())
	wantSnapshots(t, dir, s, 9, 8)

	beginSnapshot(t, s, 11)
	must(t, os.Mkdir(filepath.Join(dir, "snapshots", "3-7-1"), 0o700)) // an older version was killed while it deleted this one
	wantSnapshots(t, dir, openSnapshots(t, dir), 9, 8)
}

func TestReplacedSnapshotIsNotTakenForDamage(t *testing.T) {
	dir := t.TempDir()
	s := openSnapshots(t, dir)
	var done atomic.Bool
	var reader sync.WaitGroup
	defer reader.Wait()
	defer done.Store(true)
	reader.Go(func() {
		for !done.Load() {
			_, err := s.List()
			if err = errors.Join(err, s.Verify(t.Context(), damage.Now)); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for index := range uint64(30) {
		takeSnapshot(t, s, index+1)
	}
	wantSnapshots(t, dir, s, 30, 29)
}

func TestSnapshotThatIsReplacedWhileItIsOpenedIsNotDamaged(t *testing.T) {
	var s *Snapshots
	replace := func(hclog.Level, string, ...any) bool { // Raft's store logs that the file is gone
		takeSnapshot(t, s, 8)
		return true
	}
	s, err := OpenSnapshots(t.TempDir(), 1, hclog.New(&hclog.LoggerOptions{Level: hclog.Error, Exclude: replace}))
	must(t, err)
	id := takeSnapshot(t, s, 7)
	must(t, os.Remove(filepath.Join(s.dir, id, stateFile)))
	for _, when := range []string{"during", "after"} {
		if _, _, err := s.Open(id); err == nil || damage.Is(err) {
			t.Errorf("%s the replacement: %v", when, err)
		}
	}
}

// Raft would send only so many bytes to a follower.
func TestOldSnapshotWithAWrongSizeIsReported(t *testing.T) {
	dir := t.TempDir()
	old, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, hclog.NewNullLogger())
	must(t, err)
	meta := filepath.Join(dir, "snapshots", takeSnapshot(t, old, 7), metaFile)
	must(t, os.WriteFile(meta, bytes.ReplaceAll(readFile(t, meta), []byte(`"Size":9`), []byte(`"Size":8`)), 0o600))
	if _, err := OpenSnapshots(dir, 2, hclog.NewNullLogger()); !damage.Is(err) {
		t.Errorf("got %v", err)
	}
}

func TestOnlyASnapshotExplainsMissingEntries(t *testing.T) {
	for name, c := range map[string]struct {
		log      spans
		snapshot uint64
		whole    bool
	}{
		"nothing":                     {nil, 0, true},
		"only a log":                  {spans{{1, 5}}, 0, true},
		"only a snapshot":             {nil, 5, true},
		"a log after the snapshot":    {spans{{6, 9}}, 5, true},
		"a log before the snapshot":   {spans{{2, 3}}, 5, true},
		"a gap before the snapshot":   {spans{{1, 2}, {6, 9}}, 5, true},
		"a gap after the snapshot":    {spans{{1, 6}, {8, 9}}, 5, false},
		"a snapshot that is too old":  {spans{{7, 9}}, 5, false},
		"a snapshot that was deleted": {spans{{2, 9}}, 0, false},
	} {
		dir := t.TempDir()
		log, snapshots := openBolt(t, filepath.Join(dir, "raft.db")), openSnapshots(t, dir)
		for _, s := range c.log {
			fill(t, log, s.first, s.last, 1)
		}
		if c.snapshot > 0 {
			takeSnapshot(t, snapshots, c.snapshot)
		}
		if err := CheckWhole(dir, log, snapshots); (err == nil) != c.whole || damage.Is(err) == c.whole {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Snapshots of one entry and one millisecond have the same name. The second one failed, and its
// cleanup deleted the first.
func TestSnapshotSurvivesAnotherOfTheSameName(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := openSnapshots(t, dir)
		canceled := beginSnapshot(t, s, 7)
		must(t, canceled.Cancel())
		first := beginSnapshot(t, s, 7)
		must(t, errors.Join(canceled.Cancel(), first.Close())) // the state and Raft both cancel
		if err := beginSnapshot(t, s, 7).Close(); err == nil {
			t.Error("the second snapshot has replaced the first")
		}
		wantSnapshots(t, dir, s, 7)
	})
}

// Raft creates the directory snapshots without a sync. A power failure then lost all keys on all
// hosts, because their log begins after a snapshot.
func TestSnapshotSurvivesAPowerFailure(t *testing.T) {
	disk, left := disktest.New(t, t.TempDir()), t.TempDir()
	sink := beginSnapshot(t, openSnapshots(t, disk.Dir), 7)
	dir := filepath.Join(disk.Dir, "snapshots", sink.ID())
	// Our first sync after Raft's rename is that of the checksum. The disk doesn't see Raft's syncs.
	disk.BeforeSync(func(path string) error {
		if filepath.Dir(path) == dir {
			disk.BeforeSync(nil)
			for _, name := range []string{stateFile, metaFile, ".."} {
				must(t, atomicfile.SyncPath(filepath.Join(dir, name)))
			}
			disk.AfterPowerFailure(left, 0)
		}
		return nil
	})
	must(t, sink.Close())
	wantSnapshots(t, left, openSnapshots(t, left), 7)
}

func TestSnapshotCountsOnlyUnderItsOwnName(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "snapshots", takeSnapshot(t, openSnapshots(t, dir), 7))
	must(t, os.Rename(path, path+".copy"))
	if all, err := openSnapshots(t, dir).List(); err != nil || len(all) > 0 {
		t.Errorf("an operator's copy is listed as %v, %v", all, err)
	}
	must(t, os.Rename(path+".copy", filepath.Join(dir, "snapshots", "3-8-1")))
	if _, err := OpenSnapshots(dir, 2, hclog.NewNullLogger()); !damage.Is(err) {
		t.Errorf("a snapshot with the name of a later one gives %v", err)
	}
}
