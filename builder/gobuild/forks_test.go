package gobuild

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// forkOfMattn has the shape of mattn/go-sqlite3, with other names for its package and its driver.
func forkOfMattn(dir string) map[string]string {
	return map[string]string{
		dir + "/sqlite3.go": `package cipher

import "C"
import "database/sql"

// sql.Register("example", &SQLiteDriver{})
var driverName = "renamed-driver"

type SQLiteDriver struct{}

func init() { sql.Register(driverName, &SQLiteDriver{}) }
`,
		dir + "/mock.go":  "//go:build !cgo\n\npackage cipher\n\ntype SQLiteDriver struct{}\n",
		dir + "/extra.go": "package cipher\n\nfunc Extra() {}\n",
	}
}

const requiresFork = goMod + "\nrequire example.com/fork v1.0.0\n"

func usingFork(importPath, statement string) string {
	return fmt.Sprintf("package main\n\nimport %q\n\nfunc main() { %s }\n", importPath, statement)
}

func with(files, more map[string]string) map[string]string {
	maps.Copy(files, more)
	return files
}

func buildWithNotes(t *testing.T, files map[string]string) (module []byte, notes string) {
	t.Helper()
	dir, target := project(t, files), filepath.Join(t.TempDir(), "out.wasm")
	options := &Options{Note: func(format string, args ...any) { notes += fmt.Sprintf(format+"\n", args...) }}
	if err := Build(t.Context(), filepath.Join(dir, "app"), Command, target, options); err != nil {
		t.Fatal(err)
	}
	module, err := os.ReadFile(target)
	if err != nil {
		t.Fatal(err)
	}
	if after := contentOf(t, dir); !maps.Equal(after, files) {
		t.Errorf("the build has changed the project to %q", after)
	}
	return module, notes
}

func TestForksOfDriversGetTheStandIns(t *testing.T) {
	t.Setenv("GOPROXY", "off")
	const opens = "new(cipher.SQLiteDriver).Open(cipher.ErrConstraintUnique.Error())"
	replaced := requiresFork + "\nreplace example.com/fork => ../fork\n"
	for name, files := range map[string]map[string]string{
		"replaced": with(forkOfMattn("fork"), map[string]string{
			"app/go.mod": replaced, "app/main.go": usingFork("example.com/fork", opens), "fork/go.mod": "module example.com/fork\n",
		}),
		"copied": with(forkOfMattn("app/copy"), map[string]string{
			"app/go.mod": goMod, "app/main.go": usingFork("example.com/app/copy", opens),
		}),
		"vendored": with(forkOfMattn("app/vendor/example.com/fork"), map[string]string{
			"app/go.mod": requiresFork, "app/main.go": usingFork("example.com/fork", opens),
			"app/vendor/modules.txt": "# example.com/fork v1.0.0\n## explicit; go 1.19\nexample.com/fork\n",
		}),
		"modernc": {
			"app/go.mod": replaced, "fork/go.mod": "module example.com/fork\n",
			"app/main.go": "package main\n\nimport (\n\"example.com/fork\"\nlib \"example.com/fork/lib\"\n)\n\n" +
				"func main() { new(pure.Driver).Open(string(rune(lib.SQLITE_BUSY))) }\n",
			"fork/sqlite.go": "package pure\n\nimport (\n\"database/sql\"\n\"modernc.org/libc\"\nsqlite3 \"example.com/fork/lib\"\n)\n\n" +
				"func init() {\n\tsql.Register(\"renamed-driver\", nil)\n}\n",
			"fork/lib/sqlite.go": "package sqlite3\n\nconst SQLITE_BUSY = needsLinux\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			module, notes := buildWithNotes(t, files)
			if !bytes.Contains(module, []byte("sql_dialect")) || !bytes.Contains(module, []byte("renamed-driver")) {
				t.Error("the module lacks the capability sql, or the fork's name for its driver")
			}
			if !strings.Contains(notes, "is a fork") || strings.Count(notes, "\n") != 1 {
				t.Errorf("the notes are %q", notes)
			}
		})
	}
}

// Such a program was built by earlier versions, and works as long as it uses another database.
func TestForkStaysIfTheProgramNeedsItsOwnFunctions(t *testing.T) {
	t.Parallel()
	_, notes := buildWithNotes(t, with(forkOfMattn("app/copy"), map[string]string{
		"app/go.mod": goMod, "app/main.go": usingFork("example.com/app/copy", "cipher.Extra()"),
	}))
	if !strings.Contains(notes, "can't open a database") || !strings.Contains(notes, "cipher.Extra") {
		t.Errorf("the notes are %q", notes)
	}
}
