//go:build all

package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

const unitFile = "systemd/wasmatrix.service"

// exposure is the maximum exposure level that `systemd-analyze security` may report for the unit,
// on a scale from 0 to 10. docs/reference/install.md explains the remaining exposure.
const exposure = 1.6

func TestSystemdAcceptsTheUnit(t *testing.T) {
	analyze := program(t, "systemd-analyze")
	// systemd-analyze checks that the binary exists, so substitute one that does.
	unit := filepath.Join(t.TempDir(), "wasmatrix.service")
	installed := strings.ReplaceAll(read(t, unitFile), "/usr/bin/wasmatrix", executable(t))
	if err := os.WriteFile(unit, []byte(installed), 0o600); err != nil {
		t.Fatal(err)
	}
	if said, err := exec.Command(analyze, "verify", "--man=no", unit).CombinedOutput(); err != nil || len(said) > 0 {
		t.Errorf("systemd-analyze verify: %v\n%s", err, said)
	}
}

func TestUnitOutlivesAKilledCompiler(t *testing.T) {
	if !strings.Contains(read(t, unitFile), "\nOOMPolicy=continue\n") {
		t.Error("systemd would stop the node when the kernel kills a compiler")
	}
}

func TestUnitExposureDoesNotGrow(t *testing.T) {
	analyze := program(t, "systemd-analyze")
	said, err := exec.Command(analyze, "security", "--offline=true", "--no-pager", unitFile).CombinedOutput()
	if err != nil {
		t.Fatalf("systemd-analyze security: %v\n%s", err, said)
	}
	m := regexp.MustCompile(`Overall exposure level for wasmatrix\.service: ([0-9.]+)`).FindSubmatch(said)
	if m == nil {
		t.Fatalf("no exposure level in the output of systemd-analyze:\n%s", said)
	}
	level, err := strconv.ParseFloat(string(m[1]), 64)
	if err != nil {
		t.Fatal(err)
	}
	if level > exposure {
		t.Errorf("the exposure level is %v, want at most %v:\n%s", level, exposure, said)
	}
	want := "**" + strconv.FormatFloat(exposure, 'f', 1, 64) + "**"
	if !strings.Contains(read(t, "../docs/reference/install.md"), want) {
		t.Errorf("docs/reference/install.md doesn't give the exposure level as %s", want)
	}
}

func TestDeploymentsUseExistingFlagsAndVariables(t *testing.T) {
	reference := read(t, "../docs/reference/cli.md") + read(t, "../docs/reference/configuration.md")
	variable := regexp.MustCompile(`WASMATRIX_[A-Z_]+`)
	flag := regexp.MustCompile(`wasmatrix agent((?: --[a-z-]+(?:[= ][^-\s]\S*)?)+)`)
	for _, file := range files(t) {
		content := read(t, file)
		for _, name := range variable.FindAllString(content, -1) {
			if !strings.Contains(reference, name) {
				t.Errorf("%s uses %s, which is not in the manual", file, name)
			}
		}
		for _, m := range flag.FindAllStringSubmatch(content, -1) {
			for _, name := range regexp.MustCompile(`--[a-z-]+`).FindAllString(m[1], -1) {
				if !strings.Contains(reference, name) {
					t.Errorf("%s uses the flag %s, which is not in the manual", file, name)
				}
			}
		}
	}
}

// files returns all files in this directory except Go code.
func files(t *testing.T) []string {
	t.Helper()
	var all []string
	err := filepath.WalkDir(".", func(path string, entry os.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && filepath.Ext(path) != ".go" {
			all = append(all, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// program returns the path of a program. It skips the test if the program is not installed.
func program(t *testing.T, name string) string {
	t.Helper()
	path, err := rig.Program(name)
	if err != nil {
		t.Skipf("%s is not installed", name)
	}
	return path
}

func executable(t *testing.T) string {
	t.Helper()
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return path
}
