package codecache

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"reflect"

	"github.com/tetratelabs/wazero"
)

// ErrNotStored means that compiled code could not be written to the disk. The module is not at
// fault.
var ErrNotStored = errors.New("store the compiled code")

// compiledFiles stores machine code for wazero. wazero's own files have no checksum for the
// addresses of functions, so a flipped bit would make the node jump anywhere. Other damage makes
// wazero refuse the module for good.
type compiledFiles struct{ disk disk }

// OpenCompiled returns the cache of machine code in a directory, for the runtime that [Open] gets.
func OpenCompiled(dir string, log *slog.Logger) (wazero.CompilationCache, error) {
	d, err := openDisk(dir, "wazero-", log)
	if err != nil {
		return nil, err
	}
	// wazero has an interface for such storage, but no function that sets it.
	cache, files := wazero.NewCompilationCache(), reflect.ValueOf(compiledFiles{d})
	field := reflect.ValueOf(cache).Elem().FieldByName("fileCache")
	if !field.IsValid() || !files.Type().AssignableTo(field.Type()) {
		return nil, errors.New("this version of wazero can't use the cache of compiled code: build with the version in go.mod")
	}
	reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Set(files)
	return cache, nil
}

// Get returns the code for a key, if it exists and is undamaged.
func (c compiledFiles) Get(k key) (_ io.ReadCloser, ok bool, _ error) {
	content, ok := c.disk.read(k)
	return io.NopCloser(bytes.NewReader(content)), ok, nil
}

// Add stores code.
func (c compiledFiles) Add(k key, content io.Reader) error {
	if err := c.disk.write(k, content); err != nil {
		return fmt.Errorf("%w: %w", ErrNotStored, err)
	}
	return nil
}

// Delete deletes code that another version of wazero has written.
func (c compiledFiles) Delete(k key) error {
	if err := os.Remove(c.disk.path(k)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %w", ErrNotStored, err)
	}
	return nil
}
