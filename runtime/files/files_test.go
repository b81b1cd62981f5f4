package files

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

const mib = 1 << 20

// pack packs files given by their path and content. A path that ends with a slash is a directory,
// and a content that begins with -> is a symbolic link.
func pack(tb testing.TB, files map[string]string) *Image {
	tb.Helper()
	dir := tb.TempDir()
	for name, content := range files {
		path := filepath.Join(dir, name)
		var err error
		if strings.HasSuffix(name, "/") {
			err = os.MkdirAll(path, 0o700)
		} else if err = os.MkdirAll(filepath.Dir(path), 0o700); err == nil {
			if target, link := strings.CutPrefix(content, "->"); link {
				err = os.Symlink(target, path)
			} else {
				err = os.WriteFile(path, []byte(content), 0o600)
			}
		}
		if err != nil {
			tb.Fatal(err)
		}
	}
	return packDir(tb, dir)
}

func packDir(tb testing.TB, dir string) *Image {
	tb.Helper()
	var packed bytes.Buffer
	if _, err := new(Packing).Pack(&packed, dir, 64*mib); err != nil {
		tb.Fatal(err)
	}
	image, err := Open(bytes.NewReader(packed.Bytes()), int64(packed.Len()))
	if err != nil {
		tb.Fatal(err)
	}
	return image
}

// guest is a file system whose operations must succeed unless a test says otherwise.
type guest struct {
	*File

	tb testing.TB
	fs *FS
}

func newGuest(tb testing.TB, limit int64, mounts ...Mount) guest {
	tb.Helper()
	fs := New(Config{Mounts: mounts, Limit: limit, Dir: tb.TempDir()})
	tb.Cleanup(func() {
		if err := fs.Close(); err != nil {
			tb.Error(err)
		}
	})
	return guest{fs.Root(), tb, fs}
}

func (g guest) open(path string, how How) *File {
	g.tb.Helper()
	f, err := g.Open(path, how)
	if err != nil {
		g.tb.Fatalf("open %s: %v", path, err)
	}
	return f
}

func (g guest) write(path, content string) {
	g.tb.Helper()
	f := g.open(path, How{Create: true, Truncate: true})
	defer f.Close()
	if _, err := f.Write([]byte(content), 0); err != nil {
		g.tb.Fatalf("write %s: %v", path, err)
	}
}

func (g guest) read(path string) string {
	g.tb.Helper()
	f := g.open(path, How{Follow: true})
	defer f.Close()
	b := make([]byte, f.Info().Size)
	if n, err := f.Read(b, 0); err != nil || n != len(b) {
		g.tb.Fatalf("read %s: %d bytes, %v", path, n, err)
	}
	return string(b)
}

