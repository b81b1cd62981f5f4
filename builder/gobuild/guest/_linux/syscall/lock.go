package syscall

import "unsafe"

// Programs mix these with the constants of package unix, so they have Linux's values.
const (
	F_GETLK, F_SETLK, F_SETLKW, F_SETOWN, F_GETOWN = 5, 6, 7, 8, 9
	F_RDLCK, F_WRLCK, F_UNLCK                      = 0, 1, 2

	ofdCommands = 31 // F_OFD_SETLK minus F_SETLK
)

const endOfFiles = 1<<63 - 1

// fileLock is a lock on a range of bytes. The node has all locks, since the copies of a process
// share their files.
type fileLock struct {
	from, to    int64
	kind, scope byte
}

// The scopes of locks; see docs/reference/guest-abi.md.
const ofProcess, ofDescriptor, ofFlock = 0, 1, 2

//go:wasmimport wasmatrix file_lock
//go:noescape
func lockInNode(fd, sets int32, lock unsafe.Pointer, size int32) int32

func (d *description) askLock(sets int32, l *fileLock) error {
	const size = 18
	if d.device != nil { // no other process has it
		l.kind = F_UNLCK
		return nil
	}
	return errnoErr(Errno(lockInNode(int32(d.fd), sets, unsafe.Pointer(l), size)))
}

func Flock(fd, how int) error {
	kernel.Lock()
	defer kernel.Unlock()
	d := descriptions[fd]
	kind, known := map[int]byte{LOCK_SH: F_RDLCK, LOCK_EX: F_WRLCK, LOCK_UN: F_UNLCK}[how&^LOCK_NB]
	switch {
	case !known:
		return EINVAL
	case d == nil:
		return EBADF
	}
	return d.lock(fileLock{0, endOfFiles, kind, ofFlock}, how&LOCK_NB == 0)
}

func FcntlFlock(fd uintptr, command int, lk *Flock_t) (err error) {
	kernel.Lock()
	defer kernel.Unlock()
	d, l := descriptions[int(fd)], fileLock{kind: byte(lk.Type), scope: ofProcess}
	if d == nil {
		return EBADF
	}
	if command > ofdCommands {
		l.scope, command = ofDescriptor, command-ofdCommands
	}
	switch l.from, l.to, err = d.rangeOf(lk); {
	case err != nil:
		return err
	case command < F_GETLK || command > F_SETLKW || lk.Type < F_RDLCK || lk.Type > F_UNLCK:
		return EINVAL
	case command == F_GETLK:
		if err = d.askLock(0, &l); err == nil {
			l.describe(lk)
		}
		return err
	case l.kind == F_RDLCK && !d.reads(), l.kind == F_WRLCK && !d.writes():
		return EBADF
	}
	return d.lock(l, command == F_SETLKW)
}

func (d *description) rangeOf(lk *Flock_t) (from, to int64, err error) {
	switch lk.Whence {
	case WHENCE_SET:
	case WHENCE_CUR:
		from, err = wasiSeek(d.fd, 0, WHENCE_CUR)
	case WHENCE_END:
		from = int64(d.stat().Size)
	default:
		err = EINVAL
	}
	if from, to = from+lk.Start, endOfFiles; lk.Len != 0 {
		from, to = min(from, from+lk.Len), max(from, from+lk.Len)
	}
	if from < 0 {
		err = EINVAL
	}
	return from, to, err
}

// describe answers F_GETLK with the lock that is in the way, if there is one.
func (l fileLock) describe(lk *Flock_t) {
	if l.kind == F_UNLCK {
		lk.Type = F_UNLCK
		return
	}
	*lk = Flock_t{Type: int16(l.kind), Start: l.from, Pid: -1}
	if l.to != endOfFiles {
		lk.Len = l.to - l.from
	}
	if l.scope == ofProcess {
		lk.Pid = int32(Getpid())
	}
}

//go:linkname sleep time.Sleep
func sleep(nanoseconds int64)

// lock sets a lock. While another process has it, nothing tells of its release, so lock asks again.
func (d *description) lock(l fileLock, wait bool) error {
	const shortestPause, longestPause = 200e3, 5e6
	for pause := int64(shortestPause); ; pause = min(2*pause, longestPause) {
		if err := d.askLock(1, &l); err != EAGAIN || !wait {
			return err
		}
		kernel.Unlock()
		sleep(pause)
		kernel.Lock()
		if d.closed() {
			return EBADF
		}
	}
}
