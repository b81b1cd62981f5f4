package conventions

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

func TestMakeKeepsALaterPatchReleaseOfGo(t *testing.T) {
	found := matches(t, "go.mod", `(?m)^toolchain ((go1\.\d+)\.\d+)$`)[0]
	pinned, series, dir := found[1], found[2], t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "go"), []byte("#!/bin/sh\necho \"$INSTALLED\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for installed, want := range map[string]string{
		pinned: pinned, series + ".0": pinned, series + "rc1": pinned, "go1.21.100": pinned, "go1.999.100": pinned,
		series + ".100": series + ".100", series + ".100 X:nodwarf5": series + ".100",
	} {
		cmd := exec.Command(filepath.Join(root(t), "scripts", "go-version.sh"))
		cmd.Env = []string{"INSTALLED=" + installed, "PATH=" + dir + ":" + os.Getenv("PATH")}
		if got, err := cmd.CombinedOutput(); err != nil || strings.TrimSpace(string(got)) != want {
			t.Errorf("with %s: got %q, %v; want %s", installed, got, err, want)
		}
	}
}

// With other flags, Go would compile the standard library twice for the guests of tests.
func TestGuestsAreBuiltWithTheFlagsOfMake(t *testing.T) {
	if flags := matches(t, "Makefile", `(?m)^export GOFLAGS := (.*) \$\(GOFLAGS\)$`)[0][1]; flags != guest.GoFlags {
		t.Errorf("the Makefile has %q, and guest.GoFlags is %q", flags, guest.GoFlags)
	}
}
