package gobuild

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	goMod   = "module example.com/app\n\ngo 1.22\n"
	command = "package main\n\nfunc main() {}\n"
	server  = "package main\n\nimport \"net/http\"\n\nfunc main() { panic(http.ListenAndServe(\":80\", nil)) }\n"

	usesDriver = `package main

import "github.com/mattn/go-sqlite3"

func main() { new(sqlite3.SQLiteDriver).Open(sqlite3.ErrConstraintUnique.Error()) }
`
	requiresDriver = goMod + "\nrequire github.com/mattn/go-sqlite3 v1.14.32\n"
)

// project writes files to a new directory.
func project(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range files {
		path := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func contentOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		files[name] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func build(t *testing.T, dir string, kind Kind) []byte {
	t.Helper()
	target := filepath.Join(t.TempDir(), "out.wasm")
	if err := Build(t.Context(), dir, kind, target, nil); err != nil {
		t.Fatal(err)
	}
	module, err := os.ReadFile(target)
	if err != nil {
		t.Fatal(err)
	}
	return module
}

func TestEachLayoutGetsTheStandInsAndStaysUnchanged(t *testing.T) {
	t.Setenv("GOPROXY", "off")
	for name, files := range map[string]map[string]string{
		"module": {"app/go.mod": requiresDriver},
		"own replacement": {
			"app/go.mod": requiresDriver + "\nreplace github.com/mattn/go-sqlite3 v1.14.32 => ../missing\n",
		},
		"saved on Windows": {"app/go.mod": strings.ReplaceAll(requiresDriver, "\n", "\r\n")},
		"workspace":        {"app/go.mod": requiresDriver, "go.work": "go 1.22\n\nuse ./app\n"},
		"vendor": {
			"app/go.mod":             requiresDriver,
			"app/vendor/modules.txt": "# github.com/mattn/go-sqlite3 v1.14.32\n## explicit; go 1.19\ngithub.com/mattn/go-sqlite3\n",
			"app/vendor/github.com/mattn/go-sqlite3/sqlite3.go": "package sqlite3\n\nconst ErrConstraintUnique = needsCgo\n",
			"app/vendor/github.com/mattn/go-sqlite3/binding.c":  "int main() {}\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			files["app/main.go"] = usesDriver
			dir := project(t, files)
			if module := build(t, filepath.Join(dir, "app"), Command); !bytes.Contains(module, []byte("sql_dialect")) {
				t.Error("the module doesn't import the capability sql")
			}
			if after := contentOf(t, dir); !maps.Equal(after, files) {
				t.Errorf("the build has changed the project to %q", after)
			}
		})
	}
}

func TestCopiesOfAProgramGiveTheSameModule(t *testing.T) {
	t.Parallel()
	files := map[string]string{"go.mod": requiresDriver, "main.go": usesDriver}
	if !bytes.Equal(build(t, project(t, files), Command), build(t, project(t, files), Command)) {
		t.Error("the modules differ, so a deploy from another checkout would replace the instances")
	}
}

func TestKindIsDetected(t *testing.T) {
	t.Parallel()
	const client = "package main\n\nimport \"net/http\"\n\nfunc main() { http.Get(\"http://localhost/\") }\n"
	for name, c := range map[string]struct {
		dir            string
		handles, reuse bool
	}{
		"server":           {project(t, map[string]string{"go.mod": goMod, "main.go": server}), true, true},
		"client":           {project(t, map[string]string{"go.mod": goMod, "main.go": client}), false, false},
		"handler with SDK": {"../../examples/site/go", true, false},
	} {
		module := build(t, c.dir, Detect)
		exports := func(name string) bool { return bytes.Contains(module, append([]byte{byte(len(name))}, name+"\x00"...)) }
		if exports("_start") == c.handles || exports("wasmatrix_http_server") != c.reuse {
			t.Errorf("%s: exports _start: %t; asks for reuse: %t", name, exports("_start"), exports("wasmatrix_http_server"))
		}
	}
}

func TestFailuresSayWhatToDo(t *testing.T) {
	t.Setenv("GOPROXY", "off")
	const withLock = goMod + "\nrequire example.com/lock v1.0.0\n\nreplace example.com/lock => ./lock\n"
	importing := func(path string) string { return "package main\n\nimport _ \"" + path + "\"\n\nfunc main() {}\n" }
	for name, c := range map[string]struct {
		files map[string]string
		kind  Kind
		want  []string
	}{
		"no source": {map[string]string{"README": ""}, Command, []string{"without Go files"}},
		"no go.mod": {map[string]string{"main.go": command}, Command, []string{"go mod init"}},
		"library":   {map[string]string{"go.mod": goMod, "a.go": "package shop\n"}, Command, []string{"package shop, not a program"}},
		"no server": {map[string]string{"go.mod": goMod, "main.go": command}, Server, []string{"no http.Server"}},
		"excluded": {
			map[string]string{"go.mod": goMod, "main.go": "//go:build linux\n\n" + command}, Command, []string{"//go:build"},
		},
		"typo": {
			map[string]string{"go.mod": goMod, "main.go": "package main\n\nfunc main() { typo() }\n"}, Command,
			[]string{"main.go:3:15: undefined: typo"},
		},
		"own system call": {
			map[string]string{"go.mod": goMod, "main.go": "package main\n\nimport \"syscall\"\n\nfunc main() { syscall.Kqueue() }\n"},
			Command, []string{"package example.com/app can't be built for wasip1", "//go:build !wasip1"},
		},
		"system call of a dependency": {
			map[string]string{
				"go.mod": withLock, "main.go": importing("example.com/app/store"), "lock/go.mod": "module example.com/lock\n",
				"store/store.go": "package store\n\nimport _ \"example.com/lock\"\n",
				"lock/lock.go":   "package lock\n\nimport \"syscall\"\n\nvar Lock = syscall.Kqueue\n",
			},
			Command,
			[]string{"package example.com/lock can't be built for wasip1 (imported by example.com/app/store, from example.com/app)",
				"go get example.com/lock@latest"},
		},
		"lock that does nothing": {
			map[string]string{
				"go.mod": withLock, "main.go": importing("example.com/lock"), "lock/go.mod": "module example.com/lock\n",
				"lock/lock_linux.go": "package lock\n\nimport \"syscall\"\n\nvar _, _ = syscall.Flock, syscall.Stat_t{}.Rdev\n",
				"lock/other.go":      "//go:build !linux\n\npackage lock\n\n" + silentLock,
			},
			Process, []string{"Lock of package example.com/lock would silently do nothing"},
		},
		"cgo": {
			map[string]string{
				"go.mod": withLock, "main.go": importing("example.com/lock"), "lock/go.mod": "module example.com/lock\n",
				"lock/lock.go": "package lock\n\nimport \"C\"\n",
			},
			Command, []string{"package example.com/lock can't be built for wasip1 (imported by example.com/app)"},
		},
		"backup of a driver": {
			map[string]string{"go.mod": requiresDriver,
				"main.go": strings.Replace(usesDriver, "ErrConstraintUnique", "SQLiteBackup", 1)},
			Command, []string{"undefined: sqlite3.SQLiteBackup", "SQLite runs on the nodes"},
		},
		"other package of a driver": {
			map[string]string{"go.mod": requiresDriver, "main.go": importing("github.com/mattn/go-sqlite3/upgrade")},
			Command, []string{"SQLite runs on the nodes"},
		},
	} {
		err := Build(t.Context(), project(t, c.files), c.kind, filepath.Join(t.TempDir(), "out.wasm"), nil)
		for _, want := range c.want {
			if rpc.CodeOf(err) != rpc.InvalidRequest || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", name, err, want)
			}
		}
	}
}

