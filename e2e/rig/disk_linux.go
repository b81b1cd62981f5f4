package rig

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// NewDisk mounts a disk at path, which must not exist. After the test, the files are still there,
// so create the disk before the cluster that uses it.
//
// It returns an error if this process may not mount FUSE file systems, and fails the test if
// anything else goes wrong.
func NewDisk(t T, path string, size uint64) (*Disk, error) {
	t.Helper()
	name, err := newMountPoint(t, path)
	if err != nil {
		return nil, err
	}
	server := exec.Command(buildDiskServer(t), name, path, strconv.FormatUint(size, 10))
	var complaints bytes.Buffer
	server.Stderr = &complaints
	server.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // it must outlive a killed test, to unmount
	d := &Disk{t: t, path: path}
	if d.commands, err = server.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if d.answers, err = server.StdoutPipe(); err != nil {
		t.Fatal(err)
	}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	unmount := func() error {
		if err := errors.Join(d.commands.Close(), server.Wait()); err != nil {
			return fmt.Errorf("simulate a disk with FUSE: %w: %s", err, &complaints)
		}
		return nil
	}
	if err := d.send("sync"); err != nil {
		return nil, errors.Join(unmount(), err, os.Remove(path))
	}
	t.Cleanup(func() {
		d.Repair()
		keepFiles(t, path, unmount)
	})
	return d, nil
}

// DropCaches makes the kernel read the disk's files again, as on a host that is short of memory.
func (d *Disk) DropCaches() {
	err := filepath.WalkDir(d.path, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			err = dropCache(path)
		}
		if errors.Is(err, fs.ErrNotExist) { // the node has deleted it
			return nil
		}
		return err
	})
	if err != nil {
		d.t.Errorf("drop the caches of the disk at %s: %v", d.path, err)
	}
}

func dropCache(path string) error {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return errors.Join(unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED), unix.Close(fd))
}

func buildDiskServer(t T) string {
	t.Helper()
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(t.TempDir(), "diskserver")
	if err := build(filepath.Join(root, "e2e", "rig", "diskserver"), binary, "CGO_ENABLED=0", "-trimpath"); err != nil {
		t.Fatal(err)
	}
	return binary
}
