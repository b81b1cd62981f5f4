package gobuild

import (
	packages "go/build"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest"
)

// Many packages have files for a list of systems that lacks WASI. If such a package fails, it gets
// the files of another system. Those for browsers usually say that something is unsupported.
var systems = [][2]string{{"js", "wasm"}, linux, {"plan9", "amd64"}}

// linux has an architecture for which few packages have assembly.
var linux = [2]string{"linux", "riscv64"}

// mayBePorted matches the errors that other files could mend. WASI's signals and errors have
// smaller types than those of other systems.
var mayBePorted = regexp.MustCompile(`undefined|unknown field|build constraints exclude|missing method|overflows`)

// ports holds what a build changes in packages that don't compile for WASI.
type ports struct {
	stubs   bool           // see stubs.go
	system  map[string]int // by import path: the index of its system, plus 1
	tags    []string
	inotify bool // see useInotify
	// replaced are the dummies that get their files for Linux, and those of no further system.
	replaced []string
}

// fsnotifyPaths are the import paths of fsnotify. Its files for WASI only return errors.
var fsnotifyPaths = []string{"github.com/fsnotify/fsnotify", "gopkg.in/fsnotify.v1", "gopkg.in/fsnotify/fsnotify.v1"}

// useInotify gives fsnotify its files for Linux. Only a process has the calls that they make.
func (ps *ports) useInotify(p *program) {
	ps.inotify = true
	for _, name := range fsnotifyPaths {
		pkg := p.find(name)
		if pkg == nil || pkg.Module == nil {
			continue
		}
		ps.system[name] = slices.Index(systems, linux) + 1
		if helpers := name + "/internal"; slices.Contains(ps.filesFor(pkg, linux).Imports, helpers) {
			ps.system[helpers] = ps.system[name]
			p.add(&program{packages: []*listed{
				{ImportPath: helpers, Name: "internal", Dir: filepath.Join(pkg.Dir, "internal"), Module: pkg.Module},
			}})
		}
	}
}

// replace gives dummies their files for Linux, if a process can run them.
func (ps *ports) replace(dummies []dummy) {
	for _, d := range dummies {
		if d.portable && !ps.onLinux(d.importPath) {
			ps.system[d.importPath] = slices.Index(systems, linux) + 1
			ps.replaced = append(ps.replaced, d.importPath)
		}
	}
}

func (ps *ports) onLinux(importPath string) bool {
	return ps.system[importPath] == slices.Index(systems, linux)+1
}

// next chooses what to try after the errors of some packages. It reports false if one of them has
// nothing left.
func (ps *ports) next(p *program, failed map[string]string) bool {
	for _, errors := range failed {
		if !ps.stubs && needsSystem.MatchString(errors) {
			ps.stubs = true
			return true
		}
	}
	moved := map[*listed]bool{}
	advance := func(pkg *listed) bool {
		moved[pkg] = moved[pkg] || ps.advance(pkg)
		return moved[pkg]
	}
	for name, errors := range failed {
		pkg := p.find(name)
		if pkg == nil || ps.system[name] == 0 && !mayBePorted.MatchString(errors) {
			return false
		}
		if !slices.ContainsFunc(append(ps.lackingNames(p, pkg, errors), pkg), advance) {
			return false
		}
	}
	return len(failed) > 0
}

// lackingNames returns the imports of a package that compile, but without names or fields that it
// needs.
func (ps *ports) lackingNames(p *program, pkg *listed, errors string) (all []*listed) {
	imports := pkg.Imports
	if n := ps.system[pkg.ImportPath]; n > 0 {
		imports = ps.filesFor(pkg, systems[n-1]).Imports
	}
	for _, name := range imports {
		other := p.find(name)
		if other != nil && name != unixPath && regexp.MustCompile(`undefined(: | \(type \*?)`+other.Name+`\.`).MatchString(errors) {
			all = append(all, other)
		}
	}
	return all
}

// advance gives a package the next system for which it has other files, if there is one.
func (ps *ports) advance(pkg *listed) bool {
	if slices.Contains(ps.replaced, pkg.ImportPath) {
		return false
	}
	n := slices.IndexFunc(systems[ps.system[pkg.ImportPath]:], func(system [2]string) bool {
		other := ps.filesFor(pkg, system)
		return pkg.Module != nil && len(other.GoFiles) > 0 && !slices.Contains(other.Imports, "syscall/js") &&
			!slices.Equal(other.GoFiles, ps.filesFor(pkg, wasi).GoFiles)
	})
	if n >= 0 {
		ps.system[pkg.ImportPath] += n + 1
		ps.stubs = true
	}
	return n >= 0
}

