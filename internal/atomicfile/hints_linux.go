//go:build !portable

package atomicfile

import (
	"os"

	"golang.org/x/sys/unix"
)

// BeginFlush asks the kernel to write a part of a file, and doesn't wait for that.
func BeginFlush(f *os.File, from, length int64) {
	_ = unix.SyncFileRange(int(f.Fd()), from, length, unix.SYNC_FILE_RANGE_WRITE) // the final sync reports errors
}

// Free gives the room of a part of a file back, which then reads as zeros, or stays as it is.
func Free(f *os.File, from, length int64) {
	_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, from, length) // not all file systems can
}
