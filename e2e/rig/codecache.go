package rig

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/patch"
)

// codeKeptFor is how long the user's cache keeps compiled code that no test uses.
const codeKeptFor = 3 * 24 * time.Hour

// compilerSum identifies the source of everything that turns modules into machine code, or that
// most guests contain. After a change, tests compile again, even if no version number has changed.
var compilerSum = sync.OnceValues(func() ([]byte, error) {
	root, err := Root()
	if err != nil {
		return nil, err
	}
	sum := sha256.New()
	fmt.Fprintln(sum, runtime.Version(), patch.Compiler(), tags)
	for _, dir := range []string{
		"runtime/codecache", "runtime/meter", "runtime/optimize", "runtime/js/quickjs", "builder/gobuild", "sdk/go",
	} {
		err = errors.Join(err, copySources(sum, filepath.Join(root, dir)))
	}
	return sum.Sum(nil), err
})

// copySources writes the content of a file, or of a directory without its tests and packages.
func copySources(w io.Writer, top string) error {
	return filepath.WalkDir(top, func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && (e.Name() == "testdata" || e.Name() == "node_modules"):
			return fs.SkipDir
		case !e.Type().IsRegular() || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		content, err := os.ReadFile(path)
		if err == nil {
			_, err = w.Write(content)
		}
		return err
	})
}

// cachedCode returns the directory in the user's cache for the code that a command leaves on a
// node. It may not exist. It is only a head start: nodes find code by the hash of its module, and
// compile what is missing.
func (p Product) cachedCode(command []string) (string, error) {
	compiler, err := compilerSum()
	if err != nil {
		return "", err
	}
	release, _ := os.Readlink(p.Client) // only the binaries of BuildRevision are links
	if release != "" {
		compiler = nil
	}
	sum := sha256.New()
	fmt.Fprintln(sum, string(compiler), release, p.codeKey)
	for _, word := range command {
		// The paths of guests differ in each run. A single element, such as /, is a route.
		if _, err := os.Stat(word); err != nil || filepath.Dir(word) == "/" {
			fmt.Fprintln(sum, word)
		} else if err := copySources(sum, word); err != nil {
			return "", err
		}
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = filepath.Dir(p.Client)
	}
	return filepath.Join(cache, "wasmatrix-test-code", fmt.Sprintf("%x", sum.Sum(nil)[:16])), nil
}

// KeptCode is for tests whose nodes the rig doesn't start. It returns the directory in the user's
// cache with the code of the guests in some files or directories, and reports whether it exists. If
// it doesn't, the test can fill it with [StoreCode].
func (p Product) KeptCode(t T, sources ...string) (dir string, found bool) {
	t.Helper()
	dir, err := p.cachedCode(sources)
	if err != nil {
		t.Fatal(err)
	}
	return dir, os.Chtimes(dir, time.Now(), time.Now()) == nil
}

// StoreCode copies a directory into the cache, and deletes unused entries. The copy appears at
// once, because other test runs may look for it meanwhile.
func StoreCode(dir, cached string) error {
	cache := filepath.Dir(cached)
	if err := os.MkdirAll(cache, 0o700); err != nil {
		return err
	}
	partial, err := os.MkdirTemp(cache, "partial-")
	if err != nil {
		return err
	}
	if err = os.CopyFS(partial, os.DirFS(dir)); err == nil {
		err = os.Rename(partial, cached)
	}
	if errors.Is(err, fs.ErrExist) { // another run was faster
		err = nil
	}
	entries, unread := os.ReadDir(cache)
	for _, e := range entries {
		if info, gone := e.Info(); gone == nil && time.Since(info.ModTime()) > codeKeptFor {
			err = errors.Join(err, os.RemoveAll(filepath.Join(cache, e.Name())))
		}
	}
	return errors.Join(err, unread, os.RemoveAll(partial))
}
