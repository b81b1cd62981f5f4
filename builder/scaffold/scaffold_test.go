package scaffold

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/fact"
)

func TestAppsAreNamedAfterTheirDirectory(t *testing.T) {
	for directory, want := range map[string]string{
		"shop": "shop", "My App (2)": "my-app-2", "example.com": "example-com", ".hidden_": "hidden", "2048": "2048",
		"Caf\u00e9": "cafe", "Cafe\u0301": "cafe", "Straße": "strasse", "snake_case": "snake_case", "rocket 🚀": "rocket",
	} {
		if got := appName(directory); got != want {
			t.Errorf("%q: got %q, want %q", directory, got, want)
		}
	}
}

func TestNamesThatLoseLettersStayDifferent(t *testing.T) {
	long := strings.Repeat("long-", 10)
	seen := map[string]bool{}
	for _, directory := range []string{"магазин", "блог", "商店-api", "博客-api", long + "a", long + "b", "/", "---"} {
		name := appName(directory)
		if seen[name] {
			t.Errorf("%q has the name %q, too", directory, name)
		}
		seen[name] = true
	}
}

func FuzzAppNamesAreValid(f *testing.F) {
	for _, seed := range []string{"", "/", "_", "\xff", "блог", "a\n\"b", strings.Repeat("a_", 40), strings.Repeat("a", 31)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, directory string) {
		if err := fact.ValidateAppName(appName(directory)); err != nil {
			t.Error(err)
		}
	})
}

func TestAFailureLeavesNothingBehind(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "public"), nil, 0o600); err != nil { // in the way of a directory
		t.Fatal(err)
	}
	if _, err := Templates[0].Create(t.Context(), dir); err == nil || !strings.Contains(err.Error(), "public") {
		t.Errorf("got %v", err)
	}
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Templates[0].Create(interrupted, filepath.Join(dir, "new", "app")); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	if left, err := fs.Glob(os.DirFS(dir), "*"); err != nil || !slices.Equal(left, []string{"public"}) {
		t.Errorf("left %q, %v", left, err)
	}
}

func TestNothingIsWrittenThroughALink(t *testing.T) {
	dir, target := t.TempDir(), filepath.Join(t.TempDir(), "elsewhere")
	if err := os.Symlink(target, filepath.Join(dir, "main.go")); err != nil {
		t.Fatal(err)
	}
	if _, err := Templates[0].Create(t.Context(), dir); err == nil || !strings.Contains(err.Error(), "already has main.go") {
		t.Errorf("got %v", err)
	}
	if _, err := os.Stat(target); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the link's target: %v", err)
	}
}

// `Needs` and the README repeat what the app file and `init` say.
func TestTemplatesAgreeWithTheirFiles(t *testing.T) {
	for _, template := range Templates {
		files, err := template.files("shop")
		if err != nil {
			t.Fatal(err)
		}
		for _, command := range []string{template.Test, "wasmatrix deploy"} {
			if !strings.Contains(string(files["README.md"]), "`"+command) {
				t.Errorf("%s: the README lacks %q", template.Name, command)
			}
		}
		app := string(files["wasmatrix.yaml"])
		direct, _, _ := strings.Cut(template.Needs, ";") // the build runs the others
		for word := range strings.FieldsSeq(direct) {
			if strings.Contains(app, "build:") && !strings.Contains(app, word) {
				t.Errorf("%s: the build command lacks %q", template.Name, word)
			}
		}
	}
}
