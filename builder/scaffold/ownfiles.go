package scaffold

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// ownFiles has the files of a project that a Dockerfile may bring into the app file. It opens no
// link to a file outside of the project, or to a hidden one such as .env.
type ownFiles struct{ of *project }

var errLinksAway = errors.New("it is a link to a hidden file, or to one outside of the project")

// Open implements [fs.FS].
func (o ownFiles) Open(name string) (fs.File, error) {
	target := o.of.resolve(name)
	if !filepath.IsLocal(target) || strings.HasPrefix(path.Base(target), ".") && path.Base(target) != path.Base(name) {
		return nil, &fs.PathError{Op: "open", Path: name, Err: errLinksAway}
	}
	return os.DirFS(o.of.dir).Open(name)
}

// Stat implements [fs.StatFS]. Unlike Open, it doesn't wait at a named pipe.
func (o ownFiles) Stat(name string) (fs.FileInfo, error) { return fs.Stat(os.DirFS(o.of.dir), name) }

// resolve returns where links lead a path of the project, relative to it. The file needn't exist.
func (p *project) resolve(name string) string {
	if path.Dir(name) == name {
		return name
	}
	target, err := realPath(p.local(name))
	if err != nil {
		return path.Join(p.resolve(path.Dir(name)), path.Base(name))
	}
	top, _ := realPath(p.dir)             // it has the target
	below, _ := filepath.Rel(top, target) // on another drive, the result is no local path either
	return filepath.ToSlash(below)
}

func realPath(name string) (string, error) {
	name, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(name)
}
