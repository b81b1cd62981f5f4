package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// goPackage describes a package, as printed by go list -json.
type goPackage struct {
	ImportPath, Name, Dir, Export string
	GoFiles                       []string
	DepOnly                       bool
}

// guardsIn returns the guards of the packages that match some patterns.
func guardsIn(patterns []string) ([]*guard, error) {
	list := []string{"list", "-deps", "-export", "-json=ImportPath,Name,Dir,Export,GoFiles,DepOnly"}
	listed, err := output("go", append(list, patterns...)...)
	if err != nil {
		return nil, err
	}
	files, exports := token.NewFileSet(), map[string]string{}
	imports := importer.ForCompiler(files, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	var all []*guard
	for packages := json.NewDecoder(strings.NewReader(listed)); packages.More(); { // dependencies come first
		p := &goPackage{}
		if err := packages.Decode(p); err != nil {
			return nil, fmt.Errorf("decode the output of go list: %w", err)
		}
		exports[p.ImportPath] = p.Export
		if p.DepOnly {
			continue
		}
		found, err := p.guards(files, imports)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", p.ImportPath, err)
		}
		all = append(all, found...)
	}
	return all, nil
}

func (p *goPackage) guards(files *token.FileSet, imports types.Importer) ([]*guard, error) {
	here, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	var trees []*ast.File
	for _, name := range p.GoFiles {
		tree, err := parser.ParseFile(files, strings.TrimPrefix(filepath.Join(p.Dir, name), here+"/"), nil, parser.ParseComments)
		if err != nil {
			return nil, err
		}
		trees = append(trees, tree)
	}
	f := finder{
		pkg: p, files: files, checks: map[types.Object]bool{}, beforeRefusal: map[ast.Stmt]bool{},
		info: &types.Info{
			Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{},
		},
	}
	if _, err := (&types.Config{Importer: imports}).Check(p.ImportPath, files, trees, f.info); err != nil {
		return nil, err
	}
	var decls []ast.Decl
	for _, tree := range slices.DeleteFunc(trees, ast.IsGenerated) {
		decls = append(decls, tree.Decls...)
	}
	for _, decl := range decls {
		f.noteCheck(decl)
	}
	for _, decl := range decls {
		f.search(decl)
	}
	return f.found, nil
}

// changedGuards returns the guards in the lines that have changed since the branch left a commit.
func changedGuards(base string) ([]*guard, error) {
	changes, err := changedLines(base)
	if err != nil {
		return nil, err
	}
	dirs, err := output("go", "list", "-e", "-f", "{{.Dir}}", "./...") // without testdata and other modules
	if err != nil {
		return nil, err
	}
	changed := map[string]bool{}
	for file := range changes {
		dir, err := filepath.Abs(filepath.Dir(file))
		if err != nil {
			return nil, err
		}
		if slices.Contains(strings.Split(dirs, "\n"), dir) {
			changed[dir] = true
		}
	}
	if len(changed) == 0 {
		return nil, fmt.Errorf("no package differs from %s; name packages, or an earlier commit", base)
	}
	guards, err := guardsIn(slices.Sorted(maps.Keys(changed)))
	return slices.DeleteFunc(guards, func(g *guard) bool {
		return !slices.ContainsFunc(changes[g.file], func(c span) bool { return c.from < g.lines.to && g.lines.from < c.to })
	}), err
}

// span is a range of lines or bytes. It excludes its end.
type span struct{ from, to int }

var diffHeader = regexp.MustCompile(`(?m)^\+\+\+ (\S+)|^@@ \S+ \+(\d+)(?:,(\d+))?`)

// changedLines returns the new and changed lines of Go, by file.
func changedLines(base string) (map[string][]span, error) {
	diff, err := output("git", "diff", "-U0", "--no-color", "--no-ext-diff", "--no-prefix", "--merge-base", base, "--", "*.go")
	if err != nil {
		return nil, err
	}
	changes, file := map[string][]span{}, ""
	for _, m := range diffHeader.FindAllStringSubmatch(diff, -1) {
		if m[1] != "" {
			file = m[1]
			continue
		}
		first, _ := strconv.Atoi(m[2]) // both have only digits
		count, _ := strconv.Atoi(cmp.Or(m[3], "1"))
		changes[file] = append(changes[file], span{first, first + count})
	}
	untracked, err := output("git", "ls-files", "--others", "--exclude-standard", "*.go")
	for file := range strings.FieldsSeq(untracked) {
		changes[file] = []span{{1, 1 << 30}}
	}
	return changes, err
}

func output(program string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(program, args...) //nolint:gosec // go or git
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", program, args[0], err, &stderr)
	}
	return string(out), nil
}
