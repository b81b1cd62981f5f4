//go:build linux

package files

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// linuxErrors are the errors that Linux returns in the same situation.
var linuxErrors = map[Error]syscall.Errno{
	ErrNotExist: syscall.ENOENT, ErrExist: syscall.EEXIST, ErrNotDirectory: syscall.ENOTDIR, ErrIsDirectory: syscall.EISDIR,
	ErrNotEmpty: syscall.ENOTEMPTY, ErrLoop: syscall.ELOOP, ErrInvalid: syscall.EINVAL, ErrNotPermitted: syscall.EPERM,
}

// twins are a guest's file system and a directory of Linux, to which a test does the same.
type twins struct {
	*rapid.T

	dir   string
	guest *File
	open  []twinFile
	// toPack means that the directory will be packed, which separates files with several names.
	toPack bool
}

type twinFile struct {
	guest *File
	linux *os.File
}

// same fails if the guest's result differs from that of Linux.
func (w *twins) same(what string, got error, want error) bool {
	var code syscall.Errno
	if failed, ok := errors.AsType[Error](got); ok {
		if code = linuxErrors[failed]; code == 0 {
			w.Fatalf("%s: %v", what, got)
		}
	}
	var linux syscall.Errno
	errors.As(want, &linux)
	if code != linux {
		w.Fatalf("%s: got %v, Linux says %v", what, got, want)
	}
	return got == nil
}

func (w *twins) path(label string) string {
	names := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c", "d", ".", ".."}), 0, 3).Draw(w.T, label)
	names = append(names, rapid.SampledFrom([]string{"a", "b", "c", "d"}).Draw(w.T, label))
	path := strings.Join(names, "/")
	if rapid.IntRange(0, 9).Draw(w.T, "slash") == 0 {
		path += "/"
	}
	return path
}

// stays returns false if a path leaves the directory, which Linux would allow.
func (w *twins) stays(path string) bool {
	_, err := w.guest.Lookup(path, true)
	_, plain := w.guest.Lookup(path, false)
	return !errors.Is(err, ErrNotPermitted) && !errors.Is(plain, ErrNotPermitted)
}

func (w *twins) step() {
	path := w.path("path")
	if !w.stays(path) {
		return
	}
	linux := w.dir + "/" + path
	switch op := rapid.IntRange(0, 13).Draw(w.T, "op"); op {
	case 0:
		w.same("mkdir "+path, w.guest.Mkdir(path), syscall.Mkdir(linux, 0o755))
	case 1:
		w.same("unlink "+path, w.guest.Remove(path), syscall.Unlink(linux))
	case 2:
		w.same("rmdir "+path, w.guest.RemoveDirectory(path), syscall.Rmdir(linux))
	case 3, 4:
		to := w.path("to")
		if w.stays(to) {
			got, want := w.guest.Rename(path, w.guest, to), syscall.Rename(linux, w.dir+"/"+to)
			slash := strings.HasSuffix(path, "/") || strings.HasSuffix(to, "/")
			if slash && errors.Is(got, ErrNotDirectory) && errors.Is(want, syscall.ENOTEMPTY) {
				return // Linux 7.3 first checks whether the target contains the file, older versions check the slash
			}
			w.same("rename "+path+" "+to, got, want)
		}
	case 5:
		to := w.path("to")
		if w.stays(to) && !w.toPack {
			w.same("link "+path+" "+to, w.guest.Link(path, w.guest, to), syscall.Link(linux, w.dir+"/"+to))
		}
	case 6:
		target := strings.TrimSuffix(strings.ReplaceAll(w.path("target"), "..", "a"), "/")
		w.same("symlink "+target+" "+path, w.guest.Symlink(target, path), syscall.Symlink(target, linux))
	case 7, 8, 9:
		how := How{
			Follow: rapid.Bool().Draw(w.T, "follow"), Create: rapid.Bool().Draw(w.T, "create"),
			Truncate: rapid.IntRange(0, 4).Draw(w.T, "truncate") == 0, Exclusive: rapid.IntRange(0, 4).Draw(w.T, "exclusive") == 0,
		}
		flags := os.O_RDWR
		for flag, set := range map[int]bool{
			syscall.O_NOFOLLOW: !how.Follow, os.O_CREATE: how.Create, os.O_TRUNC: how.Truncate, os.O_EXCL: how.Exclusive && how.Create,
		} {
			if set {
				flags |= flag
			}
		}
		guest, err := w.guest.Open(path, how)
		if err == nil && guest.Info().Kind == Directory { // Linux opens directories only for reading
			guest.Close()
			return
		}
		file, wanted := os.OpenFile(linux, flags, 0o644)
		if w.same(fmt.Sprintf("open %s %+v", path, how), err, wanted) {
			w.open = append(w.open, twinFile{guest, file})
		}
	default:
		if len(w.open) > 0 {
			w.change(rapid.IntRange(0, len(w.open)-1).Draw(w.T, "file"), op)
		}
	}
}

