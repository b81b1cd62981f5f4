package files

import (
	"cmp"
	"errors"
	"strings"
	"unicode/utf8"
)

const (
	maxName  = 255  // bytes
	maxPath  = 4096 // bytes
	maxLinks = 40   // symbolic links in one path
)

func checkName(name string) error {
	switch {
	case name == "" || name == "." || name == ".." || strings.Contains(name, "\x00"):
		return ErrInvalid
	case len(name) > maxName:
		return ErrNameTooLong
	case !utf8.ValidString(name):
		return ErrNotUTF8
	}
	return nil
}

// checkTarget checks where a symbolic link leads to.
func checkTarget(target string) error {
	switch {
	case target == "":
		return ErrNotExist
	case len(target) > maxPath:
		return ErrNameTooLong
	case strings.Contains(target, "\x00"):
		return ErrInvalid
	case !utf8.ValidString(target):
		return ErrNotUTF8
	}
	return nil
}

// UseLinuxPaths allows two things that WASI forbids. The guest can create symbolic links to
// absolute paths, which start at its own root. And ".." in that root is the root itself.
func (f *FS) UseLinuxPaths() { f.tree.linuxPaths = true }

// RealPath returns the absolute path of a file, without symbolic links, "." and "..". It takes a
// path that is relative to the root.
func (f *FS) RealPath(path string) (string, error) {
	at, err := f.tree.existing(f.tree.root, path, true)
	switch {
	case err != nil:
		return "", err
	case at.dir != nil:
		return f.tree.pathOf(at.dir, at.name)
	}
	path, err = f.tree.pathOf(at.node, "")
	return cmp.Or(strings.TrimSuffix(path, "/"), "/"), err
}

// location is where a path leads to.
type location struct {
	dir   *node  // the directory that contains the file, or nil if the path ends with "." or ".."
	name  string // in that directory
	node  *node  // nil if there is no such file
	slash bool   // the path ends with a slash, so it must be a directory
}

// find follows a path from a directory, which it never leaves. If follow is set, it also follows a
// symbolic link at the end.
func (t *tree) find(base *node, path string, follow bool) (location, error) {
	if err := checkTarget(path); err != nil {
		return location{}, err
	}
	if base.kind != Directory {
		return location{}, ErrNotDirectory
	}
	if strings.HasPrefix(path, "/") {
		return location{}, ErrNotPermitted
	}
	at := location{node: base}
	for links := 0; path != ""; {
		if at.node == nil {
			return location{}, ErrNotExist
		}
		if at.node.kind != Directory {
			return location{}, ErrNotDirectory
		}
		name, rest, slash := strings.Cut(path, "/")
		path = strings.TrimLeft(rest, "/")
		switch dir := at.node; name {
		case ".":
			at = location{node: dir}
		case "..":
			if (dir == base || dir.parent == dir) && (base != t.root || !t.linuxPaths) {
				return location{}, ErrNotPermitted
			}
			at = location{node: dir.parent}
		default:
			if err := checkName(name); err != nil {
				return location{}, err
			}
			at = location{dir: dir, name: name, node: dir.child(name), slash: slash && path == ""}
			if at.node == nil || at.node.kind != Link || path == "" && !follow {
				continue
			}
			if links++; links > maxLinks {
				return location{}, ErrLoop
			}
			target := at.node.target
			if strings.HasPrefix(target, "/") {
				if base != t.root { // the root is outside of the directory
					return location{}, ErrNotPermitted
				}
				dir, target = base, strings.TrimLeft(target, "/")
			}
			if at.slash || path != "" {
				target += "/"
			}
			path = target + path
			at = location{node: dir}
		}
	}
	return at, nil
}

// existing is like find, but the file must exist.
func (t *tree) existing(base *node, path string, follow bool) (location, error) {
	at, err := t.find(base, path, follow)
	switch {
	case err != nil:
		return location{}, err
	case at.node == nil:
		return location{}, ErrNotExist
	case at.slash && at.node.kind != Directory:
		if _, err := t.find(base, path, true); errors.Is(err, ErrNotPermitted) { // a link that leads out of base
			return location{}, err
		}
		return location{}, ErrNotDirectory
	}
	return at, nil
}

// isDirectoryPath reports whether a path ends with a slash. Most operations then follow a symbolic
// link at its end.
func isDirectoryPath(path string) bool { return strings.HasSuffix(path, "/") }
