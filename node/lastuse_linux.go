//go:build !portable

package node

import (
	"io/fs"
	"syscall"
	"time"
)

// lastUse returns when a file was last read or written. Most file systems note only the first read
// of a day, and some none.
func lastUse(f fs.FileInfo) time.Time {
	read := time.Unix(f.Sys().(*syscall.Stat_t).Atim.Unix()) //nolint:forcetypeassert // os.Stat always returns it
	if read.After(f.ModTime()) {
		return read
	}
	return f.ModTime()
}
