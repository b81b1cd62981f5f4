package boltfile

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
)

// ErrPanicked says that a call has not returned. It may have left bbolt's mutexes locked, so that
// any other call waits forever, including Close.
var ErrPanicked = errors.New("bbolt can't read it")

// Catch calls do. It returns [ErrPanicked] if do panics, or touches memory that can't be read.
func Catch(do func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case interface{ Addr() uintptr }: // Go's own text speaks of a nil pointer
			err = fmt.Errorf("%w: the disk has failed, or the file is cut off", ErrPanicked)
		default:
			err = fmt.Errorf("%w: %v", ErrPanicked, cause)
		}
	}()
	return do()
}

// Share returns a function for bbolt's option OpenFile, which stores the file that it opens.
func Share(file **os.File) func(string, int, os.FileMode) (*os.File, error) {
	return func(path string, flag int, mode os.FileMode) (_ *os.File, err error) {
		*file, err = os.OpenFile(path, flag, mode)
		return *file, err
	}
}

// Abandon unlocks and closes a file that bbolt can't close. Its mapping stays until the process
// ends, because only bbolt knows the address.
func Abandon(file *os.File) error { return errors.Join(unlock(file), file.Close()) }
