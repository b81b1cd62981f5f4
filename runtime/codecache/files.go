package codecache

import (
	"context"
	"crypto/sha256"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// Files are named after their code, which modules may share. So each module has a list of its
// files, which tells what must stay when the cache is too large.

// fileSet holds the paths of files in the cache.
type fileSet struct {
	mu    sync.Mutex
	paths []string
}

func (s *fileSet) add(paths ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, path := range paths {
		if at, found := slices.BinarySearch(s.paths, path); !found {
			s.paths = slices.Insert(s.paths, at, path)
		}
	}
}

func (s *fileSet) all() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.paths)
}

type filesKey struct{}

// RecordFiles returns a context with which [Cache.Compile] collects the files that it uses. record
// adds them to the list of a module.
func (c *Cache) RecordFiles(ctx context.Context, name string) (_ context.Context, record func()) {
	files := &fileSet{}
	return context.WithValue(ctx, filesKey{}, files), func() {
		k, known := sha256.Sum256([]byte(name)), c.FilesOf(name)
		files.add(known...)
		files.add(c.lists().path(k))
		if len(files.all()) == len(known) {
			return
		}
		var list strings.Builder
		for _, path := range files.all() { // relative, because the cache may be moved
			list.WriteString(filepath.Base(filepath.Dir(path)) + "/" + filepath.Base(path) + "\n")
		}
		if err := c.lists().write(k, strings.NewReader(list.String())); err != nil {
			c.disk.log.WarnContext(ctx, "failed to record the files of compiled code", "module", name, "err", err)
		}
	}
}

// FilesOf returns the recorded files of a module, including their list.
func (c *Cache) FilesOf(name string) (paths []string) {
	list, _ := c.lists().read(sha256.Sum256([]byte(name)))
	for path := range strings.FieldsSeq(string(list)) {
		paths = append(paths, filepath.Join(filepath.Dir(c.disk.dir), path))
	}
	return paths
}

func (c *Cache) lists() disk {
	d := c.disk
	d.suffix = ".files"
	return d
}

// noteFiles adds files to those that a context collects.
func noteFiles(ctx context.Context, paths ...string) {
	if files, ok := ctx.Value(filesKey{}).(*fileSet); ok {
		files.add(paths...)
	}
}
