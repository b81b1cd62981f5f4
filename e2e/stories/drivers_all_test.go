//go:build all

package stories

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/format"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/knownfailures"
)

const standIns = "github.com/wasmatrix/wasmatrix/builder/gobuild/guest/"

// driverSuite is a package of tests in the module of a real driver.
type driverSuite struct {
	name, module, version, dir, standIn string
	least                               int // tests that must compile
}

// Two drivers of one program must have different names in package sql.
var driverSuites = [][]driverSuite{{
	{"mattn", "github.com/mattn/go-sqlite3", "v1.14.53", "", "mattn", 62},
	{"modernc", "modernc.org/sqlite", "v1.62.0", "", "modernc", 90},
}, {
	{"glebarez", "github.com/glebarez/go-sqlite", "v1.23.0", "", "modernc", 36},
	{"ncruces", "github.com/ncruces/go-sqlite3", "v0.38.0", "/driver", "ncruces", 12},
}}

// The tests that use internals, or a part of the API that we lack, don't compile and are left out.
// -v shows what they need. testdata/drivers/failures.txt has those that may fail.
//
//test:large
func TestLargeTestsOfTheRealDriversPass(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("it downloads four drivers for SQLite; run `make large`")
	}
	known, err := knownfailures.Read("testdata/drivers/failures.txt")
	must(t, err)
	for _, suites := range driverSuites {
		t.Run(suites[0].name+"-"+suites[1].name, func(t *testing.T) {
			dir, names := programWithTests(t, suites)
			n := product.Precompiled(t, "deploy", dir).Form(t, 1).Any()
			run(t, n, "deploy", dir)
			outcomes := map[string]int{}
			for _, name := range names {
				if entry, _ := known.Find(name); entry.NotRun {
					continue
				}
				serves(t, n, "/", "200 ")
				got := answer((&http.Client{Timeout: patience}).Get(ingress(n) + "/" + name))
				suite, _, _ := strings.Cut(name, ".")
				outcomes[suite+" "+got]++
				if err := known.Check(name, got != "200 passed" && got != "200 skipped"); err != nil {
					t.Errorf("%v: %s", err, got)
				}
			}
			if t.Log(outcomes); t.Failed() {
				t.Log(run(t, n, "logs", "drivers"))
			}
		})
	}
}

// programWithTests writes an app, and returns its directory and the names of its tests.
func programWithTests(t *testing.T, suites []driverSuite) (dir string, names []string) {
	t.Helper()
	dir = t.TempDir()
	manifest := "module drivers\n\ngo 1.26\n"
	for _, s := range suites {
		manifest += fmt.Sprintf("require %s %s\n", s.module, s.version)
		list, tests := "", s.writeTests(t, filepath.Join(dir, s.name))
		if len(tests) < s.least {
			t.Errorf("%d tests of %s compile, want at least %d", len(tests), s.name, s.least)
		}
		for _, test := range tests {
			name := s.name + "." + test
			names, list = append(names, name), list+fmt.Sprintf("tests[%q] = %s\n", name, name)
		}
		write(t, dir, s.name+".go", fmt.Sprintf("package main\nimport %q\nfunc init() {\n%s}\n", "drivers/"+s.name, list))
	}
	write(t, dir, "go.mod", manifest)
	write(t, dir, "main.go", read(t, "testdata/drivers/main.go"))
	write(t, dir, "wasmatrix.yaml",
		"app: drivers\ncomponents: {web: {module: ., process: true, volume: /, http: /, capability: {sql: [sql:read, sql:write]}}}\n")
	return dir, names
}

