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

func TestFileBehindTheTagCgoIsBuiltOrNamed(t *testing.T) {
	t.Setenv("GOPROXY", "off")
	file := func(tags, imports, text string) string {
		return fmt.Sprintf("//go:build %s\n\npackage main\n%s\nfunc init() { println(%q) }\n", tags, imports, "<"+text+">")
	}
	const lib = `import _ "example.com/lib"`
	for name, c := range map[string]struct {
		files map[string]string
		note  string // "" if the file is built
	}{
		"plain Go":         {},
		"saved on Windows": {files: map[string]string{"with.go": "\ufeff" + strings.ReplaceAll(file("cgo", "", "with"), "\n", "\r\n")}},
		"further tag":      {files: map[string]string{"with.go": file("cgo && extra", "", "with")}},
		"all files":        {files: map[string]string{"main.go": "//go:build cgo\n\n" + command, "without.go": file("no", "", "")}},
		"dependency": {files: map[string]string{
			"with.go": file("cgo", lib, ""), "lib/a.go": strings.Replace(file("cgo", "", "with"), "main", "lib", 1),
		}},
		"C in the package": {map[string]string{"c.go": "package main\nimport \"C\"\n"}, "app/c.go, example.com/app/with.go"},
		"C in an import": {
			map[string]string{"with.go": file("cgo", lib, "with"), "lib/a.go": "package lib", "lib/c.go": "package lib\nimport \"C\""},
			"app/with.go",
		},
		"missing import": {map[string]string{"with.go": file("cgo", `import _ "example.com/none"`, "with")}, "app/with.go"},
		"mistake":        {map[string]string{"with.go": file("cgo", "var _ = typo", "with")}, "undefined: typo"},
		"other driver": {
			map[string]string{"without.go": file("!cgo", `import _ "modernc.org/sqlite"`, "without")}, "app/with.go",
		},
	} {
		t.Run(name, func(t *testing.T) {
			files := map[string]string{
				"go.mod":  goMod + "require example.com/lib v1.0.0\nrequire modernc.org/sqlite v1.40.0\nreplace example.com/lib => ./lib\n",
				"main.go": command, "with.go": file("cgo", "", "with"), "without.go": file("!cgo", "", "without"),
				"lib/go.mod": "module example.com/lib\n",
			}
			maps.Copy(files, c.files)
			target, notes := filepath.Join(t.TempDir(), "out.wasm"), ""
			if err := Build(t.Context(), project(t, files), Command, target, &Options{
				Tags: []string{"extra"}, Note: func(format string, args ...any) { notes += fmt.Sprintf(format, args...) },
			}); err != nil {
				t.Fatal(err)
			}
			module, _ := os.ReadFile(target)
			with, without := bytes.Contains(module, []byte("<with>")), bytes.Contains(module, []byte("<without>"))
			if with == without || with != (c.note == "") || with != (notes == "") || !strings.Contains(notes, c.note) {
				t.Errorf("the module has the file for cgo: %t, and its twin: %t; notes: %s", with, without, notes)
			}
		})
	}
}
