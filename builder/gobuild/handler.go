package gobuild

import (
	packages "go/build"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/mod/modfile"
)

// IsOrdinary reports whether a module is the directory of a Go program whose main function runs,
// unlike that of a program that calls wasmhttp.Handle. It needs no toolchain, so it reads only the
// packages of the program's own Go module, without further build tags. [Build] finds the others.
func IsOrdinary(dir string) bool {
	if !Is(dir) || !HasGoFiles(dir) {
		return false
	}
	root, target := Sources(dir), packages.Default
	target.GOOS, target.GOARCH = "wasip1", "wasm"
	manifest, _ := os.ReadFile(filepath.Join(root, "go.mod")) // the build reports that it is missing
	own, seen := modfile.ModulePath(manifest)+"/", map[string]bool{}
	for dirs := []string{dir}; len(dirs) > 0; dirs = dirs[1:] {
		pkg, _ := target.ImportDir(dirs[0], 0) // after a mistake, it has what could be read
		if (&listed{Dir: dirs[0], GoFiles: pkg.GoFiles, Imports: pkg.Imports}).callsHandle() {
			return false
		}
		for _, imported := range pkg.Imports {
			if below, isOwn := strings.CutPrefix(imported+"/", own); isOwn && !seen[below] {
				seen[below], dirs = true, append(dirs, filepath.Join(root, filepath.FromSlash(below)))
			}
		}
	}
	return true
}
