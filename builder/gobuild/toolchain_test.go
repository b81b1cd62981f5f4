package gobuild

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDownloadedToolchainKeepsItsPathBetweenBuilds(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", "")
	link := func(goroot string) string {
		tool := toolchain{scratch: t.TempDir(), goroot: goroot, command: "go"}
		if err := tool.linkGoroot(); err != nil {
			t.Fatal(err)
		}
		if target, err := os.Readlink(tool.goroot); target != goroot {
			t.Fatalf("the link to %s leads to %q, %v", goroot, target, err)
		}
		return tool.goroot
	}
	goroot, other := t.TempDir(), t.TempDir()
	first := link(goroot)
	link(other)
	if second := link(goroot); second != first {
		t.Errorf("the path was %s, and then %s", first, second)
	}

	// Neither a wrong link nor a missing cache fails a build.
	if err := errors.Join(os.Remove(first), os.Symlink(other, first)); err != nil {
		t.Fatal(err)
	}
	link(goroot)
	t.Setenv("HOME", "")
	link(goroot)
}

func TestLinkerSetsVariables(t *testing.T) {
	dir := project(t, map[string]string{
		"go.mod": "module shop\n\ngo 1.27", "main.go": "package main\nvar a, b string\nfunc main() { println(a, b) }",
	})
	build := func(variables ...string) string {
		target := filepath.Join(t.TempDir(), "out.wasm")
		if err := Build(t.Context(), dir, Command, target, &Options{Variables: variables}); err != nil {
			return err.Error()
		}
		module, _ := os.ReadFile(target)
		return string(module)
	}
	if got := build("main.a=it's here", `main.b=a "b"`); !strings.Contains(got, "it's here") || !strings.Contains(got, `a "b"`) {
		t.Errorf("the module lacks the values: %.100q", got)
	}
	for variable, want := range map[string]string{"a=1": "write each as", "main.a": "write each as", `main.a='"`: "both kinds"} {
		if got := build(variable); !strings.Contains(got, want) {
			t.Errorf("%s: %.100q", variable, got)
		}
	}
	t.Setenv("GOFLAGS", "-ldflags=-w")
	if got := build("main.a=1"); !strings.Contains(got, "use only one") {
		t.Errorf("with GOFLAGS: %.100q", got)
	}
}
