package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// slowDisk is a FUSE file system in memory with a configurable latency of fsync. As with a real
// disk, waiting needs no CPU time.
type slowDisk struct {
	*fs.LoopbackNode

	syncs *atomic.Int64 // latency of fsync, in nanoseconds
}

var (
	_ fs.NodeFsyncer     = (*slowDisk)(nil)
	_ fs.NodeWrapChilder = (*slowDisk)(nil)
)

// WrapChild applies the latency to all files.
func (d *slowDisk) WrapChild(_ context.Context, below fs.InodeEmbedder) fs.InodeEmbedder {
	return &slowDisk{LoopbackNode: below.(*fs.LoopbackNode), syncs: d.syncs} //nolint:forcetypeassert // the only type it creates
}

// Fsync waits for the configured time.
func (d *slowDisk) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	// Go's timers are too inaccurate, and so are threads with the default timer slack.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0); err != nil {
		return fs.ToErrno(err)
	}
	held := unix.NsecToTimespec(d.syncs.Load())
	err := unix.Nanosleep(&held, &held)
	for errors.Is(err, unix.EINTR) { // interrupted by a signal of Go's scheduler
		err = unix.Nanosleep(&held, &held)
	}
	return fs.ToErrno(err)
}

// serveSlowDisk mounts a slow disk at "MEMORY:MOUNTPOINT" until in ends. Each line of in sets the
// latency of fsync in nanoseconds, and is confirmed with an empty line.
//
// It runs in a separate process with real-time priority, because a real disk doesn't compete for
// CPU time.
func serveSlowDisk(at string, in io.Reader, out io.Writer) error {
	memory, mounted, _ := strings.Cut(at, ":")
	if err := beforeOthers(); err != nil {
		return err
	}
	root := fs.LoopbackRoot{Path: memory}
	disk := &slowDisk{LoopbackNode: &fs.LoopbackNode{RootData: &root}, syncs: new(atomic.Int64)}
	root.RootNode = disk
	known := time.Hour // the kernel may cache everything, because there are no other writers
	server, err := fs.Mount(mounted, disk, &fs.Options{
		EntryTimeout: &known, AttrTimeout: &known,
		MountOptions: fuse.MountOptions{
			DirectMountStrict: true, FsName: "slow",
			DisableXAttrs: true, // otherwise the kernel requests an attribute for each write
		},
	})
	if err != nil {
		return fmt.Errorf("mount the simulated disk, which needs root: %w", err)
	}
	for lines := bufio.NewScanner(in); lines.Scan(); {
		held, err := strconv.ParseInt(lines.Text(), 10, 64)
		if err == nil {
			disk.syncs.Store(held)
			_, err = fmt.Fprintln(out)
		}
		if err != nil {
			return errors.Join(err, server.Unmount())
		}
	}
	return server.Unmount()
}

// beforeOthers gives all threads of this process real-time priority.
func beforeOthers() error {
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return err
	}
	for _, t := range threads {
		id, err := strconv.Atoi(t.Name())
		if err != nil {
			return err
		}
		if err := unix.SchedSetAttr(id, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_FIFO,
			Priority: 1}, 0); err != nil {
			return fmt.Errorf("set the real-time priority: %w", err)
		}
	}
	return nil
}

// slowDiskOf mounts a disk on which it takes the given time to append a small record and sync it.
func slowDiskOf(b *bench, sync time.Duration) string {
	memory, mounted := inMemory(b), b.TempDir()
	self, err := os.Executable()
	if err != nil {
		b.Fatal(err)
	}
	cmd := exec.Command(self, "-serve-slow-disk", memory+":"+mounted)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		b.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := errors.Join(in.Close(), cmd.Wait()); err != nil {
			b.Errorf("unmount %s: %v", mounted, err)
		}
	})
	answers := bufio.NewReader(out)
	hold := func(held time.Duration) {
		if _, err := fmt.Fprintln(in, held.Nanoseconds()); err != nil {
			b.Fatal(err)
		}
		if _, err := answers.ReadString('\n'); err != nil {
			b.Fatal(fmt.Errorf("the simulated disk failed: %w", err))
		}
	}
	held := sync / 2
	hold(held)
	for range 5 { // subtract the overhead of the call
		held += sync - syncTime(b, mounted)
		hold(held)
	}
	return mounted
}
