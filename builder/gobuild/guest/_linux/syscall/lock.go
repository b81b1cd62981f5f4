package syscall

// Programs mix these with the constants of package unix, so they have Linux's values.
const (
	F_GETLK, F_SETLK, F_SETLKW, F_SETOWN, F_GETOWN = 5, 6, 7, 8, 9
	F_RDLCK, F_WRLCK, F_UNLCK                      = 0, 1, 2

	ofdCommands = 31 // F_OFD_SETLK minus F_SETLK
)

const endOfFiles = 1<<63 - 1

// fileLock is a lock on a range of bytes. Only one process has the files, so the node needn't know
// it.
type fileLock struct {
	owner    *description // nil for the locks of F_SETLK, which belong to the process
	flock    bool         // the locks of Flock and those of FcntlFlock ignore each other
	kind     int16
	from, to int64
}

var fileLocks = map[uint64][]fileLock{} // by inode

func Flock(fd, how int) error {
	kernel.Lock()
	defer kernel.Unlock()
	d := descriptions[fd]
	kind, known := map[int]int16{LOCK_SH: F_RDLCK, LOCK_EX: F_WRLCK, LOCK_UN: F_UNLCK}[how&^LOCK_NB]
	switch {
	case !known:
		return EINVAL
	case d == nil:
		return EBADF
	}
	d.setLock(fileLock{d, true, F_UNLCK, 0, endOfFiles}) // as on Linux, so two readers can both become writers
	return d.lock(fileLock{d, true, kind, 0, endOfFiles}, how&LOCK_NB == 0)
}

func FcntlFlock(fd uintptr, command int, lk *Flock_t) (err error) {
	kernel.Lock()
	defer kernel.Unlock()
	d, l := descriptions[int(fd)], fileLock{kind: lk.Type}
	if d == nil {
		return EBADF
	}
	if command > ofdCommands {
		l.owner, command = d, command-ofdCommands
	}
	switch l.from, l.to, err = d.rangeOf(lk); {
	case err != nil:
		return err
	case command < F_GETLK || command > F_SETLKW || l.kind < F_RDLCK || l.kind > F_UNLCK:
		return EINVAL
	case command == F_GETLK:
		d.conflict(l).describe(lk)
		return nil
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

// describe answers F_GETLK. l is nil if no lock is in the way.
func (l *fileLock) describe(lk *Flock_t) {
	if l == nil {
		lk.Type = F_UNLCK
		return
	}
	if *lk = (Flock_t{Type: l.kind, Start: l.from, Pid: -1}); l.to != endOfFiles {
		lk.Len = l.to - l.from
	}
	if l.owner == nil {
		lk.Pid = int32(Getpid())
	}
}

func (l fileLock) overlaps(other fileLock) bool {
	return l.flock == other.flock && l.from < other.to && other.from < l.to
}

// conflict returns a lock that is in the way of l, or nil.
func (d *description) conflict(l fileLock) *fileLock {
	for _, held := range fileLocks[d.inode()] {
		if l.kind != F_UNLCK && held.owner != l.owner && held.overlaps(l) && (held.kind == F_WRLCK || l.kind == F_WRLCK) {
			return &held
		}
	}
	return nil
}

func (d *description) lock(l fileLock, wait bool) error {
	for d.conflict(l) != nil {
		if !wait {
			return EAGAIN
		}
		if kernelChanged.Wait(); d.closed() {
			return EBADF
		}
	}
	d.setLock(l)
	return nil
}

// setLock replaces the locks that l's owner has in its range.
func (d *description) setLock(l fileLock) {
	var kept []fileLock
	keep := func(l fileLock, from, to int64) {
		if l.from, l.to = from, to; from < to && l.kind != F_UNLCK {
			kept = append(kept, l)
		}
	}
	for _, held := range fileLocks[d.inode()] {
		if held.owner == l.owner && held.overlaps(l) {
			keep(held, held.from, l.from)
			keep(held, l.to, held.to)
		} else {
			keep(held, held.from, held.to)
		}
	}
	keep(l, l.from, l.to)
	if fileLocks[d.inode()] = kept; kept == nil {
		delete(fileLocks, d.inode())
	}
	kernelChanged.Broadcast()
}

// releaseLocks is a part of Close. Any descriptor of a file releases the locks of the process.
func (d *description) releaseLocks() {
	if len(fileLocks) > 0 && fileLocks[d.inode()] != nil {
		d.setLock(fileLock{d, true, F_UNLCK, 0, endOfFiles})
		d.setLock(fileLock{d, false, F_UNLCK, 0, endOfFiles})
		d.setLock(fileLock{nil, false, F_UNLCK, 0, endOfFiles})
	}
}
