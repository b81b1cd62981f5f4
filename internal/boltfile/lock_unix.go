//go:build unix

package boltfile

import (
	"os"

	"golang.org/x/sys/unix"
)

// unlock releases bbolt's lock. Closing the file is not enough, because the mapping keeps it open.
func unlock(file *os.File) error {
	return os.NewSyscallError("flock", unix.Flock(int(file.Fd()), unix.LOCK_UN))
}
