package stream

import (
	"errors"
	"os"
	"syscall"
)

// open returns a file whose calls only block the goroutine that makes them.
func open(descriptor int32, name string) (*os.File, error) {
	if err := syscall.SetNonblock(int(descriptor), true); err != nil {
		return nil, errors.Join(err, syscall.Close(int(descriptor)))
	}
	return os.NewFile(uintptr(descriptor), name), nil
}

func closeWrite(descriptor uintptr) error { return syscall.Shutdown(int(descriptor), syscall.SHUT_WR) }
