//go:build all

//test:norace

package runtime

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// packed packs a directory.
func packed(tb testing.TB, dir string) *files.Image {
	tb.Helper()
	var to bytes.Buffer
	if _, err := new(files.Packing).Pack(&to, dir, 256*mib); err != nil {
		tb.Fatal(err)
	}
	image, err := files.Open(bytes.NewReader(to.Bytes()), int64(to.Len()))
	if err != nil {
		tb.Fatal(err)
	}
	return image
}

// A program in C uses files as it would on Linux.
func TestGuestUsesFiles(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(
		os.WriteFile(filepath.Join(dir, "greeting"), []byte("hello\n"), 0o600),
		os.Symlink("greeting", filepath.Join(dir, "link")),
		os.Symlink("/etc/passwd", filepath.Join(dir, "outside")),
	); err != nil {
		t.Fatal(err)
	}
	e := newEngine(t)
	spec := Spec{Files: []files.Mount{{Path: "/data", Image: packed(t, dir)}}, Scratch: 8 * mib}
	m := compile(t, e, guest.C(t, "testdata/files.c"))
	for range 2 { // nothing remains of the first run
		if exit, out := run(t, e, m, spec); exit != (Exit{HasCode: true}) || out != "done\n" {
			t.Errorf("%+v\n%s", exit, out)
		}
	}
}
