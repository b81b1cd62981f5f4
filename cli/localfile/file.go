package localfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// File is a file that a command writes. It appears under its name once it is complete, and only
// its owner can read it. Devices and pipes, such as /dev/stdout, are written directly.
type File struct {
	*os.File

	given  string // its name for the user
	path   string // of the complete file; empty if it is written directly
	closed bool
}

// Create begins a file. The caller must call Keep or Discard.
func Create(name string) (*File, error) {
	info, err := os.Stat(name)
	f := &File{given: name, path: name}
	switch {
	case err == nil && info.IsDir():
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s is a directory; add the name of a file", name)
	case err == nil && !info.Mode().IsRegular():
		f.path = ""
		f.File, err = os.OpenFile(name, os.O_WRONLY, 0)
		return f, err
	case err == nil: // replace the target of a link, not the link
		if f.path, err = filepath.EvalSymlinks(name); err != nil {
			return nil, err
		}
	}
	dir := filepath.Dir(f.path)
	if _, err := os.Stat(dir); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "can't write %s: %w", name, err)
	}
	f.File, err = os.CreateTemp(dir, filepath.Base(f.path)+".*") // mode 0600
	return f, f.explain(err)
}

// Dir returns a directory for temporary files that are as large as this one.
func (f *File) Dir() string {
	if f.path == "" || runtime.GOOS == "windows" { // see Temporary
		return os.TempDir()
	}
	return filepath.Dir(f.path)
}

// Spare adds a suffix to the name if the file would replace another one. It returns the name.
func (f *File) Spare(suffix string) string {
	if earlier, err := os.Stat(f.path); err == nil && earlier.Size() > 0 {
		f.path += suffix
		f.given = f.path
	}
	return f.given
}

// Write replaces the temporary name in errors.
func (f *File) Write(content []byte) (int, error) {
	n, err := f.File.Write(content)
	return n, f.explain(err)
}

// explain names the file in an error as the user does.
func (f *File) explain(err error) error {
	if inner, ok := errors.AsType[*fs.PathError](err); ok {
		return &fs.PathError{Op: "write", Path: f.given, Err: inner.Err}
	}
	return err
}

// Keep completes the file.
func (f *File) Keep() error {
	f.closed = true
	if f.path == "" {
		return f.Close()
	}
	if err := errors.Join(atomicfile.Place(f.File, f.path), f.Close()); err != nil {
		return fmt.Errorf("write %s: %w", f.given, err)
	}
	return nil
}

// Discard removes the file unless Keep was called.
func (f *File) Discard() {
	if f.closed {
		return
	}
	_ = f.Close() // the error that led here is reported
	if f.path != "" {
		_ = os.Remove(f.Name())
	}
}

// Explain explains an error of a file on the user's machine. Without a code of its own, it would
// look like an error of the cluster.
func Explain(err error) error {
	if _, coded := errors.AsType[*rpc.Error](err); coded || err == nil {
		return err
	}
	_, path := errors.AsType[*fs.PathError](err)
	_, link := errors.AsType[*os.LinkError](err)
	switch {
	case !path && !link:
		return err
	case errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT):
		return rpc.Errorf(rpc.ResourceExhausted, "%w; the disk of this machine is full, not one of the cluster", err)
	}
	return rpc.Errorf(rpc.InvalidRequest, "%w", err)
}