func TestMissingGoIsNamed(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	err := Build(t.Context(), project(t, map[string]string{"main.go": command}), Command, "out.wasm", nil)
	if err == nil || !strings.Contains(err.Error(), "https://go.dev/dl") {
		t.Errorf("got %v", err)
	}
}

func TestProgramForOtherSystemsBuilds(t *testing.T) {
	t.Parallel()
	ours, err := os.ReadFile("../../go.mod")
	sums, unread := os.ReadFile("../../go.sum")
	if err != nil || unread != nil {
		t.Fatal(err, unread)
	}
	module := build(t, project(t, map[string]string{
		"go.mod": "module example.com/app\ngo 1.27.0\nrequire " + regexp.MustCompile(`golang.org/x/sys \S+`).FindString(string(ours)),
		"go.sum": string(sums),
		"main.go": `package main; import ("syscall"; "example.com/app/disk")
			func main() { println(disk.Free(), syscall.Exec, syscall.Flock(0, syscall.LOCK_EX), &syscall.SysProcAttr{Setpgid: true}) }`,
		"disk/doc.go":          `package disk; import (_ "example.com/app/empty"; _ "example.com/app/term")`,
		"empty/empty_linux.go": "package empty",
		"term/unix.go":         "//go:build unix\n\n" + `package term; import "example.com/app/tty"; var Flags = new(tty.State).Flags`,
		"tty/unix.go":          "//go:build unix\n\npackage tty; type State struct{ Flags int }",
		"tty/other.go":         "//go:build !unix\n\npackage tty; type State struct{}",
		"term/other.go":        "//go:build !unix\n\n" + `package term; import "syscall"; var Resized = syscall.Signal(-1)`,
		"disk/unix.go": "//go:build linux || darwin\n\n" + `package disk; import "golang.org/x/sys/unix"
			func Free() string { if unix.Statfs("/", new(unix.Statfs_t)) == unix.ENOSYS { return "nobody knows" }; return "" }`,
	}), Command)
	if !bytes.Contains(module, []byte("nobody knows")) {
		t.Error("the module lacks the file for Linux")
	}
}

