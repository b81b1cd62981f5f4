package atomicfile

import (
	"crypto/sha256"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// Contents is a directory of files whose names are hashes, in lower-case hex digits. A file appears
// when it is complete, so several processes may share the directory.
type Contents struct {
	Dir    string // created when it is needed, also if somebody has deleted it
	Suffix string // of the names
	Spread bool   // the first two digits choose a subdirectory

	creating sync.Mutex // nobody may use a directory before it is synced
}

// Path returns the file for a hash.
func (c *Contents) Path(digits string) string {
	if c.Spread {
		return filepath.Join(c.Dir, digits[:2], digits+c.Suffix)
	}
	return filepath.Join(c.Dir, digits+c.Suffix)
}

// Create returns a temporary file. The pattern is that of [os.CreateTemp], or a path to one.
func (c *Contents) Create(pattern string) (*os.File, error) {
	dir, pattern := filepath.Split(filepath.Join(c.Dir, pattern))
	if err := c.mkdir(dir); err != nil {
		return nil, err
	}
	return os.CreateTemp(dir, pattern)
}

// Place is like [Place], for a file whose hash the caller vouches for. It replaces an earlier copy,
// which may be damaged.
func (c *Contents) Place(f *os.File, digits string) error {
	if err := c.mkdir(filepath.Dir(c.Path(digits))); err != nil {
		return errors.Join(err, Remove(f.Name()))
	}
	return Place(f, c.Path(digits))
}

func (c *Contents) mkdir(dir string) error {
	c.creating.Lock()
	defer c.creating.Unlock()
	return MkdirAll(dir)
}

// List returns the SHA-256 hashes that have a file, sorted.
func (c *Contents) List() ([]string, error) { return c.list(c.Dir) }

func (c *Contents) list(dir string) (all []string, _ error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		path, digits := filepath.Join(dir, e.Name()), strings.TrimSuffix(e.Name(), c.Suffix)
		if c.Spread && e.IsDir() && len(digits) == 2 {
			below, failed := c.list(path)
			all, err = append(all, below...), errors.Join(err, failed)
		} else if IsHash(digits) && c.Path(digits) == path {
			all = append(all, digits)
		}
	}
	return all, err
}

// IsHash reports whether a text is a SHA-256 hash in lower-case hex digits.
func IsHash(digits string) bool {
	return len(digits) == 2*sha256.Size && strings.Trim(digits, "0123456789abcdef") == ""
}
