package conventions

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// cliLibrary is the only version of urfave/cli that the design allows.
const cliLibrary = "github.com/urfave/cli/v2"

// designLibraries are the modules that the design of the project fixes. No measurement, such as the
// size of the binary, is a reason to replace one.
var designLibraries = []string{
	"github.com/hashicorp/memberlist",
	"github.com/hashicorp/raft",
	"github.com/hashicorp/raft-boltdb/v2",
	"github.com/tetratelabs/wazero",
	"google.golang.org/grpc",
	cliLibrary,
}

// designTopLevel has the files and directories that the design of the project fixes.
var designTopLevel = []string{
	"go.mod", "main.go", "cluster/", "raftfsm/", "agent/", "rpc/", "proto/", "runtime/", "scripts/", "Makefile", "README.md",
}

func TestLibrariesOfTheDesignAreRequiredDirectly(t *testing.T) {
	required := requirements(t)
	for _, library := range designLibraries {
		if !slices.Contains(required, requirement{Path: library}) {
			t.Errorf("go.mod must require %s directly", library)
		}
	}
}

// An import in a test would keep a library in go.mod after the product has dropped it.
func TestProductImportsTheLibrariesOfTheDesign(t *testing.T) {
	imports := productImports(t)
	for _, library := range designLibraries {
		if !imports[library] {
			t.Errorf("no package of the binary imports %s", library)
		}
	}
}

// Version 3 once replaced version 2, to make the binary smaller. Without a requirement, no package
// can import another version.
func TestNoOtherVersionOfTheCLILibraryIsRequired(t *testing.T) {
	anyVersion := regexp.MustCompile(`^(github\.com|gopkg\.in)/urfave/cli([/.]v\d+)?$`)
	for _, r := range requirements(t) {
		if anyVersion.MatchString(r.Path) && r.Path != cliLibrary {
			t.Errorf("go.mod requires %s; use only %s", r.Path, cliLibrary)
		}
	}
}

func TestTopLevelFollowsTheDesign(t *testing.T) {
	for _, name := range designTopLevel {
		info, err := os.Stat(filepath.Join(root(t), name))
		if err != nil || info.IsDir() != strings.HasSuffix(name, "/") {
			t.Errorf("the top level must have %s", name)
		}
	}
}

type requirement struct {
	Path     string
	Indirect bool
}

// requirements returns the modules that go.mod requires.
func requirements(t *testing.T) []requirement {
	t.Helper()
	read(t, "go.mod") // so that a change of the file invalidates the cached result of the test
	out, err := exec.Command("go", "mod", "edit", "-json", filepath.Join(root(t), "go.mod")).Output()
	if err != nil {
		t.Fatalf("go mod edit: %v", err)
	}
	var file struct{ Require []requirement }
	if err := json.Unmarshal(out, &file); err != nil {
		t.Fatal(err)
	}
	return file.Require
}

// productImports returns the imports of main.go and of all packages of this module that it reaches.
func productImports(t *testing.T) map[string]bool {
	t.Helper()
	importsOf := map[string][]string{}
	for _, p := range packages(t) {
		importsOf[p.ImportPath] = p.Imports
	}
	reached := map[string]bool{}
	for queue := []string{module}; len(queue) > 0; queue = queue[1:] {
		for _, path := range importsOf[queue[0]] {
			if !reached[path] {
				reached[path] = true
				queue = append(queue, path)
			}
		}
	}
	return reached
}
