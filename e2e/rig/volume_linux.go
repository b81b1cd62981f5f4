package rig

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// volumes counts the volumes of this process, to give them unique names.
var volumes atomic.Uint32

// Volume is a tmpfs for the data of one node, to simulate a full disk.
type Volume struct {
	t    T
	path string
	size uint64
}

// NewVolume mounts a volume at path, which must not exist. After the test, the files are still
// there, so create the volume before the cluster that uses it.
//
// It returns an error if this process may not mount file systems, and fails the test if anything
// else goes wrong.
func NewVolume(t T, path string, size uint64) (*Volume, error) {
	t.Helper()
	name, err := newMountPoint(t, path)
	if err != nil {
		return nil, err
	}
	if err := unix.Mount(name, path, "tmpfs", 0, fmt.Sprintf("mode=0700,size=%d", size)); err != nil {
		return nil, errors.Join(fmt.Errorf("mount a file system at %s: %w", path, err), os.Remove(path))
	}
	// A process that another test has just forked may still have a file of the volume open.
	t.Cleanup(func() { keepFiles(t, path, func() error { return unix.Unmount(path, unix.MNT_DETACH) }) })
	return &Volume{t: t, path: path, size: size}, nil
}

// Path returns the mount point.
func (v *Volume) Path() string { return v.path }

// Fill makes the volume full, by shrinking it to its current content.
func (v *Volume) Fill() { v.Leave(0) }

// Leave leaves that many free bytes, by shrinking the volume.
func (v *Volume) Leave(free uint64) {
	v.t.Helper()
	Wait(v.t, "the volume to shrink", 5*time.Second, func() error {
		var now unix.Statfs_t
		if err := unix.Statfs(v.path, &now); err != nil {
			return fmt.Errorf("%s: %w", v.path, err)
		}
		return v.resize((now.Blocks-now.Bfree)*uint64(now.Bsize) + free) // fails if the content has grown
	})
}

// Free restores the original size.
func (v *Volume) Free() {
	v.t.Helper()
	if err := v.resize(v.size); err != nil {
		v.t.Fatal(err)
	}
}

func (v *Volume) resize(size uint64) error {
	// A size of 0 would mean no limit.
	if err := unix.Mount("", v.path, "", unix.MS_REMOUNT, fmt.Sprintf("size=%d", max(size, 1))); err != nil {
		return fmt.Errorf("resize %s to %d bytes: %w", v.path, size, err)
	}
	return nil
}

// newMountPoint creates a directory, and returns a name for the file system that is mounted there.
func newMountPoint(t T, path string) (string, error) {
	t.Helper()
	if os.Geteuid() != 0 {
		return "", fmt.Errorf("mounting needs root, but this is user %d", os.Geteuid())
	}
	unmountOrphans(t)
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("wasmatrix-%d-volume%d", os.Getpid(), volumes.Add(1)), nil
}

// keepFiles replaces a mounted file system with a copy of its content.
func keepFiles(t T, path string, unmount func() error) {
	kept := path + ".kept"
	err := filepath.WalkDir(path, func(file string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type() == fs.ModeSocket { // CopyFS rejects it
			return os.Remove(file)
		}
		return err
	})
	if err != nil {
		t.Errorf("remove the sockets: %v", err)
	}
	if err := errors.Join(os.CopyFS(kept, os.DirFS(path)), unmount(), os.Remove(path), os.Rename(kept, path)); err != nil {
		t.Errorf("replace %s with a copy: %v", path, err)
	}
}

// unmountOrphans unmounts the volumes and disks of test processes that were killed.
func unmountOrphans(t T) {
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(mounts)) {
		if words := strings.Fields(line); len(words) > 2 && orphaned(words[0]) {
			if err := unix.Unmount(words[1], unix.MNT_DETACH); err != nil {
				t.Logf("%s: %v", words[1], err) // another process may have unmounted it
			}
		}
	}
}
