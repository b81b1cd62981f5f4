package unix

import "syscall"

// os.Root and os.RemoveAll use these functions.

func Fstatat(dir int, path string, st *syscall.Stat_t, flags int) error {
	defer syscall.WasmatrixComplete(st)
	return wasiFstatat(dir, path, st, flags)
}

func Mkdirat(dir int, path string, mode uint32) error {
	if err := syscall.WasmatrixCreate(dir, path, func() error { return wasiMkdirat(dir, path, mode) }); err != nil {
		return err
	}
	return syscall.WasmatrixCreated(dir, path, mode)
}

func Fchmodat(dir int, path string, mode uint32, _ int) error {
	return syscall.WasmatrixChanged(dir, path, true, syscall.WasmatrixChmod(dir, path, mode))
}

func Fchownat(dir int, path string, uid, gid, flags int) error {
	err := syscall.WasmatrixChown(Fstatat(dir, path, new(syscall.Stat_t), flags), uid, gid)
	return syscall.WasmatrixChanged(dir, path, flags&AT_SYMLINK_NOFOLLOW == 0, err)
}

func Utimensat(dir int, path string, times *[2]syscall.Timespec, flags int) error {
	return syscall.WasmatrixChanged(dir, path, true, wasiUtimensat(dir, path, times, flags))
}

func Unlinkat(dir int, path string, flags int) error {
	return syscall.WasmatrixRemove(dir, path, func() error { return wasiUnlinkat(dir, path, flags) })
}

func Renameat(fromDir int, from string, toDir int, to string) error {
	return syscall.WasmatrixRename(fromDir, from, toDir, to, func() error { return wasiRenameat(fromDir, from, toDir, to) })
}

func Linkat(targetDir int, target string, dir int, path string, flags int) error {
	return syscall.WasmatrixCreate(dir, path, func() error { return wasiLinkat(targetDir, target, dir, path, flags) })
}

func Symlinkat(target string, dir int, path string) error {
	return syscall.WasmatrixCreate(dir, path, func() error { return wasiSymlinkat(target, dir, path) })
}
