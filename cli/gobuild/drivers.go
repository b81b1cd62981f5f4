package gobuild

import (
	"context"
	"io/fs"
	"path"
	"path/filepath"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/gobuild/guest"
)

// drivers lists the modules with SQLite inside, and the packages below guest that stand in for
// them.
var drivers = []struct{ module, standIn string }{
	{"github.com/mattn/go-sqlite3", "mattn"},
	{"modernc.org/sqlite", "modernc"},
	{"github.com/glebarez/go-sqlite", "modernc"},
	{"github.com/ncruces/go-sqlite3", "ncruces"},
}

// replaceDrivers replaces all drivers, which has no effect on a program without them. So Go doesn't
// even download the originals.
func replaceDrivers(ctx context.Context, tool *toolchain, files overlay) error {
	edit := []string{strings.TrimPrefix(filepath.Ext(tool.manifest), "."), "edit", "-print"} // go mod or go work
	for _, d := range drivers {
		_, dir := tool.added(path.Join("drivers", d.module))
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
