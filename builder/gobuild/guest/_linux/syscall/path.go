package syscall

import (
	"internal/stringslite"
	"unsafe"
)

// preparePath leaves "." and ".." to the node, because the name before ".." may be a symbolic link.
func preparePath(path string) (int32, *byte, size) {
	if !isAbs(path) {
		path = cwd + "/" + path
	}
	for isAbs(path) {
		path = path[1:]
	}
	if path == "" {
		path = "."
	}
	return rootDescriptor, unsafe.StringData(path), size(len(path))
}

// resolve returns a directory, and the way from there to a path.
func resolve(path string) (dir int, rest string) {
	fd, at, size := preparePath(path)
	return int(fd), unsafe.String(at, size)
}

// absolute only looks at the text of a path. That suffices for names that the node doesn't have.
func absolute(path string) string {
	if isAbs(path) {
		return joinPath("/", path)
	}
	return joinPath(cwd, path)
}

// Chdir enters the directory itself, so a later change of a link on the way has no effect.
func Chdir(path string) error {
	const maxLinks, maxPath = 40, 4096
	var st Stat_t
	if err := Stat(path, &st); err != nil {
		return err
	}
	if st.Filetype != FILETYPE_DIRECTORY {
		return ENOTDIR
	}
	_, rest := resolve(path)
	dir, target := "/", make([]byte, maxPath)
	for links := 0; rest != ""; {
		var name string
		name, rest, _ = stringslite.Cut(rest, "/")
		next := joinPath(dir, name)
		switch n, err := Readlink(next, target); {
		case err == EINVAL: // it is no link
			dir = next
		case err != nil:
			return err
		case links == maxLinks:
			return ELOOP
		default:
			if target[0] == '/' {
				dir = "/"
			}
			rest, links = string(target[:n])+"/"+rest, links+1
		}
	}
	cwd = dir
	return nil
}
