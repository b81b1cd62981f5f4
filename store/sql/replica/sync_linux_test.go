package replica

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// unsynced returns how many pages of a replica's files a power failure could lose.
func (d *disk) unsynced() (count uint64) {
	d.t.Helper()
	names, err := filepath.Glob(filepath.Join(d.fsm.dir, "*"))
	if err != nil || len(names) == 0 {
		d.t.Fatalf("the files are %v, %v", names, err)
	}
	for _, name := range names {
		file, err := os.Open(name)
		if err != nil {
			d.t.Fatal(err)
		}
		var pages unix.Cachestat_t
		if err := errors.Join(unix.Cachestat(uint(file.Fd()), &unix.CachestatRange{}, &pages, 0), file.Close()); err != nil {
			d.t.Skipf("the kernel doesn't tell which pages are on disk: %v", err)
		}
		count += pages.Dirty + pages.Writeback
	}
	return count
}

// blockManifest makes the next manifest fail, so that a test sees what has happened before it.
func (d *disk) blockManifest() {
	d.t.Helper()
	if err := os.MkdirAll(filepath.Join(d.snapshots.path, "x"), 0o700); err != nil {
		d.t.Fatal(err)
	}
}

// Raft drops the log once there is a manifest, so nothing could repair the files afterwards.
func TestFilesAreOnDiskBeforeAManifestNamesThem(t *testing.T) {
	t.Parallel()
	entries, _ := realEntries(t)
	staged := 0
	for last, at := range entries {
		own, receiver := openDisk(t, t.TempDir()), openDisk(t, t.TempDir())
		own.apply(entries[:last+1]...)
		if own.stored[key{"sql", "db"}].staged != nil {
			staged++
		}
		for _, old := range own.retired { // no manifest names them
			if err := os.Remove(old.Name()); err != nil {
				t.Fatal(err)
			}
		}
		own.blockManifest()
		snapshot, err := own.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		if err := snapshot.Persist(own.sink(at)); err == nil || own.unsynced() > 0 {
			t.Errorf("after entry %d, %d pages of a checkpoint aren't on disk; the manifest: %v", last, own.unsynced(), err)
		}

		if err := os.RemoveAll(own.snapshots.path); err != nil {
			t.Fatal(err)
		}
		own.checkpoint(at)
		_, r, err := own.snapshots.Open(idOf(own.snapshots.current()))
		if err != nil {
			t.Fatal(err)
		}
		receiver.blockManifest()
		sink := receiver.sink(at)
		_, err = io.Copy(sink, r)
		if err := errors.Join(err, r.Close()); err != nil {
			t.Fatal(err)
		}
		if err := sink.Close(); err == nil || receiver.unsynced() > 0 {
			t.Errorf("after entry %d, %d received pages aren't on disk; the manifest: %v", last, receiver.unsynced(), err)
		}
	}
	if staged == 0 {
		t.Error("no snapshot was made in the middle of a large transaction")
	}
}

func TestManyDatabasesHaveFewOpenFilesAndAreAllSynced(t *testing.T) {
	t.Parallel()
	const count = 3 * openFiles
	d := openDisk(t, t.TempDir())
	for n := range count {
		d.apply(tenantEntry(t, uint64(n+1), 1, tenant(n)))
	}
	descriptors, err := filepath.Glob("/proc/self/fd/*")
	must(t, err)
	open := 0
	for _, descriptor := range descriptors {
		if path, err := os.Readlink(descriptor); err == nil && filepath.Dir(path) == d.fsm.dir { // others are closed meanwhile
			open++
		}
	}
	d.checkpoint(tenantEntry(t, count, 1, "last"))
	if unsynced := d.unsynced(); open == 0 || open > openFiles || unsynced > 0 {
		t.Errorf("%d files were open, and %d pages aren't on disk", open, unsynced)
	}
}
