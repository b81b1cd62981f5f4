package project

import (
	"errors"
	"path"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Functions are those that resolve.ts declares.
var Functions = native.Functions{"projectFind": find, "projectIsStored": isStored}

func isStored(c *native.Call) (any, error) {
	root := c.Files().Root()
	defer root.Close()
	return root.IsStored(strings.TrimPrefix(c.Text(0), "/")), nil
}

// find tries a path with several endings, and returns the real path of the first regular file. Most
// tries fail, and an error for each would be slow.
func find(c *native.Call) (any, error) {
	root := c.Files().Root()
	defer root.Close()
	for _, ending := range c.Texts(1) {
		name := strings.TrimPrefix(c.Text(0), "/") + ending
		if info, err := root.Lookup(name, true); err == nil && info.Kind == files.Regular {
			if found, ok := realPath(root, name, c.Yield); ok {
				return found, nil
			}
		}
		c.Yield()
	}
	return nil, nil
}

// realPath replaces the symbolic links in a path, and reports whether that was possible.
func realPath(root *files.File, rest string, yield func()) (string, bool) {
	const maxLinks = 40 // as in Linux
	done := "/"
	for links := 0; rest != ""; yield() {
		var name string
		name, rest, _ = strings.Cut(rest, "/")
		next := path.Join(done, name)
		if name == "" || name == "." || name == ".." {
			done = next
			continue
		}
		switch target, err := root.ReadLink(next[1:]); {
		case errors.Is(err, files.ErrInvalid): // it is no link
			done = next
		case err != nil, links == maxLinks:
			return "", false
		case path.IsAbs(target):
			done, rest, links = "/", target+"/"+rest, links+1
		default:
			rest, links = target+"/"+rest, links+1
		}
	}
	return done, true
}