const closeFile = 11

// change changes an open file.
func (w *twins) change(n, op int) {
	file := w.open[n]
	switch op {
	case 10:
		size := rapid.Int64Range(0, 5*blockSize).Draw(w.T, "size")
		w.same("truncate", file.guest.SetSize(size), file.linux.Truncate(size))
	case closeFile:
		file.guest.Close()
		_ = file.linux.Close()
		w.open = slices.Delete(w.open, n, n+1)
	default:
		at := rapid.Int64Range(0, 5*blockSize).Draw(w.T, "at")
		b := bytes.Repeat([]byte{byte(1 + at%100)}, rapid.IntRange(1, 3*blockSize).Draw(w.T, "length"))
		_, err := file.guest.Write(b, at)
		_, wanted := file.linux.WriteAt(b, at)
		w.same("write", err, wanted)
	}
}

// compare compares the whole trees and all open files.
func (w *twins) compare() {
	var walk func(dir *File, path string)
	walk = func(dir *File, path string) {
		var names []string
		for from, more := uint64(0), true; more; { // one by one, to test the positions
			more = false
			_ = dir.List(from, func(e Entry) bool {
				names = append(names, e.Name)
				from, more = e.Next, true
				return false
			})
		}
		slices.Sort(names)
		entries, err := os.ReadDir(path)
		if err != nil {
			w.Fatal(err)
		}
		var want []string
		for _, e := range entries {
			want = append(want, e.Name())
		}
		if !slices.Equal(names, want) {
			w.Fatalf("%s has %q, want %q", path, names, want)
		}
		for _, name := range names {
			info, err := dir.Lookup(name, false)
			if err != nil {
				w.Fatal(err)
			}
			var linux syscall.Stat_t
			if err := syscall.Lstat(filepath.Join(path, name), &linux); err != nil {
				w.Fatal(err)
			}
			if info.Kind == Link {
				target, _ := dir.ReadLink(name)
				if want, _ := os.Readlink(filepath.Join(path, name)); target != want {
					w.Fatalf("%s/%s leads to %q, want %q", path, name, target, want)
				}
				continue
			}
			file, err := dir.Open(name, How{})
			if err != nil {
				w.Fatal(err)
			}
			got := file.Info()
			links := uint64(linux.Nlink) //nolint:unconvert // it has 32 bits on arm64
			if got.Inode != info.Inode || info.Kind == Regular && (got.Size != linux.Size || got.Links != links) {
				w.Fatalf("%s/%s is %+v, then %+v, want %+v", path, name, info, got, linux)
			}
			if info.Kind == Directory {
				walk(file, filepath.Join(path, name))
			} else {
				b := make([]byte, info.Size)
				_, _ = file.Read(b, 0)
				if want, _ := os.ReadFile(filepath.Join(path, name)); !bytes.Equal(b, want) {
					w.Fatalf("%s/%s has other content", path, name)
				}
			}
			file.Close()
		}
	}
	walk(w.guest, w.dir)
	for _, file := range w.open {
		b, want := make([]byte, 8*blockSize), make([]byte, 8*blockSize)
		n, _ := file.guest.Read(b, 0)
		wanted, _ := file.linux.ReadAt(want, 0)
		if n != wanted || !bytes.Equal(b, want) {
			w.Fatal("an open file has other content")
		}
	}
}

