package codecache

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"reflect"
	"sync"

	"github.com/tetratelabs/wazero"
)

// ErrNotStored means that compiled code could not be written to the disk. The module is not at
// fault.
var ErrNotStored = errors.New("store the compiled code")

// Compiled stores machine code for wazero. wazero's own files have no checksum for the addresses of
// functions, so a flipped bit would make the node jump anywhere. Other damage makes wazero refuse
// the module for good.
type Compiled struct {
	wazero.CompilationCache

	disk     disk
	watchers sync.Map // the keys are of the type *fileSet
}

// OpenCompiled returns the cache of machine code in a directory, for the runtime that [Open] gets.
func OpenCompiled(dir string, log *slog.Logger) (*Compiled, error) {
	d, err := openDisk(dir, "wazero-", log)
	if err != nil {
		return nil, err
	}
	// wazero has an interface for such storage, but no function that sets it.
	cache := &Compiled{CompilationCache: wazero.NewCompilationCache(), disk: d}
	field, files := private(reflect.ValueOf(cache.CompilationCache), "fileCache"), reflect.ValueOf(cache)
	if !field.IsValid() || !files.Type().AssignableTo(field.Type()) {
		return nil, errors.New("this version of wazero can't use the cache of compiled code: build with the version in go.mod")
	}
	field.Set(files)
	return cache, nil
}

// watch adds the files that wazero asks for to a set, until stop is called. wazero doesn't say for
// which module it asks, so the set also gets the files of modules that load at the same time.
func (c *Compiled) watch(files *fileSet) (stop func()) {
	if c == nil {
		return func() {}
	}
	c.watchers.Store(files, nil)
	return func() { c.watchers.Delete(files) }
}

// Get returns the code for a key, if it exists and is undamaged.
func (c *Compiled) Get(k key) (_ io.ReadCloser, ok bool, _ error) {
	for files := range c.watchers.Range {
		files.(*fileSet).add(c.disk.path(k))
	}
	content, ok := c.disk.open(k)
	return content, ok, nil
}

// Add stores code.
func (c *Compiled) Add(k key, content io.Reader) error {
	if err := c.disk.write(k, content); err != nil {
		return fmt.Errorf("%w: %w", ErrNotStored, err)
	}
	return nil
}

// Delete deletes code that another version of wazero has written.
func (c *Compiled) Delete(k key) error {
	if err := os.Remove(c.disk.path(k)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %w", ErrNotStored, err)
	}
	return nil
}
