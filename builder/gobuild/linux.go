package gobuild

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest"
)

// asOnLinux lists the packages that a process gets in a changed form, and their directories in
// guest/_linux. Each declaration there replaces the one with its name. The original remains, with
// the prefix wasi: our Open can call wasiOpen.
var asOnLinux = map[string]string{
	"runtime": "runtime", "syscall": "syscall", "internal/syscall/unix": "at", unixPath: "unix",
	"os": "os", "os/exec": "exec", "os/user": "user", "mime": "mime", "net": "net",
	"github.com/shirou/gopsutil/disk": "disk", "github.com/shirou/gopsutil/v3/disk": "disk",
	"github.com/shirou/gopsutil/v4/disk": "disk",
}

// linuxTypes gives WASI's entry of a directory another name, since programs expect that of Linux.
// Stat_t gets Linux's fields behind those that the node writes.
var linuxTypes = strings.NewReplacer("type Dirent struct", "type WasmatrixDirent struct", "Dirent{}", "WasmatrixDirent{}",
	"\tCtime    uint64\n", "\tCtime uint64; Atim, Mtim, Ctim Timespec; Blksize int32; Blocks int64\n")

func useLinuxTypes(files overlay, p *program) error {
	for _, name := range []string{"syscall", "internal/poll", "os"} {
		pkg := p.find(name)
		if pkg == nil {
			continue
		}
		sources, err := sourcesOf(files, pkg, pkg.Dir)
		if err != nil {
			return fmt.Errorf("read package %s: %w", name, err)
		}
		for file, source := range sources {
			if changed := linuxTypes.Replace(source); changed != source {
				files[file] = changed
			}
		}
	}
	return nil
}

// addLinuxCalls changes the packages in asOnLinux. It follows the stubs and the hooks.
func addLinuxCalls(tool *toolchain, files overlay, p *program) error {
	if err := useLinuxTypes(files, p); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(asOnLinux)) {
		pkg := p.find(name)
		if pkg == nil || pkg.Dir == "" {
			continue
		}
		dir, err := editable(tool, files, pkg)
		if err == nil {
			err = replaceDeclarations(files, pkg, dir, path.Join("_linux", asOnLinux[name]))
		}
		if err != nil {
			return fmt.Errorf("add Linux's calls to package %s: %w", name, err)
		}
	}
	return nil
}

// replaceDeclarations adds the files in the directory ours to a package, which is in dir.
func replaceDeclarations(files overlay, pkg *listed, dir, ours string) error {
	entries, err := fs.ReadDir(guest.Source, ours)
	if err != nil {
		return err
	}
	originals, err := sourcesOf(files, pkg, dir)
	if err != nil {
		return err
	}
	var replaced []string
	for _, entry := range entries {
		source, err := fs.ReadFile(guest.Source, path.Join(ours, entry.Name()))
		if err != nil {
			return err
		}
		for _, name := range declaredIn(string(source)) {
			if name.Name != "_" {
				replaced = append(replaced, name.Name)
			}
		}
		files[filepath.Join(dir, "wasmatrix-"+entry.Name())] = inOurGo(string(source))
	}
	for file, source := range originals {
		if !slices.ContainsFunc(replaced, func(name string) bool { return strings.Contains(source, name) }) {
			continue
		}
		for _, name := range slices.Backward(declaredIn(source)) {
			if at := int(name.Pos()) - 1; slices.Contains(replaced, name.Name) {
				source = source[:at] + "wasi" + strings.ToUpper(name.Name[:1]) + source[at+1:]
				files[file] = source
			}
		}
	}
	return nil
}

// sourcesOf returns the Go files of a package in dir, as the compiler would see them.
func sourcesOf(files overlay, pkg *listed, dir string) (map[string]string, error) {
	sources := map[string]string{}
	for _, name := range filesFor(pkg.Dir, wasi).GoFiles {
		source, err := os.ReadFile(filepath.Join(pkg.Dir, name))
		if err != nil {
			return nil, err
		}
		sources[filepath.Join(dir, name)] = string(source)
	}
	for name, source := range files {
		if filepath.Dir(name) == dir && filepath.Ext(name) == ".go" && !strings.HasPrefix(source, sameAs) {
			sources[name] = source
		}
	}
	return sources, nil
}

// declaredIn returns the functions, constants and variables of a file. Their positions count its
// bytes from 1.
func declaredIn(source string) (names []*ast.Ident) {
	file, _ := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution) // the compiler reports errors
	for _, d := range file.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if d.Recv == nil && d.Name.Name != "init" {
				names = append(names, d.Name)
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				if values, ok := spec.(*ast.ValueSpec); ok {
					names = append(names, values.Names...)
				}
			}
		}
	}
	return names
}
