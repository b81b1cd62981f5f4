package syscall

import (
	"internal/byteorder"
	"unsafe"
)

var creationMask = 0o022

func Umask(mask int) (old int) {
	old, creationMask = creationMask, mask&0o777
	return old
}

func Stat(path string, st *Stat_t) error  { return statWith(wasiStat, path, st) }
func Lstat(path string, st *Stat_t) error { return statWith(wasiLstat, path, st) }

func statWith(ask func(string, *Stat_t) error, path string, st *Stat_t) error {
	if path == "" {
		return ENOENT
	}
	if dev := deviceAt(path); dev != nil {
		*st = dev.stat()
		return nil
	}
	return ask(path, st)
}

func Fstat(fd int, st *Stat_t) error {
	if d := ownDescription(fd); d != nil {
		*st = d.stat()
		return nil
	}
	return wasiFstat(fd, st)
}

func setDefaultMode(st *Stat_t) { WasmatrixComplete(st) }

// WasmatrixComplete sets the fields that WASI lacks. The node has put the mode behind the type.
func WasmatrixComplete(st *Stat_t) {
	wasiSetDefaultMode(st)
	if mode := *(*uint16)(unsafe.Add(unsafe.Pointer(&st.Filetype), 2)); mode != 0 {
		st.Mode = int(mode & 0o7777)
	}
	st.Mode |= [8]int{
		FILETYPE_BLOCK_DEVICE: S_IFBLK, FILETYPE_DIRECTORY: S_IFDIR, FILETYPE_REGULAR_FILE: S_IFREG,
		FILETYPE_SOCKET_STREAM: S_IFSOCK, FILETYPE_SYMBOLIC_LINK: S_IFLNK | 0o777,
	}[st.Filetype%8]
	st.Uid, st.Gid = uint32(Getuid()), uint32(Getgid())
	st.Atim, st.Mtim, st.Ctim = NsecToTimespec(int64(st.Atime)), NsecToTimespec(int64(st.Mtime)), NsecToTimespec(int64(st.Ctime))
	st.Blksize, st.Blocks = 4096, int64(st.Size+4095)/4096*8
}

func Mkdir(path string, perm uint32) error {
	if err := WasmatrixCreate(workingDirectory, path, func() error { return wasiMkdir(path, perm) }); err != nil {
		return err
	}
	dir, rest := resolve(path)
	return WasmatrixCreated(dir, rest, perm&0o1777)
}

// WasmatrixCreated sets the mode of a new file.
func WasmatrixCreated(fd int, path string, perm uint32) error {
	return WasmatrixChmod(fd, path, perm&^uint32(creationMask))
}

// WasmatrixChmod sets the mode of a path in a directory, or of the descriptor if the path is empty.
func WasmatrixChmod(fd int, path string, mode uint32) error {
	return askNode(fd, requestMode, append(byteorder.LEAppendUint32(nil, mode), path...))
}

func Chmod(path string, mode uint32) error {
	if err := wasiChmod(path, mode); err != nil || deviceAt(path) != nil {
		return err
	}
	dir, rest := resolve(path)
	return WasmatrixChanged(dir, rest, true, WasmatrixChmod(dir, rest, mode))
}

func Fchmod(fd int, mode uint32) error {
	if err := wasiFchmod(fd, mode); err != nil || fd <= Stderr || ownDescription(fd) != nil {
		return err // loggers set the mode of their file, which may be /dev/stdout
	}
	return WasmatrixChanged(fd, "", true, WasmatrixChmod(fd, "", mode))
}

func Chown(path string, uid, gid int) error {
	return WasmatrixChanged(workingDirectory, path, true, WasmatrixChown(Stat(path, new(Stat_t)), uid, gid))
}

func Lchown(path string, uid, gid int) error {
	return WasmatrixChanged(workingDirectory, path, false, WasmatrixChown(Lstat(path, new(Stat_t)), uid, gid))
}

func Fchown(fd, uid, gid int) error {
	return WasmatrixChanged(fd, "", true, WasmatrixChown(Fstat(fd, new(Stat_t)), uid, gid))
}

// WasmatrixChown answers as Linux does to a user who isn't root. missing is the error of Stat.
func WasmatrixChown(missing error, uid, gid int) error {
	if missing == nil && (uid != -1 && uid != Getuid() || gid != -1 && gid != Getgid()) {
		return EPERM
	}
	return missing
}

func Access(path string, mode uint32) error {
	const execute = 1
	var st Stat_t
	err := Stat(path, &st)
	if err == nil && mode&execute != 0 && st.Mode&0o111 == 0 {
		return EACCES
	}
	return err
}

func Statfs(path string, st *Statfs_t) error {
	if path == "" {
		return ENOENT
	}
	dir, rest := resolve(path)
	return roomAt(dir, rest, st)
}

func Fstatfs(fd int, st *Statfs_t) error { return roomAt(fd, "", st) }

func roomAt(fd int, path string, st *Statfs_t) error {
	const block = 4 << 10
	b := append(make([]byte, 32), path...)
	if err := askNode(fd, requestRoom, b); err != nil {
		return err
	}
	number := func(n int) uint64 { return byteorder.LEUint64(b[8*n:]) }
	*st = Statfs_t{
		Bsize: block, Frsize: block, Namelen: 255,
		Blocks: number(0) / block, Bfree: number(1) / block, Bavail: number(1) / block, Files: number(2), Ffree: number(3),
	}
	return nil
}
