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

	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/builder/projectfiles"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

// projectIgnoreFile lists what is left out of a project, after .dockerignore and in its format.
const projectIgnoreFile = ".wasmatrixignore"

// project holds the files of a Node.js project that are deployed.
type project struct {
	dir   string // absolute and without links
	entry string // the module, relative to dir

	rules, dockerRules projectfiles.Rules
	built              string             // the directory that a Dockerfile would create, or ""
	builtRules         projectfiles.Rules // they replace dockerRules there
	private            []fs.FileInfo

	own, packages []projectFile // outside and inside of node_modules
	databases     []projectFile // they are left out
	notInImage    []string      // the directories at the top that .dockerignore leaves out
	withheld      []string      // own files and links that never travel
}

// projectFile is a file, a directory or a symbolic link.
type projectFile struct {
	name           string // relative, with slashes
	size, modified int64
	mode           fs.FileMode
}

// readProject lists the files of a project, without the private ones. workdir is the variable PWD
// of its process, with which a member of a workspace starts in its own directory.
func readProject(dir, module, workdir string, private []string) (_ *project, err error) {
	p := &project{}
	if p.dir, err = realPath(dir); err != nil {
		return nil, err
	}
	if module, err = realPath(module); err != nil {
		return nil, err
	}
	p.entry = p.relative(module)
	for _, name := range private {
		if info, err := os.Stat(name); err == nil {
			p.private = append(p.private, info)
		}
	}
	if p.dockerRules, err = p.readRules(".dockerignore", workdir); err != nil {
		return nil, err
	}
	if p.rules, err = p.readRules(projectIgnoreFile, workdir); err != nil {
		return nil, err
	}
	p.built, p.builtRules = p.dockerRules.ForBuild(p.entry)
	if err := p.walk("", true, false); err != nil {
		return nil, err
	}
	for _, name := range p.withheld { // the secrets of a link are in its target
		if target, err := realPath(p.local(name)); err == nil && target != p.local(name) {
			target = p.relative(target)
			isTarget := func(f projectFile) bool { return isWithin(f.name, target) }
			p.own, p.packages = slices.DeleteFunc(p.own, isTarget), slices.DeleteFunc(p.packages, isTarget)
			p.databases = slices.DeleteFunc(p.databases, isTarget)
		}
	}
	p.notInImage = slices.DeleteFunc(p.notInImage, func(dir string) bool {
		return slices.ContainsFunc(p.own, func(f projectFile) bool { return isWithin(f.name, dir) })
	})
	return p, nil
}

// readRules reads a file at the top of the project, and then the one in the working directory.
func (p *project) readRules(name, workdir string) (projectfiles.Rules, error) {
	all, err := projectfiles.ReadRules(p.local(name), "")
	member, isBelow := strings.CutPrefix(path.Clean(workdir), jsbuild.ProjectPath+"/")
	if err != nil || !isBelow {
		return all, err
	}
	own, err := projectfiles.ReadRules(p.local(path.Join(member, name)), member)
	return append(all, own...), err
}

func realPath(name string) (string, error) {
	name, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(name)
}

func (p *project) relative(local string) string {
	return filepath.ToSlash(strings.TrimPrefix(local, p.dir+string(filepath.Separator)))
}

func (p *project) local(name string) string { return filepath.Join(p.dir, filepath.FromSlash(name)) }

// walk adds the files in a directory. inDocker is the result of dockerKeeps for the directory.
func (p *project) walk(dir string, inDocker, inPackages bool) error {
	all, err := readDirectory(p.local(dir))
	if err != nil {
		return err
	}
	if slices.ContainsFunc(all, func(info fs.FileInfo) bool { return info.Name() == "dev-join-token" }) {
		return nil // `wasmatrix dev` keeps a node's keys and secrets here
	}
	if dir == "node_modules" || dir == "node_modules/.pnpm" {
		return p.addPackages(dir, all, inDocker)
	}
	for _, info := range all {
		if err := p.add(dir, info, inDocker, inPackages); err != nil {
			return err
		}
	}
	return nil
}

// addPackages adds packages concurrently. Listing them takes most of the time of a small change.
func (p *project) addPackages(dir string, all []fs.FileInfo, inDocker bool) error {
	found := make([][]projectFile, len(all))
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for n, info := range all {
		group.Go(func() error {
			one := *p
			one.packages = nil
			err := one.add(dir, info, inDocker, true)
			found[n] = one.packages
			return err
		})
	}
	err := group.Wait()
	p.packages = slices.Concat(slices.Insert(found, 0, p.packages)...)
	return err
}

