package gobuild

import (
	"errors"
	"os"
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
