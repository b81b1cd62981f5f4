package conventions

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/wasmatrix/wasmatrix"

type goPackage struct {
	ImportPath, Name, Dir string
	GoFiles, CgoFiles     []string
	TestGoFiles           []string
	XTestGoFiles          []string
	Imports               []string
}

// Readers look for the package comment in doc.go, and go doc joins several comments in random
// order.
func TestPackageCommentsAreInDocGo(t *testing.T) {
	for _, p := range packages(t) {
		if strings.HasPrefix(p.ImportPath, module+"/proto") && generated(t, p) {
			continue
		}
		want := "doc.go"
		if p.Name == "main" && !slices.Contains(p.GoFiles, want) {
			want = "main.go"
		}
		explained := false
		for _, name := range slices.Concat(p.GoFiles, p.CgoFiles, p.TestGoFiles, p.XTestGoFiles) {
			file := parse(t, filepath.Join(p.Dir, name), parser.PackageClauseOnly|parser.ParseComments)
			switch {
			case file.Doc == nil:
			case name == want:
				explained = true
				if text := file.Doc.Text(); p.Name != "main" && !strings.HasPrefix(text, "Package "+p.Name+" ") {
					t.Errorf("%s: the comment of %s begins with %.30q", p.ImportPath, name, text)
				}
			default:
				t.Errorf("%s: a second package comment in %s; one is enough, in %s", p.ImportPath, name, want)
			}
		}
		if !explained {
			t.Errorf("%s: no package comment in %s", p.ImportPath, want)
		}
	}
}

// go install rejects modules that replace or exclude others. See docs/internals/decisions/001.
func TestNoModuleIsReplaced(t *testing.T) {
	for _, file := range []string{"go.mod", "tools/go.mod", "tools/release/go.mod"} {
		for line := range strings.Lines(read(t, file)) {
			if directive, _, _ := strings.Cut(strings.TrimSpace(line), " "); directive == "replace" || directive == "exclude" {
				t.Errorf("%s: %s", file, line)
			}
		}
	}
}

// The .proto files are the reference for authors of other clients.
func TestServicesAndMessagesAreDocumented(t *testing.T) {
	element := regexp.MustCompile(`^\s*(service|rpc|message|enum) (\w+)`)
	calls := 0
	for _, file := range glob(t, "proto/wasmatrix/v1/*.proto") {
		var before string
		for line := range strings.Lines(read(t, file)) {
			m := element.FindStringSubmatch(line)
			if m != nil && m[1] == "rpc" {
				calls++
			}
			// The comment of an RPC covers its request and response.
			carrier := m != nil && m[1] == "message" && regexp.MustCompile(`(Request|Response)$`).MatchString(m[2])
			if m != nil && !carrier && !strings.HasPrefix(strings.TrimSpace(before), "//") {
				t.Errorf("%s: %s %s has no comment", file, m[1], m[2])
			}
			before = line
		}
	}
	if calls < 10 {
		t.Errorf("only %d calls found: does this test still read the right files?", calls)
	}
}

func TestLinksInDocsWork(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^)#:\s]+)(#[^)]*)?\)`)
	for _, file := range documents(t) {
		for _, m := range link.FindAllStringSubmatch(read(t, file), -1) {
			if _, err := os.Stat(filepath.Join(root(t), filepath.Dir(file), m[1])); err != nil {
				t.Errorf("%s links to %s: %v", file, m[1], err)
			}
		}
	}
}

// The table of attackers is only worth something if the tests that it names exist.
func TestSecurityPageNamesRealTests(t *testing.T) {
	source := &strings.Builder{}
	for _, pattern := range []string{"*/*_test.go", "*/*/*_test.go", "*/*/*/*_test.go"} {
		for _, file := range glob(t, pattern) {
			source.WriteString(read(t, file))
		}
	}
	for line := range strings.SplitSeq(read(t, "SECURITY.md"), "\n") {
		cells := strings.Split(strings.Trim(line, "| "), " | ")
		for _, m := range codeSpan.FindAllStringSubmatch(cells[len(cells)-1], -1) {
			if strings.HasPrefix(m[1], "Test") && !strings.Contains(source.String(), "\nfunc "+m[1]+"(t ") {
				t.Errorf("SECURITY.md names %s, which doesn't exist", m[1])
			}
		}
	}
}

func packages(t *testing.T) []goPackage {
	t.Helper()
	all, err := listPackages()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// listPackages lists the packages of this module once, because go list takes seconds.
var listPackages = sync.OnceValues(func() ([]goPackage, error) {
	cmd := exec.Command("go", "list", "-e", "-tags=all",
		"-json=ImportPath,Name,Dir,GoFiles,CgoFiles,TestGoFiles,XTestGoFiles,Imports", "./...")
	cmd.Dir = filepath.Join("..", "..")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, stderr.String())
	}
	var all []goPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); ; {
		var p goPackage
		if err := decoder.Decode(&p); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return nil, fmt.Errorf("decode the output of go list: %w", err)
		}
		all = append(all, p)
	}
})

func generated(t *testing.T, p goPackage) bool {
	t.Helper()
	return !slices.ContainsFunc(p.GoFiles, func(name string) bool {
		return !isGenerated(readAbsolute(t, filepath.Join(p.Dir, name)))
	})
}

var generatedMark = regexp.MustCompile(`(?m)^// Code generated .* DO NOT EDIT\.$`)

func isGenerated(content string) bool { return generatedMark.MatchString(content) }

func parse(t *testing.T, path string, mode parser.Mode) *ast.File {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, mode)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func root(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// glob returns files relative to the root.
func glob(t *testing.T, pattern string) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(root(t), pattern))
	if err != nil {
		t.Fatal(err)
	}
	for i := range found {
		if found[i], err = filepath.Rel(root(t), found[i]); err != nil {
			t.Fatal(err)
		}
	}
	return found
}

func read(t *testing.T, file string) string {
	t.Helper()
	return readAbsolute(t, filepath.Join(root(t), file))
}

func readAbsolute(t *testing.T, path string) string {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}
