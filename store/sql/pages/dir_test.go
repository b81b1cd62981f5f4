package pages

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestManyFilesShareFewThatAreOpen(t *testing.T) {
	const limit, writers, each = 8, 4, 25
	dir := NewDir(t.TempDir(), limit, func(err error) { t.Error(err) })
	defer dir.Close()
	var all []*File
	for n := range writers * each {
		all = append(all, fileIn(t, dir, fmt.Sprint(n)))
	}
	var work sync.WaitGroup
	for w := range writers {
		work.Go(func() {
			for n, f := range all {
				if n%writers == w {
					if err := fill(f, 0, 2, byte(n), 2*BlockSize); err != nil {
						t.Error(err)
					}
				}
				v := f.View()
				if got, err := read(v); err != nil || !bytes.Equal(got, bytes.Repeat([]byte{byte(n)}, int(v.Size()))) {
					t.Errorf("file %d differs: %v", n, err)
				}
				v.Close()
			}
		})
	}
	work.Wait()
	must(t, dir.Sync())
	open := 0
	for n, f := range all {
		if f.disk.file != nil {
			open++
		} else if f.disk.first.Load() != nil || f.disk.unsynced.Load() {
			t.Errorf("file %d is closed, but has a block in memory or isn't synced", n)
		}
	}
	if open > limit+writers || open != len(dir.opened()) {
		t.Errorf("%d files are open, and the directory knows of %d", open, len(dir.opened()))
	}
}

// The kernel reports a failed write-back once, here to the sync that makes room for another file.
func TestFailedSyncBeforeClosingIsNotForgotten(t *testing.T) {
	var told error
	dir := NewDir(t.TempDir(), 1, func(err error) { told = err })
	disk, err := dir.Create("a")
	must(t, err)
	r, w, err := os.Pipe() // which can't be synced
	must(t, err)
	defer r.Close()
	_, err = disk.WriteAt([]byte{1}, 0)
	must(t, errors.Join(err, disk.swap(w)))
	fileIn(t, dir, "b")
	if err := dir.Sync(); err == nil || !errors.Is(err, told) {
		t.Errorf("the sync returned %v, and the owner was told %v", err, told)
	}
}

func TestFileThatWasDeletedWhileOpenIsNotClosed(t *testing.T) {
	dir := NewDir(t.TempDir(), 1, nil)
	f := fileIn(t, dir, "a")
	must(t, errors.Join(fill(f, 0, 2, 7, 2*BlockSize), os.Remove(f.disk.Name())))
	fileIn(t, dir, "b")
	must(t, dir.Sync())
	if got, err := os.ReadFile(f.disk.Name()); err != nil || !bytes.Equal(got, bytes.Repeat([]byte{7}, 2*BlockSize)) {
		t.Errorf("the file wasn't saved: %v", err)
	}
}

func TestWriteNoticesWhatHappenedToAClosedFile(t *testing.T) {
	for kind, change := range map[string]func(path string) error{
		"missing": os.Remove,
		"stale":   func(path string) error { return os.WriteFile(path, bytes.Repeat([]byte{6}, 2*BlockSize), 0o600) },
	} {
		dir := NewDir(t.TempDir(), 1, nil)
		f := fileIn(t, dir, "a")
		must(t, fill(f, 0, 2, 7, 2*BlockSize))
		fileIn(t, dir, "b")
		must(t, errors.Join(change(f.disk.Name()), fill(f, 0, 1, 8, 2*BlockSize)))
		if f.Damage() == nil {
			t.Errorf("a file that is %s counts as good", kind)
		}
	}
}

func TestFileThatCannotBeOpenedIsNotDamaged(t *testing.T) {
	dir := NewDir(t.TempDir(), 1, nil)
	f := fileIn(t, dir, "a")
	must(t, fill(f, 0, 2, 7, 2*BlockSize))
	fileIn(t, dir, "b")
	path, to := f.disk.Name(), make([]byte, 1)
	must(t, errors.Join(os.Rename(path, path+".away"), os.Mkdir(path, 0o700)))
	if err := f.ReadBlock(1, 0, to); err == nil || isDamage(err) {
		t.Errorf("the read returned %v", err)
	}
	must(t, errors.Join(os.Remove(path), os.Rename(path+".away", path), f.ReadBlock(1, 0, to)))
}

// The next owner of the directory may have deleted the file, or be using it.
func TestClosedFileIsNeitherWrittenNorRecovered(t *testing.T) {
	f := fileIn(t, NewDir(t.TempDir(), 1, nil), "a")
	must(t, errors.Join(f.Close(), os.Remove(f.disk.Name())))
	if good, _ := f.Recover(); good {
		t.Error("the file counts as good")
	}
	err := fill(f, 0, 1, 7, BlockSize)
	if _, missing := os.Stat(f.disk.Name()); !errors.Is(err, os.ErrClosed) || missing == nil {
		t.Errorf("the write returned %v, and the file is missing: %v", err, missing)
	}
}
