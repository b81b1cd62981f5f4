package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// declared lists the groups that comments can name.
var declared = []string{
	"later",     // needs only Go, but takes too long for `make test`
	"alone",     // needs the machine for itself, because it asserts timing or that there is no election
	"long",      // waits for a minute or more, or builds a released version
	"nightly",   // is in e2e/, and too slow for CI
	"large",     // runs in `make large`
	"norace",    // has hardly any concurrency or has short timeouts, and is slow with the race detector
	"core",      // has the race detector in CI, too; other unit tests have it in `make nightly`
	"warmup",    // also runs without the detector first, which leaves its large guests in the cache
	"sandbox",   // also runs with the compiler that `go install` uses
	"native",    // can't run in QEMU, which starts no compilers, hides written pages, and is too slow
	"s3",        // also runs against a real server for S3
	"systemd",   // runs in `make test-systemd`
	"storm",     // runs in `make chaos`
	"schedules", // runs in `make sim`
	"undo",      // runs for longer in `make undo`
}

// These groups follow from the source.
const (
	tagged = "all"  // its file has this build tag, so `make test` omits it
	pure   = "pure" // its package shows no sign of concurrency or unsafe memory
)

var (
	testName    = regexp.MustCompile(`^(Test|Fuzz|Example)`)
	tagAll      = regexp.MustCompile(`(?m)^//go:build (.*[ (])?all\b`)
	concurrency = regexp.MustCompile(`(?m)^\s*go |<-|chan |["/](sync|unsafe|net"|httptest|os/exec)|\.(Parallel|AfterFunc)|` +
		`[^x]t\.Context|(Background|TODO)\(|jstest`)
)

// goPackage describes a package, as printed by go list -json.
type goPackage struct {
	ImportPath, Dir                    string
	GoFiles, TestGoFiles, XTestGoFiles []string
}

// tests returns the groups of each test, by its name.
func (p goPackage) tests() (map[string][]string, error) {
	all, isPure := map[string][]string{}, true
	var ofPackage []string
	for _, name := range slices.Concat(p.GoFiles, p.TestGoFiles, p.XTestGoFiles) {
		source, err := os.ReadFile(filepath.Join(p.Dir, name))
		if err != nil {
			return nil, err
		}
		isPure = isPure && !concurrency.Match(source)
		if name != "doc.go" && !strings.HasSuffix(name, "_test.go") {
			continue
		}
		ofFile, ofTests, err := groupsIn(source)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", filepath.Join(p.Dir, name), err)
		}
		if name == "doc.go" {
			ofPackage = ofFile
		}
		for test, own := range ofTests {
			all[test] = slices.Concat(ofPackage, ofFile, own)
		}
	}
	if isPure {
		for test := range all {
			all[test] = append(all[test], pure)
		}
	}
	return all, nil
}

// groupsIn returns an error for a comment that would have no effect.
func groupsIn(source []byte) (ofFile []string, ofTests map[string][]string, _ error) {
	tree, err := parser.ParseFile(token.NewFileSet(), "", source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, nil, err
	}
	if tagAll.Match(source[:tree.Package-tree.FileStart]) {
		ofFile = append(ofFile, tagged)
	}
	ofTests, documents := map[string][]string{}, map[*ast.CommentGroup]string{}
	for _, decl := range tree.Decls {
		if fn, ok := decl.(*ast.FuncDecl); ok && fn.Recv == nil && testName.MatchString(fn.Name.Name) && fn.Name.Name != "TestMain" {
			ofTests[fn.Name.Name], documents[fn.Doc] = nil, fn.Name.Name
		}
	}
	for _, comments := range tree.Comments {
		for _, c := range comments.List {
			group, isDirective := strings.CutPrefix(c.Text, "//test:")
			switch test := documents[comments]; {
			case !isDirective:
			case !slices.Contains(declared, group):
				return nil, nil, fmt.Errorf("%s names no group; want one of %v", c.Text, declared)
			case c.Pos() < tree.Package:
				ofFile = append(ofFile, group)
			case test != "":
				ofTests[test] = append(ofTests[test], group)
			default:
				return nil, nil, fmt.Errorf("%s belongs directly above a test, or above the package clause", c.Text)
			}
		}
	}
	return ofFile, ofTests, nil
}
