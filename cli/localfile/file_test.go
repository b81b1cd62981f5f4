package localfile

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/rpc"
)

func writeFile(name, content string) error {
	f, err := Create(name)
	if err != nil {
		return err
	}
	defer f.Discard()
	if _, err := f.Write([]byte(content)); err != nil {
		return err
	}
	return f.Keep()
}

func TestNewFilesReplaceOldOnesAndArePrivate(t *testing.T) {
	dir := t.TempDir()
	path, link := filepath.Join(dir, "s"), filepath.Join(t.TempDir(), "link")
	if err := errors.Join(os.WriteFile(path, []byte("older"), 0o644), os.Symlink(path, link)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{path, link} {
		if err := writeFile(name, "from "+name); err != nil {
			t.Fatal(err)
		}
		if raw, err := os.ReadFile(path); err != nil || string(raw) != "from "+name {
			t.Errorf("%q, %v", raw, err)
		}
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
	unfinished, err := Create(path)
	if err != nil {
		t.Fatal(err)
	}
	unfinished.Discard()
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("%v is left, %v", left, err)
	}
}

// A command that root ran replaced the device with a file.
func TestDevicesAndPipesAreNotReplaced(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	if err := writeFile(fmt.Sprintf("/dev/fd/%d", w.Fd()), "hello"); err != nil {
		t.Skipf("this system has no /dev/fd: %v", err)
	}
	got := make([]byte, 5)
	if _, err := r.Read(got); err != nil || string(got) != "hello" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestErrorsOfLocalFilesDontBlameTheCluster(t *testing.T) {
	dir := t.TempDir()
	full := filepath.Join(dir, "full") // a copy of /dev/full, in case that the file is replaced
	mknod := exec.Command("mknod", full, "c", "1", "7")
	if out, err := mknod.CombinedOutput(); err != nil {
		t.Logf("can't test a full disk: %v: %s", err, out)
		full = ""
	}
	for name, want := range map[string]string{
		dir:                        dir + " is a directory; add the name of a file",
		dir + "/missing/s":         "can't write " + dir + "/missing/s: stat " + dir + "/missing: no such file or directory",
		full:                       "write " + full + ": no space left on device; the disk of this machine is full",
		dir + "/\x00":              "invalid argument",
		strings.Repeat("x", 10000): "file name too long",
	} {
		if name == "" {
			continue
		}
		err := Explain(writeFile(name, "x"))
		if code := rpc.CodeOf(err); err == nil || !strings.Contains(err.Error(), want) ||
			code != rpc.InvalidRequest && code != rpc.ResourceExhausted {
			t.Errorf("%v (%s)\nwant %s", err, code, want)
		}
	}
	if err := errors.New("something else"); Explain(err) != err { //nolint:errorlint // it must be the same
		t.Error("other errors must stay as they are")
	}
}
