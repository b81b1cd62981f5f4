package dev

import (
	"crypto/sha256"
	"io"
	"iter"
	"os"
	"time"
)

// contents has the hashes of files by their paths.
type contents map[string][sha256.Size]byte

// changed returns the path of a file that was changed, added or removed, or "".
func (now contents) changed(before contents) string {
	for _, paths := range []contents{now, before} {
		for path := range paths {
			if now[path] != before[path] {
				return path
			}
		}
	}
	return ""
}

// scanner finds out whether the content of files has changed. It reads only those with a new time
// or size. Unlike notifications, this also works in shared folders of containers and virtual
// machines, and ignores a build that writes the same file again.
type scanner map[string]scanned

type scanned struct {
	modified time.Time
	size     int64
	sum      [sha256.Size]byte
}

// scan returns the contents of some files. Files that can't be read count as missing; the build or
// the deploy reports them.
func (s scanner) scan(paths iter.Seq[string]) contents {
	found := contents{}
	for path := range paths {
		if s.read(path) {
			found[path] = s[path].sum
		}
	}
	return found
}

// read updates the hash of a file, and reports whether it has one.
func (s scanner) read(path string) bool {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	if known, ok := s[path]; ok && known.size == info.Size() && known.modified.Equal(info.ModTime()) {
		return true
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return false
	}
	s[path] = scanned{info.ModTime(), info.Size(), [sha256.Size]byte(sum.Sum(nil))}
	return true
}
