package gobuild

import (
	"bytes"
	"context"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// program describes the packages that a build compiles.
type program struct {
	packages []*listed // each one after its imports, so main is the last
	// hasSDK says that the program imports our SDK, which must not be in it twice.
	hasSDK bool
	// handles says that the program calls wasmhttp.Handle, so its main function doesn't run.
	handles bool
	// dummies are those that the compiled program still has.
	dummies []dummy
}

// listed is a package as `go list` describes it.
type listed struct {
	ImportPath, Name, Dir    string
	GoFiles, Imports         []string
	CgoFiles, IgnoredGoFiles []string
	Module                   *struct {
		Path, Version, Dir string
		Main               bool
	}
}

// listProgram lists the packages of a program, and some more. It leaves errors to the build.
func listProgram(ctx context.Context, tool *toolchain, files overlay, more ...string) (*program, error) {
	flags := []string{"-e", "-deps", "-json=ImportPath,Name,Dir,GoFiles,CgoFiles,IgnoredGoFiles,Imports,Module"}
	text, err := tool.runWith(ctx, files, "list", slices.Concat(flags, more, []string{"."})...)
	if err != nil {
		return nil, tool.failed(err)
	}
	p := &program{}
	for decoder := json.NewDecoder(bytes.NewReader(text)); decoder.More(); {
		one := &listed{}
		if err := decoder.Decode(one); err != nil {
			return nil, tool.failed(err)
		}
		p.include(one)
	}
	return p, nil
}

// include appends a package, unless the program has it.
func (p *program) include(pkg *listed) {
	if !p.imports(pkg.ImportPath) {
		p.packages = append(p.packages, pkg)
		p.hasSDK = p.hasSDK || pkg.inSDK()
		p.handles = p.handles || pkg.callsHandle()
	}
}

// checkMain returns an error unless the program's directory has package main.
func (p *program) checkMain(dir string) error {
	if len(p.packages) == 0 || p.main().Name == "" {
		return invalid("%s has no Go files that can be built for wasip1: check their //go:build lines", dir)
	}
	if name := p.main().Name; name != "main" {
		return invalid("%s has package %s, not a program: give the directory of package main, such as ./cmd/server", dir, name)
	}
	return nil
}

// add adds the packages of another list that the program lacks.
func (p *program) add(other *program) {
	for _, pkg := range other.packages {
		if !p.imports(pkg.ImportPath) {
			p.packages = slices.Insert(p.packages, 0, pkg)
		}
	}
}

func (p *program) main() *listed { return p.packages[len(p.packages)-1] }

func (p *program) find(importPath string) *listed {
	if n := slices.IndexFunc(p.packages, func(l *listed) bool { return l.ImportPath == importPath }); n >= 0 {
		return p.packages[n]
	}
	return nil
}

// imports reports whether the program contains a package.
func (p *program) imports(importPath string) bool { return p.find(importPath) != nil }

// pathBetween returns the shortest chain of imports from one package to another, or nil.
func (p *program) pathBetween(from, importPath string) []string {
	chains, seen := [][]string{{from}}, map[string]bool{}
	for ; len(chains) > 0; chains = chains[1:] {
		last := chains[0][len(chains[0])-1]
		if last == importPath {
			return chains[0]
		}
		if l := p.find(last); l != nil && !seen[last] {
			seen[last] = true
			for _, next := range l.Imports {
				chains = append(chains, append(slices.Clone(chains[0]), next))
			}
		}
	}
	return nil
}

func (l *listed) inSDK() bool { return strings.HasPrefix(l.ImportPath+"/", sdkPath+"/") }

// isOwn reports whether the package is the user's own code.
func (l *listed) isOwn() bool { return l.Module != nil && l.Module.Main && !l.inSDK() }

// callsHandle reports whether the package refers to wasmhttp.Handle.
func (l *listed) callsHandle() (found bool) {
	const wasmhttp = sdkPath + "/wasmhttp"
	if !slices.Contains(l.Imports, wasmhttp) {
		return false
	}
	for _, name := range l.GoFiles {
		file, _ := parser.ParseFile(token.NewFileSet(), filepath.Join(l.Dir, name), nil, parser.SkipObjectResolution)
		if file == nil { // the build reports it
			continue
		}
		local := ""
		for _, i := range file.Imports {
			if i.Path.Value != strconv.Quote(wasmhttp) {
				continue
			}
			if local = path.Base(wasmhttp); i.Name != nil {
				local = i.Name.Name
			}
		}
		for node := range ast.Preorder(file) {
			if s, ok := node.(*ast.SelectorExpr); ok && s.Sel.Name == "Handle" {
				if x, ok := s.X.(*ast.Ident); ok && x.Name == local {
					return true
				}
			}
		}
	}
	return false
}
