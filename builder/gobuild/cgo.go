package gobuild

import (
	"context"
	"go/build/constraint"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// Programs guard plain Go with the tag cgo if it uses a package that needs C, such as mattn's
// driver for SQLite. Our stand-in needs none, and a native build has these files. So the overlay
// sets that tag for each package that it doesn't lead to C.

// withCgoTag returns the program and the overlay with such files. The program is nil if there are
// none.
func withCgoTag(ctx context.Context, tool *toolchain, files overlay, plain *program) (*program, overlay, error) {
	if !slices.ContainsFunc(plain.packages, mentionsCgo) {
		return nil, nil, nil
	}
	enabled := *tool
	enabled.env = append(slices.Clone(tool.env), "CGO_ENABLED=1")
	tagged, err := listProgram(ctx, &enabled, files)
	if err != nil {
		return nil, nil, err
	}
	p, files, changed := &program{}, files.clone(), false
	for _, pkg := range plain.packages {
		chosen := taggedPackages(pkg, plain, tagged)
		for _, other := range chosen {
			if err := setCgoTag(tool, files, other); err != nil {
				return nil, nil, tool.failed(err)
			}
			p.include(other)
			changed = true
		}
		p.include(pkg)
	}
	if !changed {
		return nil, nil, nil
	}
	return p, files, nil
}

func mentionsCgo(pkg *listed) bool {
	return pkg.Module != nil && slices.Contains(filesFor(pkg.Dir, wasi).AllTags, "cgo")
}

// taggedPackages returns the packages that the tag adds to the imports of pkg, and then pkg as it
// is with the tag. It returns nil if pkg keeps its files.
func taggedPackages(pkg *listed, plain, tagged *program) []*listed {
	twin := tagged.find(pkg.ImportPath)
	if pkg.Module == nil || twin == nil || slices.Equal(twin.GoFiles, pkg.GoFiles) || losesDriver(pkg, twin, plain, tagged) {
		return nil
	}
	all := []*listed{twin}
	for n := 0; n < len(all); n++ {
		if needsC(all[n], tagged) {
			return nil
		}
		for _, name := range all[n].Imports {
			switch next := tagged.find(name); {
			case next == nil, slices.Contains(all, next), slices.Contains(pkg.Imports, name):
			case !plain.imports(name):
				all = append(all, next)
			case needsC(next, tagged):
				return nil
			}
		}
	}
	slices.Reverse(all)
	return all
}

// needsC reports whether the tag adds C to the module of a package. One package of a module often
// tells the others whether they can call C.
func needsC(pkg *listed, tagged *program) bool {
	if pkg.Module == nil {
		return pkg.ImportPath == "runtime/cgo"
	}
	return slices.ContainsFunc(tagged.packages, func(other *listed) bool {
		return len(other.CgoFiles) > 0 && other.Module != nil && other.Module.Path == pkg.Module.Path
	})
}

// losesDriver reports whether the tag takes a driver for SQLite from a package. Drivers store times
// in different formats, so a deployed program must keep the driver that has written its data.
func losesDriver(pkg, twin *listed, plain, tagged *program) bool {
	for _, d := range drivers {
		if plain.pathBetween(pkg.ImportPath, d.module) != nil && tagged.pathBetween(twin.ImportPath, d.module) == nil {
			return true
		}
	}
	return false
}

var cgoTag = regexp.MustCompile(`\bcgo\b`)

// setCgoTag replaces the tag in the files of a package by one that is set.
func setCgoTag(tool *toolchain, files overlay, pkg *listed) error {
	if !mentionsCgo(pkg) {
		return nil
	}
	dir, err := editable(tool, files, pkg)
	if err != nil {
		return err
	}
	for _, name := range slices.Concat(pkg.GoFiles, pkg.IgnoredGoFiles) {
		if _, standsIn := files[filepath.Join(pkg.Dir, name)]; standsIn {
			continue
		}
		source, err := os.ReadFile(filepath.Join(pkg.Dir, name))
		if err != nil {
			return err
		}
		edited := editConstraints(string(source), func(line string) string { return cgoTag.ReplaceAllString(line, wasi[0]) })
		if edited != string(source) {
			files[filepath.Join(dir, name)] = edited
		}
	}
	return nil
}

func editConstraints(source string, edit func(line string) string) string {
	lines := strings.Split(string(textfile.Decode([]byte(source))), "\n")
	for n, line := range lines {
		if strings.HasPrefix(line, "package ") {
			break
		}
		if constraint.IsGoBuild(line) || constraint.IsPlusBuild(line) {
			lines[n] = edit(line)
		}
	}
	return strings.Join(lines, "\n")
}

// leftToCgo returns the files that a program lacks, and would have with cgo. Of dependencies, it
// returns only plain Go for all systems: many have optional C, which their users can't change.
func leftToCgo(tool *toolchain, p *program) (all []string) {
	for _, pkg := range p.packages {
		if pkg.Module == nil || len(pkg.IgnoredGoFiles) == 0 {
			continue
		}
		system := wasi
		if pkg.isOwn() {
			system = [2]string{"linux", "amd64"}
		}
		with := filesWith(pkg.Dir, system, true, tool.tags)
		if !slices.Contains(with.AllTags, "cgo") {
			continue
		}
		without := filesWith(pkg.Dir, system, false, tool.tags)
		for _, name := range pkg.IgnoredGoFiles {
			if slices.Contains(with.GoFiles, name) && !slices.Contains(without.GoFiles, name) ||
				pkg.isOwn() && slices.Contains(with.CgoFiles, name) {
				all = append(all, path.Join(pkg.ImportPath, name))
			}
		}
	}
	return all
}
