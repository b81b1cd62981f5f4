package scaffold

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestGoProjectGetsAnAppFileForItsServer(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "shop")
	if err := os.CopyFS(dir, fstest.MapFS{
		"generate.go":       {Data: []byte("//go:build ignore\n\npackage main")},
		"empty.go":          {},
		"cmd/admin/main.go": {Data: []byte("package main")},
		"cmd/shop/main.go":  {Data: []byte(`package main; import "net/smtp"; var c = Command{Use: "serve"}`)},
		"vendor/a/main.go":  {Data: []byte(`package main; import "github.com/lib/pq"`)},
	}); err != nil {
		t.Fatal(err)
	}
	if _, err := Adopt(dir, Choices{}); err != nil {
		t.Fatal(err)
	}
	text, _ := os.ReadFile(filepath.Join(dir, "wasmatrix.yaml"))
	for _, want := range []string{`module: "./cmd/shop"`, "args: [serve]", "process: true", "volume: /",
		`["tcp:connect:HOST:587"]`} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the file lacks %s:\n%s", want, text)
		}
	}
	if _, err := Adopt(dir, Choices{}); err == nil {
		t.Error("the file was overwritten")
	}
}

func TestNodeProjectGetsAnAppFileForItsServer(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "shop")
	const manifest = `{"scripts": {"start": "node -r ./setup.js src/www"}, "dependencies": {"express": "5", "pg": "8"}}`
	if err := os.CopyFS(dir, fstest.MapFS{
		"package.json": {Data: []byte("\ufeff" + manifest)}, "setup.js": {}, "src/www.js": {},
	}); err != nil {
		t.Fatal(err)
	}
	_, err := Adopt(dir, Choices{})
	text, _ := os.ReadFile(filepath.Join(dir, "wasmatrix.yaml"))
	for _, want := range []string{`module: "src/www.js"`, "process: true", "--require ./setup.js", "tcp:connect:HOST:5432"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the file lacks %s: %v\n%s", want, err, text)
		}
	}
}
