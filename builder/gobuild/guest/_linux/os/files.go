package os

import (
	"internal/poll"
	"syscall"
)

func init() {
	if len(Args) > 0 {
		syscall.WasmatrixProgram = Args[0]
	}
}

func Executable() (string, error) { return syscall.WasmatrixExecutable(), nil }

// Getpagesize sets the size of bbolt's pages. With WebAssembly's 64 KiB, each commit would store
// sixteen times as much.
func Getpagesize() int { return syscall.WasmatrixPage }

func Pipe() (r, w *File, err error) {
	var fds [2]int
	if err := syscall.Pipe(fds[:]); err != nil {
		return nil, nil, NewSyscallError("pipe", err)
	}
	return newFile(fds[0], "|0", kindPipe, false), newFile(fds[1], "|1", kindPipe, false), nil
}

// open finds no file without a name. Programs rely on that for a setting that is left empty.
func open(path string, flag int, perm uint32) (int, poll.SysFile, error) {
	if path == "" {
		return -1, poll.SysFile{}, syscall.ENOENT
	}
	return wasiOpen(path, flag, perm)
}

func fillFileStatFromSys(fs *fileStat, name string) {
	wasiFillFileStatFromSys(fs, name)
	fs.mode = fs.mode&^ModePerm | FileMode(fs.sys.Mode)&ModePerm
	for n, mode := range [...]FileMode{ModeSticky, ModeSetgid, ModeSetuid, ModeNamedPipe} {
		if fs.sys.Mode&(syscall.S_ISVTX<<n) != 0 {
			fs.mode |= mode
		}
	}
}
