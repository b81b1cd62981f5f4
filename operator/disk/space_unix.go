//go:build unix

package disk

import "golang.org/x/sys/unix"

// diskSpace returns the free bytes and the size of the file system of a directory, or 0 if it can't
// be read.
func diskSpace(dir string) (free, size uint64) {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return 0, 0
	}
	return fs.Bavail * uint64(fs.Bsize), fs.Blocks * uint64(fs.Bsize)
}
