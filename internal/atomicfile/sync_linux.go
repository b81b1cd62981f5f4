//go:build !portable

package atomicfile

import (
	"errors"
	"os"
	"syscall"
)

// syncData stores the content and the length of a file. It leaves out the time of the last change,
// for which the file system would have to write its journal.
func syncData(f *os.File) error {
	for {
		switch err := syscall.Fdatasync(int(f.Fd())); {
		case err == nil:
			return nil
		case !errors.Is(err, syscall.EINTR):
			return &os.PathError{Op: "sync", Path: f.Name(), Err: err}
		}
	}
}
