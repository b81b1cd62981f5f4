package files_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// copyOf is a guest on a shared disk. One goroutine acts for all of them.
type copyOf struct {
	fs  *files.FS
	top *files.File // the directory at which its files are mounted
}

// copies are the guests on one disk.
type copies struct {
	*process

	user *files.User
	all  []copyOf
}

// share opens the volume for the guests of a test, and stores their changes afterwards.
func (p *process) share(test func(*copies)) {
	ctx, stop := context.WithCancel(p.Context())
	v, done := p.open(ctx, volume.NewWriter())
	stopped := make(chan struct{})
	defer done()
	defer func() { <-stopped }()
	defer stop()
	go func() {
		defer close(stopped)
		_ = v.Run(ctx) // syncs return its error
	}()
	p.Volume = v
	test(&copies{process: p, user: &files.User{
		Shared: files.NewShared(), Life: ctx, Yield: func() {}, Block: func(do func()) { do() },
	}})
	p.must(v.Sync(ctx))
}

func (c *copies) locked(operation func()) {
	c.user.Lock(nil)
	defer c.user.Unlock()
	operation()
}

func (c *copies) join(mount files.Mount, writable bool) (joined copyOf) {
	joined.fs = files.New(files.Config{Limit: 1 << 30, Mounts: []files.Mount{mount}, Disk: files.Disk{
		Volume: c.Volume, Path: "/data", Writable: writable, Shared: c.user.Shared, Explain: c.Logf,
	}})
	c.locked(func() {
		c.must(joined.fs.Join())
		var err error
		joined.top, err = joined.fs.Root().Open(mount.Path[1:], files.How{})
		c.must(err)
	})
	return joined
}

// Each operation comes from any of several copies, which are also killed and restarted. All of them
// show what a directory of Linux has.
//
//test:later
func TestCopiesShareTheirFilesLikeProcessesOnLinux(t *testing.T) {
	sql, runs := sqltest.Open(t), 0
	rapid.Check(t, func(rt *rapid.T) {
		dir := t.TempDir()
		drawTree(rt, dir, 2)
		where := rapid.SampledFrom([]string{"/data", "/data/app", "/data/dist"}).Draw(rt, "mount")
		runs++
		p := &process{T: rt, sql: sql, name: fmt.Sprint("shop", runs), mount: files.Mount{Path: where, Image: files.PackDir(t, dir)}}
		w := files.NewTwins(rt, dir)
		p.share(func(c *copies) {
			for range 3 {
				c.all = append(c.all, c.join(p.mount, true))
			}
			for range rapid.IntRange(20, 100).Draw(rt, "steps") {
				n := rapid.IntRange(0, len(c.all)-1).Draw(rt, "copy")
				if rapid.IntRange(0, 19).Draw(rt, "killed") == 19 {
					w.CloseAllOf(c.all[n].fs)
					c.locked(func() { p.must(c.all[n].fs.Close()) })
					c.all[n] = c.join(p.mount, true)
				}
				w.Use(c.all[n].top)
				c.locked(w.Step)
				c.locked(w.CloseDeletedShippedFiles)
				for _, other := range c.all {
					w.Use(other.top)
					c.locked(w.Compare)
				}
			}
			for _, one := range c.all {
				w.CloseAllOf(one.fs)
				c.locked(func() { p.must(one.fs.Close()) })
			}
		})
		p.run(func(f *files.FS, top *files.File) {
			w.Use(top)
			defer w.Finish(f)
			w.Compare()
			w.Purge()
			if p.Used() > 0 {
				rt.Fatalf("after deleting all files, the volume has %d bytes", p.Used())
			}
		})
	})
}

