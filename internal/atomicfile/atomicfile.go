package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
)

// Write replaces a file, or creates it. Only its owner can read it.
func Write(path string, content []byte) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*") // mode 0600
	if err != nil {
		return err
	}
	if _, err := f.Write(content); err != nil {
		return errors.Join(err, Discard(f))
	}
	return errors.Join(Place(f, path), f.Close())
}

// Place gives a complete temporary file its name, or deletes it if that fails. It stays open.
func Place(f *os.File, path string) error {
	err := Sync(f)
	if err == nil {
		err = Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, Remove(f.Name()))
	}
	return nil
}

// Discard closes and deletes a temporary file.
func Discard(f *os.File) error { return errors.Join(f.Close(), Remove(f.Name())) }

// Rename renames a synced file. After a power failure, an old name in another directory may return.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncPath(filepath.Dir(to))
}

// Remove deletes a file if it exists. It may return until its directory is synced.
func Remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// MkdirAll creates a directory and its parents, so that they survive a power failure. Only their
// owner can use them.
func MkdirAll(dir string) error {
	parent := filepath.Dir(filepath.Clean(dir))
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || parent == dir {
		return os.MkdirAll(dir, 0o700) // says what is in the way
	}
	if err := MkdirAll(parent); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := SyncPath(parent); err != nil && !errors.Is(err, fs.ErrPermission) {
		return errors.Join(err, Remove(dir)) // the next call would take it for synced
	}
	return nil
}

// Sync stores the content of a file, but not its name.
func Sync(f *os.File) error { return syncWith((*os.File).Sync, f) }

// SyncPath stores the content of a file, or the names in a directory.
func SyncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(Sync(f), f.Close())
}

// Simulator is set by package disktest. It replaces the syncs of the files that it simulates.
var Simulator atomic.Pointer[func(*os.File) (simulated bool, _ error)]

func syncWith(sync func(*os.File) error, f *os.File) error {
	if simulate := Simulator.Load(); simulate != nil {
		if simulated, err := (*simulate)(f); simulated {
			return err
		}
	}
	return sync(f)
}
