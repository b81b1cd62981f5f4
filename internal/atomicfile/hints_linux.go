package content

import (
	"os"

	"golang.org/x/sys/unix"
)

// beginFlush asks the kernel to write a part of a file, and doesn't wait for that.
func beginFlush(f *os.File, from, length int64) {
	_ = unix.SyncFileRange(int(f.Fd()), from, length, unix.SYNC_FILE_RANGE_WRITE) // the final sync reports errors
}