// A guest's file system behaves like Linux, whatever the guest does to packed and new files.
func TestFilesBehaveLikeLinux(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		dir := t.TempDir()
		w := &twins{T: rt, dir: dir, toPack: true}
		empty := New(Config{Limit: mib, Dir: t.TempDir()})
		w.guest = empty.Root()
		_ = w.guest.RemoveDirectory("tmp")
		before := empty.Used()
		build := rapid.IntRange(0, 30).Draw(rt, "steps before packing")
		for range build {
			w.step()
		}
		w.compare()
		purge(w.T, w.guest)
		for len(w.open) > 0 {
			w.change(0, closeFile)
		}
		if now := empty.Used(); now != before {
			w.Fatalf("deleted files take %d bytes", now-before)
		}
		w.finish(empty)

		w.toPack = false
		image := packDir(t, dir)
		f := New(Config{Limit: 4 * mib, Dir: t.TempDir(), Mounts: []Mount{{Path: "/", Image: image}}})
		w.guest = f.Root()
		_ = w.guest.RemoveDirectory("tmp")
		for range rapid.IntRange(1, 60).Draw(rt, "steps") {
			w.step()
		}
		w.compare()
		purge(w.T, w.guest)
		w.finish(f)
	})
}

// Opening an empty file with O_TRUNC left its time as it was, so a heartbeat file looked stale.
func TestOperationsRenewTheSameTimesAsOnLinux(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		f := New(Config{Limit: 4 * mib, Dir: t.TempDir()})
		w := &twins{T: rt, dir: t.TempDir(), guest: f.Root()}
		defer w.finish(f)
		for range rapid.IntRange(50, 200).Draw(rt, "steps") {
			w.walk(w.age)
			w.step()
			w.walk(w.compareAge)
		}
	})
}

// walk visits all paths, apart from symbolic links.
func (w *twins) walk(visit func(path string) error) {
	err := fs.WalkDir(os.DirFS(w.dir), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.Type() == fs.ModeSymlink {
			return err
		}
		return visit(path)
	})
	if err != nil {
		w.Fatal(err)
	}
}

var longAgo = time.Unix(1e9, 0)

func (w *twins) age(path string) error {
	return errors.Join(
		w.guest.SetTimesAt(path, false, Unchanged, longAgo.UnixNano()),
		os.Chtimes(filepath.Join(w.dir, path), longAgo, longAgo))
}

func (w *twins) compareAge(path string) error {
	linux, err := os.Stat(filepath.Join(w.dir, path))
	if err != nil {
		return err
	}
	info, err := w.guest.Lookup(path, false)
	if err != nil {
		return err
	}
	if got, want := time.Unix(0, info.Modified), linux.ModTime(); got.Equal(longAgo) != want.Equal(longAgo) {
		return fmt.Errorf("%s was modified at %s, and on Linux at %s", path, got, want)
	}
	return nil
}

// purge deletes everything in a directory while it lists the entries.
func purge(t *rapid.T, dir *File) {
	for from, more := uint64(0), true; more; {
		var entry Entry
		more = false
		_ = dir.List(from, func(e Entry) bool {
			entry, from, more = e, e.Next, true
			return false
		})
		if !more {
			return
		}
		remove := dir.Remove
		if entry.Kind == Directory {
			sub, err := dir.Open(entry.Name, How{})
			if err != nil {
				t.Fatal(err)
			}
			purge(t, sub)
			sub.Close()
			remove = dir.RemoveDirectory
		}
		if err := remove(entry.Name); err != nil {
			t.Fatalf("delete %s: %v", entry.Name, err)
		}
	}
}

// finish closes all files.
func (w *twins) finish(f *FS) {
	for _, file := range w.open {
		file.guest.Close()
		_ = file.linux.Close()
	}
	w.open = nil
	if len(f.open) != 1 {
		w.Fatalf("%d files are open", len(f.open))
	}
	if err := f.Close(); err != nil {
		w.Fatal(err)
	}
}
