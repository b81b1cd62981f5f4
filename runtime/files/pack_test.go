package files

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestPackingIsDeterministic(t *testing.T) {
	var all [2]bytes.Buffer
	for n := range all {
		dir := t.TempDir()
		names := []string{"b", "a.txt", "a/x", "a-b"}
		if n == 1 {
			slices.Reverse(names)
		}
		for _, name := range names {
			path := filepath.Join(dir, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o700+os.FileMode(n)); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(name), 0o600+os.FileMode(n)); err != nil {
				t.Fatal(err)
			}
			if err := os.Chtimes(path, time.Now(), time.Unix(1e9, int64(n))); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.Symlink("/etc/passwd", filepath.Join(dir, "out")); err != nil {
			t.Fatal(err)
		}
		packed, err := new(Packing).Pack(&all[n], dir, mib)
		if err != nil || packed.Files != 6 || !slices.Equal(packed.Outside, []string{"out"}) {
			t.Fatalf("%+v, %v", packed, err)
		}
	}
	if !bytes.Equal(all[0].Bytes(), all[1].Bytes()) {
		t.Error("the same files gave other bytes")
	}
	if !IsImage(all[0].Bytes()[:512]) {
		t.Error("it is not recognized")
	}
}

func TestPackExplainsWhatItCanNotPack(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	check := func(want string) {
		t.Helper()
		if _, err := new(Packing).Pack(&bytes.Buffer{}, dir, mib); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if err := os.WriteFile(path, make([]byte, 2*mib), 0o600); err != nil {
		t.Fatal(err)
	}
	var large *TooLargeError
	if _, err := new(Packing).Pack(&bytes.Buffer{}, dir, mib); !errors.As(err, &large) {
		t.Errorf("got %v", err)
	}
	if err := os.Rename(path, filepath.Join(dir, "\xff")); err != nil {
		t.Skip("the file system has only UTF-8 names")
	}
	check("rename it")
	if err := errors.Join(os.Remove(filepath.Join(dir, "\xff")), syscall.Mkfifo(path, 0o600)); err != nil {
		t.Fatal(err)
	}
	check(path + " is neither")
	dir = path
	check("not a directory")
}

func FuzzOpen(f *testing.F) {
	var valid, short bytes.Buffer
	dir := f.TempDir()
	if err := errors.Join(
		os.Mkdir(filepath.Join(dir, "d"), 0o700),
		os.WriteFile(filepath.Join(dir, "d", "f"), []byte("content"), 0o600),
		os.Symlink("d", filepath.Join(dir, "l")),
	); err != nil {
		f.Fatal(err)
	}
	if _, err := new(Packing).Pack(&valid, dir, mib); err != nil {
		f.Fatal(err)
	}
	if err := tar.NewWriter(&short).WriteHeader(&tar.Header{Name: "../up", Size: 3, Mode: 0o644}); err != nil {
		f.Fatal(err)
	}
	f.Add(valid.Bytes())
	f.Add(short.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		image, err := Open(bytes.NewReader(b), int64(len(b)))
		if err != nil {
			return
		}
		fs := New(Config{Mounts: []Mount{{Path: "/", Image: image}}, Limit: mib, Dir: t.TempDir()})
		var walk func(dir *File)
		walk = func(dir *File) {
			err := dir.List(0, func(e Entry) bool {
				file, err := dir.Open(e.Name, How{})
				if e.Kind == Link {
					return err != nil
				}
				if err != nil {
					t.Fatalf("open %q: %v", e.Name, err)
				}
				defer file.Close()
				if e.Kind == Directory {
					walk(file)
				} else if _, err := file.Read(make([]byte, min(file.Info().Size, mib)), 0); err != nil {
					t.Fatalf("read %q: %v", e.Name, err)
				}
				return true
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		walk(fs.Root())
		if err := fs.Close(); err != nil {
			t.Fatal(err)
		}
	})
}

// Nodes refused the upload of an empty directory, because it has no header.
func TestEmptyDirectoryIsAnImage(t *testing.T) {
	var packed bytes.Buffer
	if _, err := new(Packing).Pack(&packed, t.TempDir(), mib); err != nil {
		t.Fatal(err)
	}
	if !IsImage(packed.Bytes()) || !IsImage(packed.Bytes()[:512]) || IsImage(make([]byte, 4096)) {
		t.Error("only the empty archive must count as an image, not any file of zeros")
	}
}

func TestImageWithAnInvalidNameOrOrderIsRefused(t *testing.T) {
	for _, names := range [][]string{{".."}, {"missing/file"}, {"b", "a"}, {"a", "a"}} {
		var image bytes.Buffer
		w := tar.NewWriter(&image)
		for _, name := range names {
			if err := w.WriteHeader(&tar.Header{Name: name, Typeflag: tar.TypeReg}); err != nil {
				t.Fatal(err)
			}
		}
		_, err := Open(bytes.NewReader(image.Bytes()), int64(image.Len()))
		if err == nil || !strings.Contains(err.Error(), "has an invalid name, or is out of order") {
			t.Errorf("%q: got %v", names, err)
		}
	}
}
