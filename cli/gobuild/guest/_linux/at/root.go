package unix

import "syscall"

// os.Root uses these functions.

func Fstatat(dir int, path string, st *syscall.Stat_t, flags int) error {
	defer syscall.WasmatrixComplete(st)
	return wasiFstatat(dir, path, st, flags)
}

func Mkdirat(dir int, path string, mode uint32) error {
	if err := wasiMkdirat(dir, path, mode); err != nil {
		return err
	}
	return syscall.WasmatrixCreated(dir, path, mode)
}

func Fchmodat(dir int, path string, mode uint32, _ int) error {
	return syscall.WasmatrixChmod(dir, path, mode)
}

func Fchownat(dir int, path string, uid, gid, flags int) error {
	return syscall.WasmatrixChown(Fstatat(dir, path, new(syscall.Stat_t), flags), uid, gid)
}