// writeTests writes the tests that compile as a plain package, and returns their names.
func (s driverSuite) writeTests(t *testing.T, dir string) (tests []string) {
	t.Helper()
	set, exports := token.NewFileSet(), map[string]string{}
	files := s.parse(t, set)
	args := []string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}", standIns + s.standIn + "/..."}
	for _, f := range files {
		for _, i := range f.Imports {
			if path := strings.Trim(i.Path.Value, `"`); !strings.Contains(path, ".") {
				args = append(args, path)
			}
		}
	}
	for line := range strings.Lines(goOutput(t, ".", args...)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	compiled := importer.ForCompiler(set, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	checked := prune(t, set, files, importFunc(func(path string) (*types.Package, error) {
		return compiled.Import(strings.Replace(path, s.module, standIns+s.standIn, 1))
	}))
	must(t, os.Mkdir(dir, 0o700))
	write(t, dir, "driver.go", fmt.Sprintf("package %s\nimport _ %q\n", s.name, s.module+s.dir))
	for n, f := range files {
		var text strings.Builder
		must(t, format.Node(&text, set, f))
		write(t, dir, strconv.Itoa(n)+".go", text.String())
	}
	return slices.DeleteFunc(checked.Scope().Names(), func(name string) bool {
		return !strings.HasPrefix(name, "Test") || !strings.HasSuffix(checked.Scope().Lookup(name).Type().String(), "*testing.T)")
	})
}

// parse downloads the tests, and moves them into a package that imports all names of the driver.
func (s driverSuite) parse(t *testing.T, set *token.FileSet) (files []*ast.File) {
	t.Helper()
	var module struct{ Dir string }
	must(t, json.Unmarshal([]byte(goOutput(t, t.TempDir(), "mod", "download", "-json", s.module+"@"+s.version)), &module))
	system := build.Default
	system.GOOS, system.CgoEnabled = "linux", true
	found, err := system.ImportDir(module.Dir+s.dir, 0)
	must(t, err)
	paths := []string{"testdata/drivers/helpers.go"}
	for _, name := range slices.Concat(found.TestGoFiles, found.XTestGoFiles) {
		paths = append(paths, filepath.Join(found.Dir, name))
	}
	for _, path := range paths {
		f, err := parser.ParseFile(set, path, nil, parser.SkipObjectResolution)
		must(t, err)
		all := &ast.ImportSpec{Name: ast.NewIdent("."), Path: &ast.BasicLit{Kind: token.STRING, Value: strconv.Quote(s.module + s.dir)}}
		all.Name.NamePos, all.Path.ValuePos, all.EndPos = f.Package, f.Package, f.Package+1
		f.Decls = append([]ast.Decl{&ast.GenDecl{TokPos: f.Package, Tok: token.IMPORT, Specs: []ast.Spec{all}}}, f.Decls...)
		f.Name.Name, files = s.name, append(files, f)
	}
	return files
}

// prune removes declarations from files until they compile. Imports go first, since a missing
// package hides errors, and its name may belong to one of our helpers.
func prune(t *testing.T, set *token.FileSet, files []*ast.File, imports types.Importer) *types.Package {
	t.Helper()
	for _, f := range files {
		removeSpecs(f, func(spec ast.Spec) bool {
			i, ok := spec.(*ast.ImportSpec)
			if !ok {
				return false
			}
			_, err := imports.Import(strings.Trim(i.Path.Value, `"`))
			return err != nil
		})
	}
	for {
		var mistakes []types.Error
		config := types.Config{Importer: imports, Error: func(err error) {
			if e, ok := errors.AsType[types.Error](err); ok && !strings.HasPrefix(e.Msg, "\t") {
				mistakes = append(mistakes, e)
			}
		}}
		checked, err := config.Check("tests", set, files, nil)
		if err == nil {
			return checked
		}
		removed := false
		isWrong := func(n ast.Node) bool {
			at := slices.IndexFunc(mistakes, func(e types.Error) bool { return n.Pos() <= e.Pos && e.Pos < n.End() })
			if f, ok := n.(*ast.FuncDecl); ok && at >= 0 {
				t.Logf("%s.%s is left out: %s", checked.Name(), f.Name, mistakes[at].Msg)
			}
			removed = removed || at >= 0
			return at >= 0
		}
		for _, f := range files {
			removeSpecs(f, func(spec ast.Spec) bool { return isWrong(spec) })
			f.Decls = slices.DeleteFunc(f.Decls, func(d ast.Decl) bool {
				_, isFunc := d.(*ast.FuncDecl)
				return isFunc && isWrong(d)
			})
		}
		if !removed {
			t.Fatal(err)
		}
	}
}

func removeSpecs(f *ast.File, unwanted func(ast.Spec) bool) {
	f.Decls = slices.DeleteFunc(f.Decls, func(d ast.Decl) bool {
		group, ok := d.(*ast.GenDecl)
		if ok {
			group.Specs = slices.DeleteFunc(group.Specs, unwanted)
		}
		return ok && len(group.Specs) == 0
	})
}

type importFunc func(path string) (*types.Package, error)

func (f importFunc) Import(path string) (*types.Package, error) { return f(path) }

// goOutput runs the go command in a directory.
func goOutput(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", args[0], err, out)
	}
	return string(out)
}
