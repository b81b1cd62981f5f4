package raftlink

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
)

// ReadError returns a [*damage.Error] if a read has failed because the file is missing or too
// short, or because the disk can't deliver it. It returns other errors unchanged, such as a lack of
// permission.
func ReadError(path string, err error) error {
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return damage.Errorf(path, "it is cut off")
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.EIO), errors.Is(err, syscall.EBADMSG):
		return &damage.Error{Path: path, Cause: err}
	}
	return err
}

// InPlace returns the size of an open file, or a [*damage.Error] if it was deleted or replaced.
// Reads and writes of such a file succeed, but the next start doesn't find it.
func InPlace(f *os.File) (size int64, err error) {
	if size, ok := quicklyInPlace(f); ok {
		return size, nil
	}
	opened, err := f.Stat()
	if err != nil {
		return 0, ReadError(f.Name(), err)
	}
	named, err := os.Stat(f.Name())
	if err != nil {
		return 0, ReadError(f.Name(), err)
	}
	if !os.SameFile(opened, named) {
		return 0, damage.Errorf(f.Name(), "another file has replaced it")
	}
	return opened.Size(), nil
}
