package gobuild

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest"
)

// Many packages compile for WASI, but with a dummy in place of their locks or mappings. It returns
// an error, or silently does nothing. A process has these calls, so such a package gets its files
// for Linux. That must not break a program that ran with the dummy: the package keeps it if those
// files need a call that a process lacks, or don't compile. The build then says so. But
// no package keeps a dummy that pretends to lock or to store. Its calls fail instead, or the build.

// facility is something that packages get from the system.
type facility struct {
	name string
	// calls are the names in the packages syscall and unix that show its use.
	calls string
	// instead are the functions with which a package does without it.
	instead string
	// vital matches the functions that must not report success without doing anything. It may be nil.
	vital *regexp.Regexp
}

var facilities = []facility{
	{name: "file locks", calls: "Flock FcntlFlock SYS_FLOCK", vital: regexp.MustCompile(`(?i)^(try|acquire|file|sys|os)?[fr]?lock`)},
	// A mapping is a copy in memory, so a package that can read the file had better do that.
	{name: "memory mappings", calls: "Mmap SYS_MMAP", instead: "ReadAt ReadAll ReadFile ReadFull"},
	{name: "the usage of disks", calls: "Statfs Fstatfs"},
	{name: "file watches", calls: "InotifyInit InotifyInit1"},
	{name: "extended attributes", calls: "Setxattr Lsetxattr Fsetxattr", vital: regexp.MustCompile(`(?i)setxattr`)},
	{name: "the host's memory and load", calls: "Sysinfo"},
}

// harmless has the types and functions of syscall and unix that need nothing from guest/_linux.
// Mlock and Munlock fail, but they come with most mappings, and few programs call them.
var harmless = strings.Fields("Errno Signal Getpid Getppid Getuid Geteuid Getgid Getegid Mlock Munlock")

// dummy is a package whose files for WASI lack facilities that it has on Linux.
type dummy struct {
	importPath string
	lacks      []string
	pretends   string // a vital function that does nothing, or ""
	portable   bool   // it gets its files for Linux: it pretends, or a process has all that they call
	// extra says that Linux only adds files. If the package compiles without them, it needs none.
	extra bool
}

// findDummies returns the dummies of a program, apart from the packages that we replace or change.
func findDummies(tool *toolchain, files overlay, p *program) (all []dummy, _ error) {
	available, err := callsOfAProcess()
	if err != nil {
		return nil, err
	}
	for _, pkg := range p.packages {
		if pkg.Module == nil || len(pkg.IgnoredGoFiles) == 0 || pkg.inSDK() || asOnLinux[pkg.ImportPath] != "" ||
			len(pkg.GoFiles) > 0 && files[filepath.Join(pkg.Dir, pkg.GoFiles[0])] != "" {
			continue
		}
		d, err := dummyOf(pkg, tool.tags, available)
		if err != nil {
			return nil, fmt.Errorf("compare the files of %s for WASI and Linux: %w", pkg.ImportPath, err)
		}
		if len(d.lacks) > 0 {
			all = append(all, d)
		}
	}
	return all, nil
}

func dummyOf(pkg *listed, tags, available []string) (dummy, error) {
	d := dummy{importPath: pkg.ImportPath}
	onWASI, onLinux := filesWith(pkg.Dir, wasi, false, tags), filesWith(pkg.Dir, linux, false, tags)
	gains, err := readUses(pkg.Dir, without(onLinux.GoFiles, onWASI.GoFiles))
	if err != nil || !slices.ContainsFunc(facilities, func(f facility) bool { return hasAny(gains.ofSystem, f.calls) }) {
		return d, err
	}
	has, err := readUses(pkg.Dir, onWASI.GoFiles)
	if err != nil || has.imported || pkg.isOwn() && hasAny(onWASI.AllTags, "wasip1 wasm") {
		return d, err // its authors have provided for WebAssembly
	}
	onlyHere := without(onWASI.GoFiles, onLinux.GoFiles)
	d.extra = len(onlyHere) == 0
	if d.extra { // the package would get these files next
		onlyHere = without(filesWith(pkg.Dir, systems[0], false, tags).GoFiles, onLinux.GoFiles)
	}
	own, err := readUses(pkg.Dir, onlyHere)
	if err != nil {
		return d, err
	}
	for _, f := range facilities {
		if !hasAny(gains.ofSystem, f.calls) || hasAny(has.ofSystem, f.calls) || hasAny(has.others, f.instead) {
			continue
		}
		d.lacks = append(d.lacks, f.name)
		if n := slices.IndexFunc(own.idle, func(name string) bool { return f.vital != nil && f.vital.MatchString(name) }); n >= 0 {
			d.pretends = own.idle[n]
		}
	}
	d.portable = d.pretends != "" || len(onLinux.SFiles) == 0 && len(without(gains.calls, available)) == 0 &&
		!hasAny(gains.ofSystem, "Conn RawConn") // the descriptors of sockets can't be used
	return d, nil
}

