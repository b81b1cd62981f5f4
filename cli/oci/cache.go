package oci

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/opencontainers/go-digest"
	"oras.land/oras-go/v2/content"

	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// keepUnused is how long the cache keeps a file after its last use.
const keepUnused = 30 * 24 * time.Hour

// A cache is a directory with the manifests and layers of one repository, by their digests.
// Commands may share it: files appear when they are complete. Its failures only cause downloads,
// so it reports none. The empty cache keeps nothing.
type cache string

// cacheOf returns the cache of a repository. Each has its own, so that a digest is found only under
// a name that has it.
func cacheOf(dir string, ref Reference) cache {
	if dir == "" {
		return ""
	}
	return cache(filepath.Join(dir, digest.FromString(ref.Name()).Encoded()[:32]))
}

func (c cache) files() *atomicfile.Contents { return &atomicfile.Contents{Dir: string(c)} }

// open returns the file with a valid digest, or nil if it is missing or damaged.
func (c cache) open(sum digest.Digest) *os.File {
	if c == "" {
		return nil
	}
	f, err := os.Open(c.files().Path(sum.Encoded()))
	if err != nil {
		return nil
	}
	if verify(f, sum) != nil {
		_ = f.Close() // it was only read
		return nil
	}
	_ = os.Chtimes(f.Name(), time.Time{}, time.Now())
	return f
}

// fill returns a file with what write has written, if that has the valid digest sum.
func (c cache) fill(sum digest.Digest, write func(*os.File) error) (*os.File, error) {
	f, kept, err := c.create()
	if err != nil {
		return nil, err
	}
	if err = write(f); err == nil {
		err = verify(f, sum)
	}
	if kept && (err != nil || c.files().Place(f, sum.Encoded()) != nil) {
		_ = os.Remove(f.Name())
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// create returns an empty file, and reports whether it is in the cache.
func (c cache) create() (f *os.File, kept bool, err error) {
	if c != "" {
		if f, err := c.files().Create("partial-"); err == nil {
			return f, true, nil
		}
	}
	f, err = localfile.Temporary(os.TempDir())
	return f, false, err
}

// verify returns an error if a file doesn't have a digest. It rewinds the file.
func verify(f *os.File, sum digest.Digest) error {
	verifier := sum.Verifier()
	if _, err := io.Copy(verifier, io.NewSectionReader(f, 0, math.MaxInt64)); err != nil {
		return err
	}
	if !verifier.Verified() {
		return content.ErrMismatchedDigest
	}
	_, err := f.Seek(0, io.SeekStart)
	return err
}

// prune removes what the caches in dir have not used for a long time.
func prune(dir string) {
	if dir == "" {
		return
	}
	paths, _ := fs.Glob(os.DirFS(dir), "*/*") // the pattern is valid
	for _, path := range paths {
		path = filepath.Join(dir, path)
		if info, err := os.Lstat(path); err == nil && time.Since(info.ModTime()) > keepUnused {
			_ = os.RemoveAll(path)
		}
	}
}
