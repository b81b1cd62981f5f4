package main

import (
	"cmp"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

func init() {
	same("file-replaced-while-open", func() string {
		d := newDir()
		f := must(os.Open(put(d+"config", "first")))
		defer f.Close()
		return say(os.Rename(put(d+"draft", "second"), d+"config"), get(d+"config"), string(must(io.ReadAll(f))), get(d+"draft"))
	})
	same("file-entries-of-linux", func() string {
		d := newDir()
		for n := range 40 {
			put(d+strings.Repeat("n", 1+6*n), "")
		}
		fd := must(syscall.Open(d, syscall.O_RDONLY, 0))
		defer syscall.Close(fd)
		list := func(size int) (names []string, kinds []uint8) {
			for buf := make([]byte, size+280); ; {
				n := must(unix.ReadDirent(fd, buf[:size]))
				if n == 0 {
					return slices.Sorted(slices.Values(names)), slices.Compact(slices.Sorted(slices.Values(kinds)))
				}
				for at := 0; at < n; {
					e := (*syscall.Dirent)(unsafe.Pointer(&buf[at]))
					at, kinds = at+int(e.Reclen), append(kinds, e.Type)
				}
				_, _, names = unix.ParseDirent(buf[:n], -1, names)
			}
		}
		made := say(os.Mkdir(d+"dir", 0o700), os.Symlink("dir", d+"link"), errOf(syscall.ReadDirent(fd, make([]byte, 8))))
		small, kinds := list(280)
		must(syscall.Seek(fd, 0, io.SeekStart))
		large, _ := list(8192)
		return say(made, len(small), small[:4], kinds, slices.Equal(small, large), errOf(syscall.Getdents(999, make([]byte, 280))))
	})
	same("file-status-of-linux", func() string {
		name := put(newDir()+"a", "text")
		changed := os.Chtimes(name, time.Unix(5, 0), time.Unix(7, 8))
		st := must(os.Stat(name)).Sys().(*syscall.Stat_t)
		return say(changed, st.Mtim.Nano(), st.Atim.Sec > 0, st.Ctim.Sec > 0, st.Blksize > 0, st.Blocks*512 >= 4)
	})
	same("file-holes", func() string {
		f, tail := must(os.Create(newDir()+"holes")), make([]byte, 3)
		defer f.Close()
		must(f.WriteAt([]byte("xyz"), 2<<20))
		return say(f.Truncate(2<<20+1), f.Truncate(3<<20), errOf(f.ReadAt(tail, 2<<20)), tail, os.Remove(f.Name()))
	})
	same("file-times", func() string {
		name, then := put(newDir()+"dated", ""), time.Unix(1e9, 42)
		return say(os.Chtimes(name, then, then), must(os.Stat(name)).ModTime())
	})
	same("file-errors", func() string {
		d := newDir()
		return say(get(d+"missing"), get(d), get(put(d+"file", "")+"/below"), cause(os.Remove(d)), get(""), cause(errOf(os.Stat(""))),
			os.Symlink("loop", d+"loop"), get(d+"loop"), syscall.Fsync(999), syscall.Fdatasync(999))
	})
	same("file-absolute-link", func() string {
		d := newDir()
		return say(os.Symlink(must(filepath.Abs(put(d+"target", "found"))), d+"link"), get(d+"link"), modeOf(d+"link"))
	})
	same("file-parent-of-link", func() string {
		d, start := must(filepath.Abs(newDir()))+"/", must(os.Getwd())
		defer os.Chdir(start)
		put(d+"notes", "outer")
		return say(os.MkdirAll(d+"releases/7", 0o700), os.Symlink("releases/7", d+"current"), get(put(d+"current/../notes", "inner")),
			get(d+"notes"), get(d+"missing/../notes"), get(d+"notes/."), get("/../.."+d+"notes"), os.MkdirAll(d+"current/../8/.", 0o700),
			os.Chdir(d+"current"), filepath.Base(must(syscall.Getwd())), os.Remove(d+"current"), get("../notes"),
			os.Rename("../notes", "../8/notes"), get(d+"releases/8/notes"), os.RemoveAll("../8"), get(d+"notes"), cause(os.Chdir("")))
	})
	same("file-listing-during-changes", func() string {
		d, visits := newDir(), map[string]int{}
		for n := range 300 {
			put(d+say(n), "")
		}
		dir := must(os.Open(d))
		defer dir.Close()
		for range 1000 {
			names, err := dir.Readdirnames(1)
			if err != nil {
				break
			}
			visits[names[0]]++
			must(0, os.Rename(put(d+"../next-of-listing", ""), d+names[0]))
		}
		return say(len(visits), slices.Max(slices.Collect(maps.Values(visits))))
	})
	same("file-modes", func() string {
		d := newDir()
		f := must(os.OpenFile(d+"key", os.O_CREATE|os.O_WRONLY|os.O_SYNC, 0o640))
		defer f.Close()
		return say(modeOf(d), modeOf(put(d+"key", "")), f.Chmod(0), must(f.Stat()).Mode(), errOf(f.WriteString("synced")),
			os.Chmod(d+"key", 0o751|os.ModeSetuid), modeOf(d+"key"), os.Mkdir(d+"all", 0o777|os.ModeSticky), modeOf(d+"all"),
			must(must(os.ReadDir(d))[1].Info()).Mode(), cause(os.Chmod(d+"missing", 0)), os.Chown(d, os.Getuid(), -1),
			unix.Access(d+"key", unix.X_OK), unix.Access(put(d+"plain", ""), unix.X_OK), modeOf(d+"plain"))
	})
	same("file-modes-in-root", func() string {
		root := must(os.OpenRoot(newDir()))
		defer root.Close()
		return say(root.Mkdir("dir", 0o770), must(root.Stat("dir")).Mode(), root.WriteFile("file", nil, 0o666),
			must(root.Stat("file")).Mode(), root.Chmod("file", 0o400), must(root.Stat("file")).Mode())
	})
	same("file-umask", func() string { return say(syscall.Umask(0o027), modeOf(put(newDir()+"file", "")), unix.Umask(0o022)) })
	same("file-devices", func() string {
		zero, random, b := must(os.Open("/dev/zero")), must(os.Open("/dev/urandom")), [16]byte{1}
		defer zero.Close()
		defer random.Close()
		return say(get(put(os.DevNull, "gone")), modeOf(os.DevNull), must(zero.Read(b[:])), say(b), must(random.Read(b[:])),
			b != [16]byte{}, errOf(zero.WriteString("x")), zero.Sync(), put("/dev/stderr", ""))
	})
	differs("file-room", probe{
		Why: "the sizes are those of the volume and of scratch", Here: "268435456 268435456 true 1073741824",
	}, func() string {
		var before, scratch syscall.Statfs_t
		var after unix.Statfs_t
		f := must(os.Create(newDir() + "file"))
		defer f.Close()
		return say(syscall.Statfs(".", &before), f.Truncate(1<<20), unix.Fstatfs(int(f.Fd()), &after),
			syscall.Statfs(os.TempDir(), &scratch), say(int64(before.Blocks)*before.Bsize, int64(after.Blocks)*after.Bsize,
				after.Bavail > 0 && after.Bavail < after.Blocks, int64(scratch.Blocks)*scratch.Bsize))
	})
	differs("file-rename-from-tmp", probe{
		Why: "an error, as with a volume of Docker", Here: "invalid cross-device link", Log: "set TMPDIR",
	}, func() string { return cause(os.Rename(put(os.TempDir()+"/moved", ""), newDir()+"moved")) })
	differs("file-packed-time", probe{
		Why: "equal files must give an equal release, and net/http takes this time as unknown", Here: "packed 1970-01-01",
	}, func() string {
		name := cmp.Or(os.Getenv("PROBE_FILES"), "/packed") + "/page.txt"
		return say(get(name), must(os.Stat(name)).ModTime())
	})
	differs("file-name-not-utf8", probe{Why: "an error, as on macOS", Here: "invalid or incomplete multibyte"},
		func() string { return cause(os.WriteFile(newDir()+"\xff", nil, 0o600)) })
}

func modeOf(name string) os.FileMode { return must(os.Lstat(name)).Mode() }
