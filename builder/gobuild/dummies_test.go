package gobuild

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const silentLock = "func Lock() error { return nil }"

// github.com/gofrs/flock compiled for WASI, and then refused each lock.
func TestProcessGetsTheFilesForLinuxOrANote(t *testing.T) {
	t.Parallel()
	const flock = "syscall.Flock(0, syscall.LOCK_EX)"
	cases := map[string]struct {
		onLinux, tag, elsewhere, declares string
		want, note                        string
	}{
		"lock":     {onLinux: flock, want: "Linux"},
		"usage":    {onLinux: `syscall.Statfs("/", nil)`, want: "Linux"},
		"maps":     {onLinux: "syscall.Mmap(0, 0, 1, 0, 0)", want: "Linux"},
		"reads":    {onLinux: "syscall.Mmap(0, 0, 1, 0, 0)", elsewhere: `os.ReadFile("")`, want: "dummy"},
		"peeks":    {onLinux: "syscall.Read(0, nil)", want: "dummy"},
		"own":      {onLinux: flock, tag: "wasip1", want: "dummy"},
		"mixed":    {onLinux: flock + "; syscall.Fallocate(0, 0, 0, 0)", want: "dummy", note: "file locks"},
		"xattr":    {onLinux: `syscall.Setxattr("", "", nil, 0)`, want: "dummy", note: "extended attributes"},
		"pretends": {onLinux: flock + "; syscall.Fallocate(0, 0, 0, 0)", declares: silentLock, want: "Linux"},
		"drops":    {onLinux: `syscall.Setxattr("", "", nil, 0)`, declares: "func setxattr() error { return nil }", want: "Linux"},
		"refuses": {
			onLinux: flock + "; syscall.Fallocate(0, 0, 0, 0)", want: "dummy", note: "file locks",
			declares: "func Lock() error { return syscall.ENOSYS }; func Unlock() error { return nil }",
		},
		"fails": {onLinux: flock + "; _ = syscall.Stat_t{}.Rdev", want: "dummy", note: "file locks"},
	}
	files, imports := map[string]string{"go.mod": goMod}, ""
	for name, c := range cases {
		const file = "//go:build %s\n\npackage %s\nimport (\"os\"; \"syscall\")\n" +
			"var _, _ = os.Args, syscall.EINVAL\nfunc init() { println(%q); %s }\n"
		if c.tag == "" {
			c.tag = "!unix"
		}
		files[name+"/unix.go"] = fmt.Sprintf(file, "unix", name, name+" of Linux", c.onLinux)
		files[name+"/other.go"] = fmt.Sprintf(file, c.tag, name, name+" of dummy", c.elsewhere) + c.declares
		imports += fmt.Sprintf("import _ \"example.com/app/%s\"\n", name)
	}
	files["main.go"] = "package main\n" + imports + "func main() {}\n"
	var notes strings.Builder
	target := filepath.Join(t.TempDir(), "out.wasm")
	opts := &Options{Note: func(format string, args ...any) { fmt.Fprintf(&notes, format+"\n", args...) }}
	if err := Build(t.Context(), project(t, files), Process, target, opts); err != nil {
		t.Fatal(err)
	}
	module, err := os.ReadFile(target)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range cases {
		if !bytes.Contains(module, []byte(name+" of "+c.want)) {
			t.Errorf("%s lacks the file of %s", name, c.want)
		}
		if noted := strings.Contains(notes.String(), "app/"+name+" does without "+c.note); noted != (c.note != "") {
			t.Errorf("%s: want a note about %q, got %q", name, c.note, &notes)
		}
	}
}