func TestDriverThatIsOlderThanItsStandInIsRefused(t *testing.T) {
	t.Setenv("GOPROXY", "off")
	const mattn, ncruces = "github.com/mattn/go-sqlite3", "github.com/ncruces/go-sqlite3"
	for _, c := range []struct{ imports, mod, want string }{
		{mattn, "require " + mattn + " v1.6.0", "uses " + mattn + " v1.6.0, but"},
		{mattn, "require " + mattn + " v1.14.32\nreplace " + mattn + " => " + mattn + " v1.6.0", "remove its replace directive"},
		{"modernc.org/sqlite", "require modernc.org/sqlite v1.14.6", "run `go get modernc.org/sqlite@latest`"},
		{ncruces + "/driver", "require " + ncruces + " v0.22.0", "only as v0.30.0 and later"},
	} {
		dir := project(t, map[string]string{
			"go.mod": goMod + c.mod + "\n", "main.go": "package main\n\nimport _ \"" + c.imports + "\"\n\nfunc main() {}\n",
		})
		err := Build(t.Context(), dir, Command, filepath.Join(t.TempDir(), "out.wasm"), nil)
		if rpc.CodeOf(err) != rpc.InvalidRequest || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %s", c.mod, err, c.want)
		}
	}
}

func TestStandInLearnsTheVersionOfAReplaceDirective(t *testing.T) {
	t.Setenv("GOPROXY", "off")
	const pin = "replace github.com/mattn/go-sqlite3 => github.com/mattn/go-sqlite3 v1.10.0\n"
	module := build(t, project(t, map[string]string{"go.mod": requiresDriver + pin, "main.go": usesDriver}), Command)
	if !bytes.Contains(module, []byte("/github.com/mattn/go-sqlite3/v1.10.0\t")) {
		t.Error("the module's information about its build lacks that version")
	}
}
