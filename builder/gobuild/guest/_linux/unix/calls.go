package unix

import (
	"syscall"
	"unsafe"
)

// The structs of both packages have the layout that Linux gives them.

func Access(path string, mode uint32) error      { return syscall.Access(path, mode) }
func Chmod(path string, mode uint32) error       { return syscall.Chmod(path, mode) }
func Chown(path string, uid, gid int) error      { return syscall.Chown(path, uid, gid) }
func Close(fd int) error                         { return syscall.Close(fd) }
func CloseOnExec(fd int)                         { syscall.CloseOnExec(fd) }
func Exec(path string, args, env []string) error { return syscall.Exec(path, args, env) }
func Fchmod(fd int, mode uint32) error           { return syscall.Fchmod(fd, mode) }
func Fchown(fd, uid, gid int) error              { return syscall.Fchown(fd, uid, gid) }
func Fdatasync(fd int) error                     { return syscall.Fdatasync(fd) }
func Flock(fd, how int) error                    { return syscall.Flock(fd, how) }
func Fsync(fd int) error                         { return syscall.Fsync(fd) }
func Ftruncate(fd int, size int64) error         { return syscall.Ftruncate(fd, size) }
func Getdents(fd int, b []byte) (int, error)     { return syscall.Getdents(fd, b) }
func Getpagesize() int                           { return syscall.WasmatrixPage }
func Getrlimit(resource int, l *Rlimit) error {
	return syscall.Getrlimit(resource, (*syscall.Rlimit)(l))
}
func Kill(pid int, signal syscall.Signal) error      { return syscall.Kill(pid, signal) }
func Madvise(b []byte, advice int) error             { return syscall.Madvise(b, advice) }
func Munmap(b []byte) error                          { return syscall.Munmap(b) }
func Pipe(fds []int) error                           { return syscall.Pipe(fds) }
func Pipe2(fds []int, flags int) error               { return syscall.Pipe2(fds, flags) }
func Pread(fd int, b []byte, at int64) (int, error)  { return syscall.Pread(fd, b, at) }
func Pwrite(fd int, b []byte, at int64) (int, error) { return syscall.Pwrite(fd, b, at) }
func Read(fd int, b []byte) (int, error)             { return syscall.Read(fd, b) }
func ReadDirent(fd int, b []byte) (int, error)       { return syscall.ReadDirent(fd, b) }
func ParseDirent(b []byte, most int, names []string) (consumed, count int, _ []string) {
	return syscall.ParseDirent(b, most, names)
}
func SetNonblock(fd int, nonblocking bool) error { return syscall.SetNonblock(fd, nonblocking) }
func Setrlimit(resource int, l *Rlimit) error {
	return syscall.Setrlimit(resource, (*syscall.Rlimit)(l))
}
func Sync()                               { syscall.Sync() }
func Unlink(path string) error            { return syscall.Unlink(path) }
func Umask(mask int) int                  { return syscall.Umask(mask) }
func Write(fd int, b []byte) (int, error) { return syscall.Write(fd, b) }

// A program may send these with one package, and wait for them with the other.
const SIGUSR1, SIGUSR2, SIGABRT, SIGSTOP = syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGABRT, syscall.SIGSTOP

const ENODEV, ENOMEM, ESPIPE, ESRCH = syscall.ENODEV, syscall.ENOMEM, syscall.ESPIPE, syscall.ESRCH

func Mmap(fd int, offset int64, length, prot, flags int) ([]byte, error) {
	return syscall.Mmap(fd, offset, length, prot, flags)
}

// Uname describes no real host. The release is the one that a Node.js process gets.
func Uname(u *Utsname) error {
	host, err := syscall.Sysctl("kern.hostname")
	*u = Utsname{}
	copy(u.Sysname[:], "Linux")
	copy(u.Nodename[:], host)
	copy(u.Release[:], "6.1.0")
	copy(u.Version[:], "#1")
	copy(u.Machine[:], "wasm32")
	return err
}

func ByteSliceToString(b []byte) string {
	for n, c := range b {
		if c == 0 {
			return string(b[:n])
		}
	}
	return string(b)
}

// Open translates the flags to which WASI gives other values.
func Open(path string, flags int, mode uint32) (int, error) {
	const same = O_ACCMODE | O_CREAT | O_EXCL | O_TRUNC | O_APPEND | O_DSYNC
	if flags&^(same|O_SYNC|O_DIRECTORY|O_NOFOLLOW|O_CLOEXEC|O_NOCTTY|O_NONBLOCK) != 0 {
		return -1, EINVAL
	}
	translated := flags & same // O_DSYNC is a part of O_SYNC, and has its value for WASI
	if flags&O_DIRECTORY != 0 {
		translated |= syscall.O_DIRECTORY
	}
	if flags&O_NOFOLLOW != 0 {
		translated |= syscall.O_NOFOLLOW
	}
	return syscall.Open(path, translated, mode)
}

// Msync has nothing to write, because no mapping can change a file. It syncs the other writes.
func Msync(_ []byte, flags int) error {
	const root = 3
	if flags&MS_SYNC == 0 {
		return nil
	}
	return syscall.Fsync(root)
}

func FcntlFlock(fd uintptr, command int, lk *Flock_t) error {
	return syscall.FcntlFlock(fd, command, (*syscall.Flock_t)(unsafe.Pointer(lk)))
}

func Statfs(path string, st *Statfs_t) error {
	return syscall.Statfs(path, (*syscall.Statfs_t)(unsafe.Pointer(st)))
}

func Fstatfs(fd int, st *Statfs_t) error {
	return syscall.Fstatfs(fd, (*syscall.Statfs_t)(unsafe.Pointer(st)))
}

func InotifyInit() (int, error)                        { return syscall.InotifyInit() }
func InotifyInit1(flags int) (int, error)              { return syscall.InotifyInit1(flags) }
func InotifyRmWatch(fd int, watch uint32) (int, error) { return syscall.InotifyRmWatch(fd, watch) }

func InotifyAddWatch(fd int, path string, mask uint32) (int, error) {
	return syscall.InotifyAddWatch(fd, path, mask)
}