func (ps *ports) filesFor(pkg *listed, system [2]string) *packages.Package {
	return filesWith(pkg.Dir, system, false, ps.tags)
}

var wasi = [2]string{"wasip1", "wasm"}

// filesFor describes the package in a directory for a system.
func filesFor(dir string, system [2]string) *packages.Package {
	return filesWith(dir, system, false, nil)
}

// filesWith is like filesFor with build tags.
func filesWith(dir string, system [2]string, cgo bool, tags []string) *packages.Package {
	c := packages.Default
	c.GOOS, c.GOARCH, c.CgoEnabled, c.ToolTags, c.BuildTags = system[0], system[1], cgo, nil, tags
	pkg, _ := c.ImportDir(dir, 0) // it has no files then, or the compiler reports the error
	return pkg
}

// apply gives the ported packages their files. They get new names, because names, too, choose
// systems.
func (ps *ports) apply(tool *toolchain, files overlay, p *program) error {
	for name, n := range ps.system {
		pkg := p.find(name)
		if pkg == nil { // another port has removed its import
			continue
		}
		dir, err := editable(tool, files, pkg)
		if err != nil {
			return err
		}
		had, wanted := ps.filesFor(pkg, wasi).GoFiles, ps.filesFor(pkg, systems[n-1]).GoFiles
		for _, file := range slices.Concat(had, wanted) {
			switch {
			case !slices.Contains(wanted, file):
				files[filepath.Join(dir, file)] = ""
			case !slices.Contains(had, file):
				source, err := ps.read(pkg, file)
				if err != nil {
					return err
				}
				files[filepath.Join(dir, "port-"+strings.ReplaceAll(file, "_", "-"))] = withoutConstraints(string(source))
			}
		}
	}
	return nil
}

// read returns a file of another system, or our replacement for it.
func (ps *ports) read(pkg *listed, file string) ([]byte, error) {
	if ps.inotify && file == "inotify_poller.go" && slices.Contains(fsnotifyPaths, pkg.ImportPath) {
		return fs.ReadFile(guest.Source, "_linux/fsnotify/"+file)
	}
	return os.ReadFile(filepath.Join(pkg.Dir, file))
}

func withoutConstraints(source string) string {
	return editConstraints(source, func(string) string { return "" })
}

// editable returns the directory in which the overlay can change a package. It can't in the module
// cache, so such a module is replaced by a view of itself.
func editable(tool *toolchain, files overlay, pkg *listed) (string, error) {
	if !tool.inCache(pkg.Dir) {
		return pkg.Dir, nil
	}
	_, view := tool.added(path.Join("ports", pkg.Module.Path))
	view += "-" // the views of a/b and a/b/c must not be nested
	dir, manifest := view+strings.TrimPrefix(pkg.Dir, pkg.Module.Dir), filepath.Join(view, "go.mod")
	if files[manifest] != "" {
		return dir, nil
	}
	files[manifest] = "module " + pkg.Module.Path + "\n"
	if err := filepath.WalkDir(pkg.Module.Dir, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[view+strings.TrimPrefix(name, pkg.Module.Dir)] = sameAs + name
		}
		return err
	}); err != nil {
		return "", err
	}
	return dir, replaceModule(tool, files, pkg.Module.Path, view)
}

// replaceModule edits the overlay's go.mod or go.work.
func replaceModule(tool *toolchain, files overlay, module, dir string) error {
	relative, err := filepath.Rel(filepath.Dir(tool.manifest), dir)
	if err != nil {
		return err
	}
	text, to := []byte(files[tool.manifest]), "./"+filepath.ToSlash(relative)
	if filepath.Ext(tool.manifest) == ".work" {
		work, err := modfile.ParseWork(tool.manifest, text, nil)
		if err == nil {
			err = work.AddReplace(module, "", to, "")
			files[tool.manifest] = string(modfile.Format(work.Syntax))
		}
		return err
	}
	mod, err := modfile.Parse(tool.manifest, text, nil)
	if err == nil {
		err = mod.AddReplace(module, "", to, "")
		files[tool.manifest] = string(modfile.Format(mod.Syntax))
	}
	return err
}
