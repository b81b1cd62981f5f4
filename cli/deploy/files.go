package deploy

import (
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
)

// toolDirectories hold what compilers and package managers write, not sources.
var toolDirectories = []string{"node_modules", "target", "dist", "build", "venv", "__pycache__"}

// sqliteFile matches the names of databases, which change whenever the app runs on this machine.
var sqliteFile = regexp.MustCompile(`\.(db3?|sqlite3?)(-wal|-shm|-journal)?$`)

func isToolDirectory(name string) bool {
	return slices.Contains(toolDirectories, name) || strings.HasPrefix(name, ".") && strings.Trim(name, ".") != ""
}

// Walk returns the files at and below some paths, except for those that skip selects. Directories
// that can't be read count as empty; the build or the deploy reports them.
func Walk(roots []string, skip func(path string, entry fs.DirEntry) bool) iter.Seq[string] {
	return func(yield func(string) bool) {
		more := true
		for _, root := range roots {
			if info, err := os.Stat(root); err == nil && info.IsDir() {
				root += string(filepath.Separator) // follows a link
			}
			_ = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
				switch skipped := err != nil || path != root && skip(path, entry); {
				case !more:
					return fs.SkipAll
				case skipped && entry != nil && entry.IsDir():
					return fs.SkipDir
				case !skipped && !entry.IsDir():
					more = yield(path)
				}
				return nil
			})
		}
	}
}

// SourceFiles returns the absolute paths of the files whose changes need the build of a component
// to run again. It leaves out what the app deploys, and the absolute paths in ignored.
func (a *Source) SourceFiles(c appfile.Component, ignored []string) iter.Seq[string] {
	others := slices.Concat(a.Artifacts(), ignored)
	return Walk(a.Sources(c.Text("build")), func(path string, entry fs.DirEntry) bool {
		return NoSource(entry) || sqliteFile.MatchString(entry.Name()) && !entry.IsDir() || slices.Contains(others, path)
	})
}

// NoSource reports whether a file or directory is written by tools or editors, not by people.
func NoSource(entry fs.DirEntry) bool {
	name := entry.Name()
	return strings.HasPrefix(name, ".") || strings.HasSuffix(name, "~") || strings.HasSuffix(name, ".log") ||
		strings.HasSuffix(name, ".wasm") || entry.IsDir() && slices.Contains(toolDirectories, name)
}
