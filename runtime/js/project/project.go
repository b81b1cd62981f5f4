package project

import (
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
			if found, err := c.Files().RealPath(name); err == nil {
				return found, nil
			}
		}
		c.Yield()
	}
	return nil, nil
}