func (g guest) names(path string) string {
	g.tb.Helper()
	f := g.open(path, How{Directory: true})
	defer f.Close()
	var names []string
	if err := f.List(0, func(e Entry) bool {
		names = append(names, e.Name)
		return true
	}); err != nil {
		g.tb.Fatal(err)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func (g guest) want(err, want error) {
	g.tb.Helper()
	if !errors.Is(err, want) {
		g.tb.Errorf("got %v, want %v", err, want)
	}
}

func TestGuestChangesItsPrivateCopy(t *testing.T) {
	image := pack(t, map[string]string{"etc/motd": "hello", "etc/hosts": "local", "lib/a/b": "deep", "link": "->etc/motd"})
	one, two := newGuest(t, mib, Mount{Path: "/", Image: image}), newGuest(t, mib, Mount{Path: "/", Image: image})
	if got := one.names("."); got != "etc lib link tmp" {
		t.Errorf("the root has %s", got)
	}
	one.write("etc/motd", "changed")
	one.write("tmp/new", "new")
	one.want(one.Remove("etc/hosts"), nil)
	one.want(one.Rename("lib", one.File, "library"), nil)
	if got := one.read("link"); got != "changed" {
		t.Errorf("through the link: %q", got)
	}
	if got := one.names(".") + ", " + one.names("etc") + ", " + one.read("library/a/b"); got != "etc library link tmp, motd, deep" {
		t.Errorf("it has %s", got)
	}
	if got := two.names(".") + ", " + two.names("etc") + ", " + two.read("link"); got != "etc lib link tmp, hosts motd, hello" {
		t.Errorf("the other guest has %s", got)
	}
}

func TestOnlyRegularFilesGetASizeAndOnlyAPossibleOne(t *testing.T) {
	g := newGuest(t, mib)
	file := g.open("a", How{Create: true})
	defer file.Close()
	g.want(g.SetSize(1), ErrIsDirectory)
	g.want(file.SetSize(-1), ErrInvalid)
	g.want(file.SetSize(MaxLimit+1), ErrTooLarge)
}

func TestHidingAPackedFileNeedsRoom(t *testing.T) {
	g := newGuest(t, 64<<10, Mount{Path: "/", Image: pack(t, map[string]string{"a": "", "b": ""})})
	g.want(g.Remove("a"), nil)
	g.fs.quota.limit = g.fs.quota.used
	g.want(g.Remove("b"), ErrNoSpace)
}

// A program may download a database, or restore one with its log, wherever it likes.
func TestOnlyCommitsOutsideOfTmpAreRefused(t *testing.T) {
	var refused []string
	fs := New(Config{Limit: 1 << 20, Dir: t.TempDir(), RefusesCommit: func(name string) { refused = append(refused, name) }})
	g := guest{fs.Root(), t, fs}
	for dir, want := range map[string]error{"": ErrReadOnly, "tmp/": nil} {
		for _, name := range []string{"a.db", "a.db-wal", "a.db-journal", "a.db"} {
			g.write(dir+name, sqltext.FileMagic)
			g.read(dir + name)
		}
		g.write(dir+"my-journal", "text")
		for name, want := range map[string]error{"a.db": want, "my-journal": nil} {
			file := g.open(dir+name, How{})
			_, err := file.Read(make([]byte, 100), 0)
			g.want(err, nil)
			_, err = file.Write([]byte("page"), 4096)
			g.want(err, want)
			file.Close()
		}
	}
	g.want(fs.Close(), nil)
	if !slices.Equal(refused, []string{"a.db"}) {
		t.Errorf("it has refused %q", refused)
	}
}

// The uploads of a Go server vanished with the guest of its pool.
func TestRefusedChangesLeaveAllFilesAsTheyAre(t *testing.T) {
	var refused []string
	fs := New(Config{
		Limit: 1 << 20, Dir: t.TempDir(), Mounts: []Mount{{Path: "/", Image: pack(t, map[string]string{"shipped": "text"})}},
		Refuses: func(name string) { refused = append(refused, name) },
	})
	g := guest{fs.Root(), t, fs}
	g.write("tmp/part", "upload")
	g.want(g.Mkdir("uploads"), nil)
	g.want(g.Rename("tmp/part", g.File, "tmp/whole"), nil)
	_, created := g.Open("uploads/new", How{Create: true})
	_, emptied := g.Open("shipped", How{Truncate: true})
	for _, err := range []error{
		created, emptied, g.Remove("shipped"), g.Rename("tmp/whole", g.File, "uploads/moved"), g.Symlink("tmp", "link"),
		g.Link("tmp/whole", g.File, "linked"),
	} {
		g.want(err, ErrReadOnly)
	}
	info, err := g.Lookup("shipped", false)
	if got := strings.Join(refused, ","); got != "new,shipped,shipped,moved,link,linked" || err != nil || info.Size != 4 {
		t.Errorf("it has refused %q, and the shipped file has %d bytes: %v", got, info.Size, err)
	}
	g.want(fs.Close(), nil)
}

func TestRealPathEndsAtLoopsAndErrors(t *testing.T) {
	g := newGuest(t, mib)
	g.want(g.Symlink("loop", "loop"), nil)
	g.want(g.Symlink("tmp/.././tmp", "link"), nil)
	for name, want := range map[string]string{"link": "/tmp", "link/.": "/tmp", "link/..": "/", "loop": "", "none/../tmp": ""} {
		if got, err := g.fs.RealPath(name); got != want || (err == nil) != (want != "") {
			t.Errorf("%s: got %q and %v, want %q", name, got, err, want)
		}
	}
}

func TestPathsThatLeaveTheDirectoryAreNotPermitted(t *testing.T) {
	g := newGuest(t, mib)
	g.want(g.Symlink("..", "parent"), nil)
	g.want(g.Symlink("tmp", "inside"), nil)
	g.want(g.RemoveDirectory("parent/"), ErrNotPermitted)
	g.want(g.Remove("parent/"), ErrNotPermitted)
	g.want(g.RemoveDirectory("inside/"), ErrNotDirectory)
}
