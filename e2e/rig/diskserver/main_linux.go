package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

func main() {
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	if err := serve(os.Args[1], os.Args[2], os.Args[3]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1) //nolint:forbidigo // this is main
	}
}

func serve(name, path, size string) (err error) {
	bytes, err := strconv.ParseInt(size, 10, 64)
	if err != nil {
		return err
	}
	d := &disk{name: name, path: path, size: bytes / pageSize, limit: bytes / pageSize}
	d.root = d.newFile(syscall.S_IFDIR | 0o700)
	if err := d.mount(); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.unmount()) }()
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		if err := d.obey(lines.Text()); err != nil {
			return err
		}
		if _, err := os.Stdout.WriteString("\n"); err != nil {
			return err
		}
	}
	return lines.Err()
}

// disk is a mounted file system.
type disk struct {
	name, path string
	size       int64 // in pages, like limit and used

	mu          sync.Mutex // guards what follows, and all files
	root        *file
	limit, used int64
	fault       fault
}

// fault holds what happens to each kind of call.
type fault struct{ read, change, sync trouble }

// trouble delays calls, and then gives them a result.
type trouble struct {
	result  syscall.Errno
	delay   time.Duration
	failing float64 // a percentage of the calls that returns EIO instead
}

// hangs is the result of a call that waits until the fault ends.
const hangs = syscall.EINPROGRESS

// faults has the values of rig.DiskFault.
var faults = map[string]fault{
	"repair":     {},
	"hang":       {change: trouble{result: hangs}, sync: trouble{result: hangs}},
	"hang-syncs": {sync: trouble{result: hangs}},
	"fail":       {change: trouble{result: syscall.EIO}, sync: trouble{result: syscall.EIO}},
	"fail-syncs": {sync: trouble{result: syscall.EIO}},
	"read-only":  {change: trouble{result: syscall.EROFS}, sync: trouble{result: syscall.EROFS}},
}

func (d *disk) mount() error {
	cached := 24 * time.Hour // all changes pass through the kernel
	_, err := fs.Mount(d.path, d.root, &fs.Options{
		EntryTimeout: &cached, AttrTimeout: &cached, NegativeTimeout: &cached,
		MountOptions: fuse.MountOptions{
			FsName: d.name, DirectMountStrict: true, DirectMountFlags: syscall.MS_NOATIME, DisableXAttrs: true,
		},
	})
	return err
}

// unmount also ends the calls that hang.
func (d *disk) unmount() error { return syscall.Unmount(d.path, syscall.MNT_FORCE|syscall.MNT_DETACH) }

func (d *disk) obey(command string) error {
	if number, ok := strings.CutPrefix(command, "lose-power "); ok {
		seed, err := strconv.ParseUint(number, 10, 64)
		if err != nil {
			return err
		}
		return d.losePower(seed)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if values, ok := strings.CutPrefix(command, "degrade "); ok {
		return d.fault.degrade(values)
	}
	switch command {
	case "fill":
		d.limit = d.used
	case "free":
		d.limit = d.size
	case "sync":
		d.root.syncAll()
	default:
		next, ok := faults[command]
		if !ok {
			return fmt.Errorf("unknown command %q", command)
		}
		d.fault = next
	}
	return nil
}

// degrade takes the arguments of rig.Disk.Degrade.
func (f *fault) degrade(values string) error {
	var (
		call string
		next trouble
	)
	if _, err := fmt.Sscan(values, &call, &next.delay, &next.failing); err != nil {
		return fmt.Errorf("read %q: %w", values, err)
	}
	t, ok := map[string]*trouble{"reads": &f.read, "writes": &f.change, "syncs": &f.sync}[call]
	if !ok {
		return fmt.Errorf("unknown kind of call %q", call)
	}
	*t = next
	return nil
}

// losePower mounts the disk again, because the kernel must forget what it has cached.
func (d *disk) losePower(seed uint64) error {
	if err := d.unmount(); err != nil {
		return err
	}
	random := rand.New(rand.NewPCG(seed, 0))
	d.mu.Lock()
	d.used, d.fault = 0, fault{}
	d.root = d.root.afterPowerFailure(func() bool { return seed != 0 && random.IntN(2) == 0 })
	d.mu.Unlock()
	return d.mount()
}

// change calls do with the lock held, unless the fault prevents that.
func (d *disk) change(ctx context.Context, do func() syscall.Errno) syscall.Errno {
	d.mu.Lock()
	defer d.mu.Unlock()
	if errno := d.await(ctx, &d.fault.change); errno != 0 {
		return errno
	}
	return do()
}

// await returns the result of a trouble, and releases the lock for as long as the call waits. The
// kernel lets no process exit before its calls are answered, so a kill ends the wait.
func (d *disk) await(ctx context.Context, t *trouble) syscall.Errno {
	for began := time.Now(); t.result == hangs || time.Since(began) < t.delay; {
		pause := 50 * time.Millisecond
		if t.result != hangs {
			pause = min(pause, t.delay-time.Since(began))
		}
		d.mu.Unlock()
		<-time.After(pause)
		killed := callerWasKilled(ctx)
		d.mu.Lock()
		if killed {
			return syscall.EINTR
		}
	}
	if 100*rand.Float64() < t.failing {
		return syscall.EIO
	}
	return t.result
}

// callerWasKilled reports whether SIGKILL is pending for the calling thread. The context can't
// tell: it ends at the first signal of any kind, and Go's scheduler sends many.
func callerWasKilled(ctx context.Context) bool {
	caller, _ := fuse.FromContext(ctx)
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", caller.Pid))
	if err != nil {
		return true
	}
	_, rest, _ := strings.Cut(string(status), "SigPnd:")
	var pending uint64
	_, err = fmt.Sscanf(rest, "%x", &pending)
	return err != nil || pending&(1<<(syscall.SIGKILL-1)) != 0
}