// add adds a file or a whole directory, unless it is left out.
func (p *project) add(dir string, info fs.FileInfo, inDocker, inPackages bool) error {
	name, isPackage := strings.TrimPrefix(dir+"/"+info.Name(), "/"), inPackages || info.Name() == "node_modules"
	if p.neverTravels(name, info) {
		if !isPackage && !info.IsDir() {
			p.withheld = append(p.withheld, name)
		}
		return nil
	}
	if !isPackage { // a Dockerfile installs the packages by itself
		inDocker = p.dockerKeeps(name)
	}
	kept := p.rules.Keep(name, inDocker)
	switch file := (projectFile{name, info.Size(), info.ModTime().UnixNano(), info.Mode()}); {
	case !kept:
		if dir == "" && info.IsDir() && name[0] != '.' && p.rules.KeepContent(name) {
			p.notInImage = append(p.notInImage, name)
		}
	case isPackage:
		p.packages = append(p.packages, file)
	case info.Mode().IsRegular() && isDatabase(p.local(name)):
		p.databases = append(p.databases, file)
	default:
		p.own = append(p.own, file)
	}
	if info.IsDir() && (kept || p.hasExceptions()) {
		if err := p.walk(name, inDocker, isPackage); err != nil && (kept || !errors.Is(err, fs.ErrPermission)) {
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

// compilerCaches are the ends of paths that only builds read.
var compilerCaches = strings.Fields("node_modules/.cache node_modules/.vite .next/cache/webpack .next/cache/turbopack")

// neverTravels reports whether a file may have secrets, or has a meaning only on this machine.
func (p *project) neverTravels(name string, info fs.FileInfo) bool {
	base := strings.ToLower(info.Name())
	switch base {
	case ".git", ".env", ".npmrc", ".yarnrc", ".yarnrc.yml", ".netrc", ".wasmatrix", "wasmatrix.yaml", "wasmatrix.yml":
		return true
	}
	return strings.HasPrefix(base, ".env.") && !info.Mode().IsRegular() || projectfiles.IsEnvFile(base) && !info.IsDir() ||
		strings.HasPrefix(base, ".envrc") || strings.HasPrefix(base, ".dev.vars") ||
		slices.ContainsFunc(compilerCaches, func(cache string) bool { return strings.HasSuffix(name, cache) }) ||
		info.Mode().Type()&^(fs.ModeDir|fs.ModeSymlink) != 0 ||
		slices.ContainsFunc(p.private, func(other fs.FileInfo) bool { return os.SameFile(info, other) })
}

// dockerKeeps reports whether .dockerignore lets an own file travel. A Dockerfile builds the module
// by itself, so the rules against its result don't apply.
func (p *project) dockerKeeps(name string) bool {
	rules := p.dockerRules
	if isWithin(name, p.built) {
		rules = p.builtRules
	}
	return isWithin(p.entry, name) || rules.Keep(name, true)
}

// hasExceptions reports whether a rule may keep a file in a directory that is left out.
func (p *project) hasExceptions() bool {
	return p.rules.HaveExceptions() || p.dockerRules.HaveExceptions()
}

// databaseOf returns the database to which a file such as its write-ahead log would belong.
func databaseOf(name string) string {
	for _, suffix := range []string{"-wal", "-shm", "-journal"} {
		name = strings.TrimSuffix(name, suffix)
	}
	return name
}

// isDatabase reports whether a file belongs to SQLite. It would hide the process's own database.
func isDatabase(name string) bool {
	name = databaseOf(name)
	f, err := os.Open(name)
	if err != nil {
		return false // packing reports that
	}
	defer f.Close()
	start, _ := io.ReadAll(io.LimitReader(f, int64(len(sqltext.FileMagic)))) // likewise
	return string(start) == sqltext.FileMagic ||
		len(start) == 0 && slices.Contains([]string{".db", ".sqlite", ".sqlite3"}, filepath.Ext(name))
}

// isWithin reports whether a path is another one, or below it.
func isWithin(name, top string) bool { return strings.HasPrefix(name+"/", top+"/") }
