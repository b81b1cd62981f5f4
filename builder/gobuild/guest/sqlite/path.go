package sqlite

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// absolute is like [filepath.Abs], but follows a symbolic link before "..", as SQLite does.
func absolute(path string) (string, error) {
	if !filepath.IsAbs(path) {
		dir, err := os.Getwd()
		if err != nil {
			return "", fmt.Errorf("find %s: %w", path, err)
		}
		path = dir + "/" + path
	}
	done := "/"
	for name := range strings.SplitSeq(path, "/") {
		if name == ".." {
			if target, err := filepath.EvalSymlinks(done); err == nil { // SQLite skips a missing name
				done = target
			}
		}
		done = filepath.Join(done, name)
	}
	return done, nil
}
