package upload

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// projectIgnoreFile lists what is left out of a project, after .dockerignore and in its format.
const projectIgnoreFile = ".wasmatrixignore"

// project holds the files of a Node.js project that are deployed.
type project struct {
	dir   string // absolute and without links
	entry string // the module, relative to dir

	rules       ignoreRules
	dockerRules int // how many of the first rules come from .dockerignore
	private     []fs.FileInfo

	own, packages []projectFile // outside and inside of node_modules
	databases     []string      // they are left out
}

// projectFile is a file, a directory or a symbolic link.
type projectFile struct {
	name           string // relative, with slashes
	size, modified int64
	mode           fs.FileMode
}

// readProject lists the files of a project, without the private ones.
func readProject(dir, module string, private []string) (_ *project, err error) {
	p := &project{}
	if p.dir, err = realPath(dir); err != nil {
		return nil, err
	}
	if module, err = realPath(module); err != nil {
		return nil, err
	}
	p.entry = filepath.ToSlash(strings.TrimPrefix(module, p.dir+string(filepath.Separator)))
	for _, name := range private {
		if info, err := os.Stat(name); err == nil {
			p.private = append(p.private, info)
		}
	}
	if err := p.readRules(".dockerignore"); err != nil {
		return nil, err
	}
	p.dockerRules = len(p.rules)
	if err := p.readRules(projectIgnoreFile); err != nil {
		return nil, err
	}
	return p, p.walk("", -1, false)
}

func realPath(name string) (string, error) {
	name, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(name)
}

// readRules adds the rules of a file. Unlike those of Git, all of Docker's begin at the top.
func (p *project) readRules(name string) error {
	text, err := textfile.Read(p.local(name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	lines := strings.Split(string(text), "\n")
	for n, line := range lines {
		if pattern, keeps := strings.CutPrefix(strings.TrimSpace(line), "!"); pattern != "" && line[0] != '#' {
			pattern = strings.ReplaceAll(strings.TrimSpace(pattern), "**.", "**/*.")
			if lines[n] = path.Clean("/" + pattern); keeps {
				lines[n] = "!" + lines[n]
			}
		}
	}
	rules, err := parseIgnored(p.local(name), strings.Join(lines, "\n"))
	p.rules = append(p.rules, rules...)
	return err
}

func (p *project) local(name string) string { return filepath.Join(p.dir, filepath.FromSlash(name)) }

// walk adds the files in a directory. above is the last rule that matches the directory or one
// above it, or -1.
func (p *project) walk(dir string, above int, inPackages bool) error {
	all, err := readDirectory(p.local(dir))
	if err != nil {
		return err
	}
	if dir == "node_modules" || dir == "node_modules/.pnpm" {
		return p.addPackages(dir, all, above)
	}
	for _, info := range all {
		if err := p.add(dir, info, above, inPackages); err != nil {
			return err
		}
	}
	return nil
}

// addPackages adds packages concurrently. Listing them takes most of the time of a small change.
func (p *project) addPackages(dir string, all []fs.FileInfo, above int) error {
	found := make([][]projectFile, len(all))
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for n, info := range all {
		group.Go(func() error {
			one := *p
			one.packages = nil
			err := one.add(dir, info, above, true)
			found[n] = one.packages
			return err
		})
	}
	err := group.Wait()
	p.packages = slices.Concat(slices.Insert(found, 0, p.packages)...)
	return err
}

// add adds a file or a whole directory, unless it is left out.
func (p *project) add(dir string, info fs.FileInfo, above int, inPackages bool) error {
	name, isPackage := strings.TrimPrefix(dir+"/"+info.Name(), "/"), inPackages || info.Name() == "node_modules"
	if p.neverTravels(name, info) {
		return nil
	}
	rule := p.lastRule(name, above, isPackage)
	kept := rule < 0 || p.rules[rule].keeps
	switch file := (projectFile{name, info.Size(), info.ModTime().UnixNano(), info.Mode()}); {
	case !kept:
	case isPackage:
		p.packages = append(p.packages, file)
	case info.Mode().IsRegular() && isDatabase(p.local(name)):
		p.databases = append(p.databases, name)
	default:
		p.own = append(p.own, file)
	}
	if info.IsDir() && (kept || slices.ContainsFunc(p.rules[rule:], func(r ignoreRule) bool { return r.keeps })) {
		if err := p.walk(name, rule, isPackage); err != nil && (kept || !errors.Is(err, fs.ErrPermission)) {
			return err
		}
	}
	return nil
}

// readDirectory describes the files of a directory in the order of their names.
func readDirectory(dir string) ([]fs.FileInfo, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	all, err := f.Readdir(0)
	slices.SortFunc(all, func(a, b fs.FileInfo) int { return strings.Compare(a.Name(), b.Name()) })
	return all, err
}

// neverTravels reports whether a file may have secrets, or has a meaning only on this machine.
func (p *project) neverTravels(name string, info fs.FileInfo) bool {
	base := strings.ToLower(info.Name())
	switch base {
	case ".git", ".env", ".envrc", ".dev.vars", ".npmrc", ".wasmatrix", "wasmatrix.yaml", "wasmatrix.yml":
		return true
	}
	return strings.HasPrefix(base, ".env.") || strings.HasSuffix(base, ".env") && !info.IsDir() ||
		strings.HasSuffix(name, "node_modules/.cache") || strings.HasSuffix(name, "node_modules/.vite") ||
		info.Mode().Type()&^(fs.ModeDir|fs.ModeSymlink) != 0 ||
		slices.ContainsFunc(p.private, func(other fs.FileInfo) bool { return os.SameFile(info, other) })
}

// lastRule returns the rule that decides about a file, or -1. A Dockerfile installs the packages
// and builds the module by itself, so Docker's rules don't apply to these.
func (p *project) lastRule(name string, above int, isPackage bool) int {
	first := above + 1
	if isPackage || strings.HasPrefix(p.entry+"/", name+"/") {
		first = max(first, p.dockerRules)
	}
	for n := len(p.rules) - 1; n >= first; n-- {
		if p.rules[n].paths.MatchString(name) {
			return n
		}
	}
	return above
}

// isDatabase reports whether a file belongs to SQLite. It would hide the process's own database.
func isDatabase(name string) bool {
	for _, suffix := range []string{"-wal", "-shm", "-journal"} {
		name = strings.TrimSuffix(name, suffix)
	}
	f, err := os.Open(name)
	if err != nil {
		return false // packing reports that
	}
	defer f.Close()
	const header = "SQLite format 3\x00"
	start, _ := io.ReadAll(io.LimitReader(f, int64(len(header)))) // likewise
	return string(start) == header || len(start) == 0 && slices.Contains([]string{".db", ".sqlite", ".sqlite3"}, filepath.Ext(name))
}