// keepDummies gives up the replacement of the dummies that have failed to compile, or of all if the
// error is elsewhere. It reports false if none was replaced.
func keepDummies(all []dummy, failed map[string]string) (changed bool) {
	known := slices.ContainsFunc(all, func(d dummy) bool { return d.portable && failed[d.importPath] != "" })
	for n, d := range all {
		if d.portable && (!known || failed[d.importPath] != "") {
			all[n].portable, changed = false, true
		}
	}
	return changed
}

// checkDummies returns an error if a package has kept a dummy that pretends.
func checkDummies(kept []dummy) error {
	for _, d := range kept {
		if d.pretends != "" {
			return invalid("%s of package %s would silently do nothing, because its code for Linux doesn't compile for a process; "+
				"update the package, or replace it with a copy that implements %[1]s for wasip1, or returns an error",
				d.pretends, d.importPath)
		}
	}
	return nil
}

// uses has the names that some files select from packages and values.
type uses struct {
	ofSystem, others []string // of the packages syscall and unix, and all others
	calls            []string // those of the system that are called
	idle             []string // the functions that only report success
	imported         bool     // a function comes from the host of the module
}

func readUses(dir string, names []string) (u uses, _ error) {
	for _, name := range names {
		source, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return u, err
		}
		u.imported = u.imported || strings.Contains(string(source), "\n//go:wasmimport ")
		file, _ := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution) // the compiler reports errors
		u.add(file)
	}
	return u, nil
}

func (u *uses) add(file *ast.File) {
	var system []string // the file's names for the two packages
	for _, i := range file.Imports {
		switch imported := strings.Trim(i.Path.Value, "\"`"); {
		case imported != "syscall" && imported != unixPath:
		case i.Name != nil:
			system = append(system, i.Name.Name)
		default:
			system = append(system, path.Base(imported))
		}
	}
	ofSystem := func(s *ast.SelectorExpr) bool {
		x, ok := s.X.(*ast.Ident)
		return ok && slices.Contains(system, x.Name)
	}
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.FuncDecl:
			if node.Body != nil && onlySucceeds(node.Body) {
				u.idle = append(u.idle, node.Name.Name)
			}
		case *ast.CallExpr:
			if s, ok := node.Fun.(*ast.SelectorExpr); ok && ofSystem(s) {
				u.calls = append(u.calls, s.Sel.Name)
			}
		case *ast.SelectorExpr:
			if ofSystem(node) {
				u.ofSystem = append(u.ofSystem, node.Sel.Name)
			} else {
				u.others = append(u.others, node.Sel.Name)
			}
		}
	}
}

// onlySucceeds reports whether a function is empty, or only returns a last result of nil or true.
func onlySucceeds(body *ast.BlockStmt) bool {
	if len(body.List) != 1 {
		return len(body.List) == 0
	}
	r, ok := body.List[0].(*ast.ReturnStmt)
	if !ok || len(r.Results) == 0 {
		return ok
	}
	last, ok := r.Results[len(r.Results)-1].(*ast.Ident)
	return ok && (last.Name == "nil" || last.Name == "true")
}

// callsOfAProcess returns the names that work in both syscall and unix.
func callsOfAProcess() ([]string, error) {
	source, err := fs.ReadFile(guest.Source, "_linux/unix/calls.go")
	names := slices.Clone(harmless)
	for _, name := range declaredIn(string(source)) {
		names = append(names, name.Name)
	}
	return names, err
}

func hasAny(names []string, wanted string) bool {
	return slices.ContainsFunc(strings.Fields(wanted), func(name string) bool { return slices.Contains(names, name) })
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(some, name) })
}