// During a deploy, two releases with different files change one volume. Each shows what it would
// show if it had just started.
//
//test:later
func TestReleasesOnOneVolumeShowWhatARestartWould(t *testing.T) {
	sql, runs := sqltest.Open(t), 0
	rapid.Check(t, func(rt *rapid.T) {
		where := rapid.SampledFrom([]string{"/data", "/data/app", "/data/dist"}).Draw(rt, "mount")
		writable := rapid.Bool().Draw(rt, "writable")
		var mounts []files.Mount
		for range 2 {
			dir := t.TempDir()
			drawTree(rt, dir, 2)
			mounts = append(mounts, files.Mount{Path: where, Image: files.PackDir(t, dir)})
		}
		runs++
		p := &process{T: rt, sql: sql, name: fmt.Sprint("shop", runs)}
		p.share(func(c *copies) {
			c.all = []copyOf{c.join(mounts[0], writable), c.join(mounts[1], writable)}
			for range rapid.IntRange(10, 60).Draw(rt, "steps") {
				top := rapid.SampledFrom(c.all).Draw(rt, "release").top
				c.locked(func() { rt.Log(drawChange(rt, top)) })
				for n, running := range c.all {
					restarted := c.join(mounts[n], writable)
					c.locked(func() {
						if got, want := p.tree(running.top, "."), p.tree(restarted.top, "."); !maps.Equal(got, want) {
							rt.Fatalf("release %d shows\n%v\nand after a restart\n%v", n, got, want)
						}
						p.must(restarted.fs.Close())
					})
				}
			}
		})
	})
}

// drawChange changes some files, and describes that. Many of these changes are refused.
func drawChange(rt *rapid.T, top *files.File) string {
	path := rapid.StringMatching(`[a-d](/[a-d]){0,2}`)
	from, to, kind := path.Draw(rt, "from"), path.Draw(rt, "to"), rapid.IntRange(0, 6).Draw(rt, "change")
	var err error
	switch kind {
	case 0:
		err = top.Mkdir(from)
	case 1:
		err = errors.Join(top.Remove(from), top.RemoveDirectory(from))
	case 2, 3:
		err = top.Rename(from, top, to)
	case 4:
		err = top.Link(from, top, to)
	default:
		var f *files.File
		if f, err = top.Open(from, files.How{Create: true}); err == nil {
			_, _, err = f.Append([]byte(to))
			f.Close()
		}
	}
	return fmt.Sprintf("change %d of %s and %s: %v", kind, from, to, err)
}

// One process can't hold two sets of F_SETLK's locks, so this compares the other two scopes.
func TestLocksOfCopiesConflictAsOnLinux(t *testing.T) {
	sql, runs := sqltest.Open(t), 0
	rapid.Check(t, func(rt *rapid.T) {
		runs++
		p := &process{T: rt, sql: sql, name: fmt.Sprint("shop", runs)}
		p.share(func(c *copies) {
			dir := t.TempDir()
			mount := files.Mount{Path: "/data", Image: files.PackDir(t, dir)}
			c.all = []copyOf{c.join(mount, false), c.join(mount, false)}
			guests, linux := make([]*files.File, 4), make([]*os.File, 4)
			for range 60 {
				n := rapid.IntRange(0, len(guests)-1).Draw(rt, "descriptor")
				c.locked(func() {
					if guests[n] != nil && rapid.IntRange(0, 9).Draw(rt, "closes") < 9 {
						compareLock(rt, guests[n], linux[n])
						return
					}
					if guests[n] != nil {
						guests[n].Close()
						p.must(linux[n].Close())
					}
					var err, linuxErr error
					guests[n], err = c.all[n%2].top.Open("lock", files.How{Create: true})
					linux[n], linuxErr = os.OpenFile(filepath.Join(dir, "lock"), os.O_RDWR|os.O_CREATE, 0o600)
					p.must(errors.Join(err, linuxErr))
				})
			}
			for _, f := range linux {
				_ = f.Close() // it may be nil
			}
		})
	})
}

func compareLock(rt *rapid.T, guest *files.File, linux *os.File) {
	l := files.Lock{Kind: files.LockKind(rapid.IntRange(0, 2).Draw(rt, "kind")), Scope: files.OfFlock, To: math.MaxInt64}
	var want error
	if rapid.Bool().Draw(rt, "range") {
		l.Scope, l.From = files.OfDescriptor, rapid.Int64Range(0, 8).Draw(rt, "from")
		l.To = l.From + rapid.Int64Range(1, 6).Draw(rt, "length")
		want = unix.FcntlFlock(linux.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: int16(l.Kind), Start: l.From, Len: l.To - l.From})
	} else {
		want = unix.Flock(int(linux.Fd()), []int{unix.LOCK_SH, unix.LOCK_EX, unix.LOCK_UN}[l.Kind]|unix.LOCK_NB)
	}
	if got := guest.SetLock(l); errors.Is(got, files.ErrLocked) != errors.Is(want, unix.EAGAIN) || (got == nil) != (want == nil) {
		rt.Fatalf("%+v: got %v, Linux says %v", l, got, want)
	}
}
