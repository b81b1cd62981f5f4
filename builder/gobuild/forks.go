package gobuild

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest"
)

// signature recognizes a fork of a driver under any import path, by the source of one file.
type signature struct {
	standIn  string // the package below guest
	name     string // of the stand-in's package, and of its driver for database/sql
	file     string
	patterns []string // all must match
}

var signatures = []signature{
	{"mattn", "sqlite3", "sqlite3.go", []string{`(?m)^import "C"`, `(?m)^type SQLiteDriver struct`, `\bsql\.Register\(`}},
	{"modernc", "sqlite", "sqlite.go", []string{`/libc"`, `\bsqlite3\.Xsqlite3_|/lib"`, `\bsql\.Register\(`}},
}

// registeredName matches the name under which a fork registers its driver.
var registeredName = regexp.MustCompile(`(?m)^\s*(?:sql\.Register\(|(?:var |const )?driverName\s*= )"(\w[\w.-]*)"`)

// fork is a package that a stand-in can replace.
type fork struct {
	signature

	pkg    *listed
	driver string
	// textAsBytes says that it was forked from mattn's driver before 1.11. Its version doesn't tell.
	textAsBytes bool
}

func forksIn(p *program) (forks []fork) {
	for _, pkg := range p.packages {
		for _, s := range signatures {
			if pkg.Module == nil || !slices.Contains(slices.Concat(pkg.GoFiles, pkg.CgoFiles, pkg.IgnoredGoFiles), s.file) {
				continue
			}
			source, _ := os.ReadFile(filepath.Join(pkg.Dir, s.file)) // the build reports the error
			if slices.ContainsFunc(s.patterns, func(pattern string) bool { return !regexp.MustCompile(pattern).Match(source) }) {
				continue
			}
			f := fork{signature: s, pkg: pkg, driver: s.name, textAsBytes: bytes.Contains(source, []byte("dest[i] = []byte(s)"))}
			if match := registeredName.FindSubmatch(source); match != nil {
				f.driver = string(match[1])
			}
			forks = append(forks, f)
		}
	}
	return forks
}

// replaceForks returns a copy of an overlay in which stand-ins replace some forks, and the program
// that results.
func replaceForks(ctx context.Context, tool *toolchain, files overlay, forks []fork, more []string) (overlay, *program, error) {
	files = files.clone()
	for _, f := range forks {
		if err := f.replace(tool, files); err != nil {
			return nil, nil, tool.failed(err)
		}
	}
	p, err := listProgram(ctx, tool, files, more...)
	return files, p, err
}

// replace puts the stand-in in the fork's directory, with the fork's names for the package and the
// driver.
func (f fork) replace(tool *toolchain, files overlay) error {
	dir, err := editable(tool, files, f.pkg)
	if err != nil {
		return err
	}
	standIn := overlay{}
	if err := standIn.addTree("", guest.Source, f.standIn, importsFor(tool, false)); err != nil {
		return err
	}
	for name := range standIn {
		entries, _ := os.ReadDir(filepath.Join(f.pkg.Dir, filepath.Dir(name))) // a fork may lack a package, such as lib
		for _, entry := range entries {
			if filepath.Ext(entry.Name()) == ".go" {
				files[filepath.Join(dir, filepath.Dir(name), entry.Name())] = ""
			}
		}
	}
	names := strings.NewReplacer(
		"\npackage "+f.name+"\n", "\npackage "+cmp.Or(f.pkg.Name, f.name)+"\n",
		"sql.Register("+strconv.Quote(f.name), "sql.Register("+strconv.Quote(f.driver),
		"if before(11, 0) {", "if "+strconv.FormatBool(f.textAsBytes)+" {",
	)
	for name, source := range standIn {
		files[filepath.Join(dir, name)] = names.Replace(source)
	}
	return nil
}

func pathsOf(forks []fork) string {
	var paths []string
	for _, f := range forks {
		paths = append(paths, f.pkg.ImportPath)
	}
	return strings.Join(paths, ", ")
}
