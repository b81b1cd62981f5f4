package files

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
)

func heap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// Whatever a guest fills its files with, it reaches its limit before the node's memory suffers.
func TestGuestReachesItsLimitFirst(t *testing.T) {
	const limit = 64 * mib
	for name, fill := range map[string]func(g guest, n int) error{
		"empty files": func(g guest, n int) error {
			f, err := g.Open(fmt.Sprint(n), How{Create: true})
			if err == nil {
				f.Close()
			}
			return err
		},
		"long names": func(g guest, n int) error { return g.Mkdir(fmt.Sprintf("%0*d", maxName, n)) },
		"names of one file": func(g guest, n int) error {
			if n == 0 {
				g.write("file", "")
			}
			return g.Link("file", g.File, fmt.Sprint(n))
		},
		"links":        func(g guest, n int) error { return g.Symlink(strings.Repeat("a", maxPath), fmt.Sprint(n)) },
		"sparse files": func(g guest, n int) error { return g.open(fmt.Sprint(n), How{Create: true}).SetSize(64 * mib) },
		"one sparse file": func(g guest, n int) error {
			f := g.open("file", How{Create: true})
			defer f.Close()
			return f.SetSize(int64(n) * 64 * mib)
		},
		"blocks far apart": func(g guest, n int) error {
			f := g.open("file", How{Create: true})
			defer f.Close()
			_, err := f.Write([]byte("x"), int64(n)*mib)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := newGuest(t, limit)
			before, n := heap(), 0
			var err error
			for ; err == nil; n++ {
				err = fill(g, n)
			}
			after := heap()
			t.Logf("%d steps, %d KiB of memory", n, (after-min(after, before))>>10)
			if !errors.Is(err, ErrNoSpace) || after > before+limit/5 {
				t.Errorf("after %d steps: %v, and %d MiB of memory", n, err, (after-before)/mib)
			}
			runtime.KeepAlive(g.fs)
		})
	}
}

func TestDeepDirectories(t *testing.T) {
	g := newGuest(t, 8*mib)
	dir := g.fs.Root()
	depth := 0
	for ; dir.Mkdir("d") == nil; depth++ {
		next, err := dir.Open("d", How{})
		if err != nil {
			t.Fatal(err)
		}
		dir.Close()
		dir = next
	}
	if depth < 1000 {
		t.Errorf("only %d directories", depth)
	}
	if err := g.Rename("d", dir, "d"); !errors.Is(err, ErrNoSpace) && !errors.Is(err, ErrInvalid) {
		t.Errorf("moving a directory into itself: %v", err)
	}
}

func TestGuestKeepsItsDataWhenTheSpaceIsUsedUp(t *testing.T) {
	g := newGuest(t, mib)
	g.write("kept", "old")
	full := g.open("full", How{Create: true})
	n, err := full.Write(bytes.Repeat([]byte("x"), 2*mib), 0)
	if !errors.Is(err, ErrNoSpace) || int64(n) != full.Info().Size || n < mib*9/10 {
		t.Fatalf("wrote %d bytes of %d: %v", n, full.Info().Size, err)
	}
	for _, err := range []error{g.Rename("kept", g.File, "full"), g.Mkdir("dir"), full.SetSize(10 * mib)} {
		g.want(err, ErrNoSpace)
	}
	if g.read("kept") != "old" {
		t.Error("other files changed")
	}
	g.want(g.Remove("full"), nil)
	full.Close()
	g.want(g.Rename("kept", g.File, "full"), nil)
	left, err := os.ReadDir(g.fs.scratch.dir)
	if err != nil || len(left) > 0 {
		t.Errorf("the host's directory has %v, %v", left, err)
	}
}

func TestGuestsLeaveSpaceOnTheDisk(t *testing.T) {
	full := false
	fs := New(Config{Limit: 8 * mib, Dir: t.TempDir(), DiskFull: func() bool { return full }})
	g := guest{fs.Root(), t, fs}
	f := g.open("file", How{Create: true})
	if _, err := f.Write(make([]byte, mib/2), 0); err != nil {
		t.Fatal(err)
	}
	full = true
	if n, err := f.Write(make([]byte, 2*mib), mib/2); !errors.Is(err, ErrNoSpace) || n != mib/2 {
		t.Errorf("wrote %d bytes to a full disk: %v", n, err)
	}
	if _, err := f.Write([]byte("changed"), 0); err != nil {
		t.Errorf("overwriting: %v", err)
	}
	if err := fs.Close(); err != nil {
		t.Error(err)
	}
}

func TestPathsStayInside(t *testing.T) {
	g := newGuest(t, mib, Mount{Path: "/", Image: pack(t, map[string]string{
		"secret": "s", "dir/file": "f", "dir/up": "->../secret", "dir/absolute": "->/secret", "dir/far": "->../../../../etc/passwd",
		"outside": "->/etc/passwd", "loop": "->loop",
	})})
	dir := g.open("dir", How{})
	for path, want := range map[string]error{
		"../secret": ErrNotPermitted, "/secret": ErrNotPermitted, "up": ErrNotPermitted, "absolute": ErrNotPermitted,
		"far": ErrNotPermitted, "file/../file": ErrNotDirectory, "file\x00": ErrInvalid, "\xff": ErrNotUTF8, "": ErrNotExist,
		strings.Repeat("a", maxName+1): ErrNameTooLong, strings.Repeat("./", maxPath): ErrNameTooLong, "./file": nil,
	} {
		if _, err := dir.Lookup(path, true); !errors.Is(err, want) {
			t.Errorf("%.20q: %v, want %v", path, err, want)
		}
	}
	for path, want := range map[string]error{
		"dir/up": nil, "dir/absolute": nil, "dir/far": ErrNotPermitted, "outside": ErrNotExist, "loop": ErrLoop,
	} {
		if _, err := g.Lookup(path, true); !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", path, err, want)
		}
	}
	g.want(g.Symlink("/secret", "new"), ErrNotPermitted)
}

func TestNumberOfOpenFilesIsLimited(t *testing.T) {
	g := newGuest(t, mib)
	var err error
	for range maxOpen {
		_, err = g.Open("tmp", How{})
	}
	g.want(err, ErrTooManyOpen)
}
