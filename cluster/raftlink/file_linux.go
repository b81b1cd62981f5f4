//go:build !portable

package raftlink

import (
	"os"

	"golang.org/x/sys/unix"
)

// quicklyInPlace returns the size of a file, and reports whether it is certainly at its path. It
// doesn't ask for the file's times. Since Linux 6.13, the next write would then record an exact
// time, which makes a synced write half as slow again.
func quicklyInPlace(f *os.File) (size int64, ok bool) {
	const wanted = unix.STATX_INO | unix.STATX_SIZE
	raw, err := f.SyscallConn()
	if err != nil {
		return 0, false
	}
	var opened, named unix.Statx_t
	if raw.Control(func(fd uintptr) { err = unix.Statx(int(fd), "", unix.AT_EMPTY_PATH, wanted, &opened) }) != nil || err != nil {
		return 0, false
	}
	if unix.Statx(unix.AT_FDCWD, f.Name(), 0, wanted, &named) != nil || opened.Mask&named.Mask&wanted != wanted {
		return 0, false
	}
	return int64(opened.Size), opened.Ino == named.Ino && opened.Dev_major == named.Dev_major && opened.Dev_minor == named.Dev_minor
}
