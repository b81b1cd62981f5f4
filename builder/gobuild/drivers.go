package gobuild

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest"
)

// drivers lists the modules with SQLite inside, and the packages below guest that stand in for
// them. A stand-in returns and stores the values that its driver does, from the version oldest on.
var drivers = []struct{ module, standIn, oldest string }{
	{"github.com/mattn/go-sqlite3", "mattn", "v1.9.0"},      // 1.6 stores a nil []byte as an empty blob
	{"modernc.org/sqlite", "modernc", "v1.17.3"},            // 1.14 stores an empty []byte as NULL
	{"github.com/glebarez/go-sqlite", "modernc", "v1.19.2"}, // a fork of that
	{"github.com/ncruces/go-sqlite3", "ncruces", "v0.30.0"}, // 0.22 returns no bool, and times for the type TEXT
}

// replaceDrivers replaces all drivers, which has no effect on a program without them. So Go doesn't
// even download the originals.
func replaceDrivers(ctx context.Context, tool *toolchain, files overlay) error {
	edit := []string{strings.TrimPrefix(filepath.Ext(tool.manifest), "."), "edit", "-print"} // go mod or go work
	pinned, err := pinnedVersions(tool)
	if err != nil {
		return tool.failed(err)
	}
	for _, d := range drivers {
		_, dir := tool.added(path.Join("drivers", d.module, pinned[d.module])) // the stand-in reads that version
		if tool.vendor != "" {
			dir = filepath.Join(tool.vendor, filepath.FromSlash(d.module))
			hideVendored(files, dir)
		} else {
			relative, err := filepath.Rel(filepath.Dir(tool.manifest), dir) // the module records it
			if err != nil {
				return tool.failed(err)
			}
			files[filepath.Join(dir, "go.mod")] = "module " + d.module + "\n"
			edit = append(edit, "-replace="+d.module+"=./"+filepath.ToSlash(relative))
		}
		if err := files.addTree(dir, guest.Source, d.standIn, importsFor(tool, false)); err != nil {
			return tool.failed(err)
		}
	}
	if tool.vendor != "" {
		return nil
	}
	edited, err := tool.run(ctx, append(edit, tool.manifest)...)
	if err != nil {
		return tool.failed(err)
	}
	files[tool.manifest] = string(edited)
	return nil
}

// pinnedVersions returns the modules that replace directives give another of their own versions.
func pinnedVersions(tool *toolchain) (map[string]string, error) {
	pinned := map[string]string{}
	var required []*modfile.Require
	for _, name := range slices.Compact([]string{filepath.Join(tool.moduleDir, "go.mod"), tool.manifest}) {
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		var replaced []*modfile.Replace
		if file, err := modfile.Parse(name, text, nil); err == nil {
			required, replaced = file.Require, file.Replace
		} else if work, err := modfile.ParseWork(name, text, nil); err == nil { // the go command reports mistakes
			replaced = work.Replace
		}
		for _, r := range replaced {
			applies := r.Old.Version == "" || slices.ContainsFunc(required, func(q *modfile.Require) bool { return q.Mod == r.Old })
			if applies && r.New.Path == r.Old.Path {
				pinned[r.Old.Path] = r.New.Version
			}
		}
	}
	return pinned, nil
}

// checkDrivers returns an error if a program uses a driver that is older than its stand-in.
func checkDrivers(tool *toolchain, p *program) error {
	pinned, err := pinnedVersions(tool)
	if err != nil {
		return tool.failed(err)
	}
	for _, d := range drivers {
		pkg := p.find(d.module)
		if pkg == nil || pkg.Module == nil {
			continue
		}
		version, advice := pkg.Module.Version, fmt.Sprintf("run `go get %s@latest`", d.module)
		if pinned[d.module] != "" {
			version, advice = pinned[d.module], "remove its replace directive, "+advice
		}
		isLocal := version == "" || version == "v0.0.0" || module.IsZeroPseudoVersion(version)
		if !isLocal && semver.Compare(version, d.oldest) < 0 {
			return invalid("%s uses %s %s, but our driver in its place returns and stores values only as %s and later versions do; "+
				"%s, and test the program with that version", tool.shown, d.module, version, d.oldest, advice)
		}
	}
	return nil
}

// hideVendored hides the Go files of a vendored module, but not those of ncruces's module for GORM,
// which is inside of the driver's directory.
func hideVendored(files overlay, dir string) {
	_ = filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error { // the module may be missing
		switch {
		case err != nil:
		case entry.IsDir() && entry.Name() == "gormlite":
			return fs.SkipDir
		case filepath.Ext(name) == ".go":
			files[name] = ""
		}
		return nil //nolint:nilerr // the go command reports what it can't read
	})
}
