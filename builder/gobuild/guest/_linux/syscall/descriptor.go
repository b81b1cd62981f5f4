package syscall

import (
	"runtime"
	"sync"
	"unsafe"
)

// description is an open file, device or end of a pipe. Sockets and standard streams have none.
type description struct {
	fd, flags   int
	knownInode  uint64
	listed      uint64  // the position in a directory
	device      *device // nil for the node's files
	nonblocking bool    // of a device
}

var (
	// kernel guards all descriptions, pipes, mappings and watches.
	kernel sync.Mutex
	// kernelChanged wakes the goroutines that wait for a pipe or an event.
	kernelChanged = sync.NewCond(&kernel)
	descriptions  = map[int]*description{}
)

func (d *description) reads() bool  { return d.flags&O_WRONLY == 0 }
func (d *description) writes() bool { return d.flags&(O_WRONLY|O_RDWR) != 0 }
func (d *description) closed() bool { return descriptions[d.fd] != d }

func (d *description) stat() (st Stat_t) {
	if d.device != nil {
		return d.device.stat()
	}
	wasiFstat(d.fd, &st) // it can't fail for an open file
	return st
}

func (d *description) inode() uint64 {
	if d.knownInode == 0 {
		d.knownInode = d.stat().Ino
	}
	return d.knownInode
}

// ownDescription returns nil unless a descriptor is that of a device or a pipe.
func ownDescription(fd int) *description {
	if fd < runtime.WasmatrixOwnDescriptors {
		return nil
	}
	kernel.Lock()
	defer kernel.Unlock()
	return descriptions[fd]
}

func Open(path string, flags int, perm uint32) (int, error) {
	switch dev := deviceAt(path); {
	case dev == nil:
		return wasiOpen(path, flags, perm)
	case flags&O_DIRECTORY != 0:
		return -1, ENOTDIR
	case flags&(O_CREAT|O_EXCL) == O_CREAT|O_EXCL:
		return -1, EEXIST
	default:
		return dev.open(flags).fd, nil
	}
}

func openat(dir int32, path *byte, length size, flags int, perm uint32) (fd int, err error) {
	kernel.Lock()
	defer kernel.Unlock()
	if flags&O_CREAT == 0 {
		fd, err = wasiOpenat(dir, path, length, flags, perm)
	} else if fd, err = wasiOpenat(dir, path, length, flags|O_EXCL, perm); err == nil {
		flags &^= O_TRUNC // a new file has nothing to cut
		reportCreation(int(dir), unsafe.String(path, length))
		if err = WasmatrixCreated(fd, "", perm); err != nil {
			wasiClose(fd)
		}
	} else if err == EEXIST && flags&O_EXCL == 0 {
		fd, err = wasiOpenat(dir, path, length, flags, perm)
	}
	if err != nil {
		return -1, err
	}
	d := &description{fd: fd, flags: flags}
	if descriptions[fd] = d; flags&O_TRUNC != 0 {
		d.mappings().cut(0)
		d.reportWrite()
	}
	return fd, nil
}

func Close(fd int) error {
	kernel.Lock()
	defer kernel.Unlock()
	if d := descriptions[fd]; d != nil {
		delete(descriptions, fd)
		if d.device != nil {
			d.device.pipe.changed()
			d.device.watcher.close()
			return nil
		}
		d.reportClose()
	}
	return wasiClose(fd)
}

func Read(fd int, b []byte) (int, error) {
	switch d := ownDescription(fd); {
	case d == nil:
		return wasiRead(fd, b)
	case !d.reads():
		return 0, EBADF
	default:
		return d.device.read(b)
	}
}

func Pread(fd int, b []byte, at int64) (int, error) {
	switch d := ownDescription(fd); {
	case d == nil:
		return wasiPread(fd, b, at)
	case d.device.stream:
		return 0, ESPIPE
	}
	return Read(fd, b)
}

// atPosition stands for the position of a descriptor.
const atPosition = -1

func Write(fd int, b []byte) (int, error) { return writeAt(fd, b, atPosition) }

func Pwrite(fd int, b []byte, at int64) (int, error) {
	if at < 0 {
		return 0, EINVAL
	}
	return writeAt(fd, b, at)
}

func writeAt(fd int, b []byte, at int64) (int, error) {
	kernel.Lock()
	d := descriptions[fd]
	if d != nil && d.device == nil {
		n, err := d.writeFile(b, at)
		if kernel.Unlock(); err == nil && d.flags&O_SYNC != 0 {
			err = Fsync(fd)
		}
		return n, err
	}
	switch kernel.Unlock(); {
	case d == nil:
		return writeToNode(fd, b, at)
	case !d.writes():
		return 0, EBADF
	case d.device.stream && at != atPosition:
		return 0, ESPIPE
	}
	return d.device.write(b)
}

func writeToNode(fd int, b []byte, at int64) (int, error) {
	if at == atPosition {
		return wasiWrite(fd, b)
	}
	return wasiPwrite(fd, b, at)
}

// writeFile writes to a file and its mappings.
func (d *description) writeFile(b []byte, at int64) (n int, err error) {
	mapped, from := d.mappings(), at
	switch {
	case len(mapped) == 0 || at != atPosition:
	case d.flags&O_APPEND != 0:
		from = int64(d.stat().Size)
	default:
		from, err = wasiSeek(d.fd, 0, WHENCE_CUR)
	}
	if err == nil {
		err = mapped.mayGrow(from + int64(len(b)))
	}
	if err == nil {
		n, err = writeToNode(d.fd, b, at)
		mapped.write(b[:n], from)
	}
	if n > 0 {
		d.reportWrite()
	}
	return n, err
}

func Ftruncate(fd int, size int64) error {
	kernel.Lock()
	defer kernel.Unlock()
	d := descriptions[fd]
	switch {
	case d == nil:
		return wasiFtruncate(fd, size)
	case d.device != nil || size < 0:
		return EINVAL
	}
	mapped := d.mappings()
	err := mapped.mayGrow(size)
	if err == nil {
		err = wasiFtruncate(fd, size)
	}
	if err == nil {
		mapped.cut(size)
		d.reportWrite()
	}
	return err
}

func Seek(fd int, offset int64, whence int) (int64, error) {
	switch d := ownDescription(fd); {
	case whence == WHENCE_SET && seekListing(fd, offset):
		return offset, nil
	case d == nil:
		return wasiSeek(fd, offset, whence)
	case d.device.stream:
		return 0, ESPIPE
	}
	return 0, nil
}

func SetNonblock(fd int, nonblocking bool) error {
	if d := ownDescription(fd); d != nil {
		kernel.Lock()
		defer kernel.Unlock()
		d.nonblocking = nonblocking
		kernelChanged.Broadcast()
		return nil
	}
	return wasiSetNonblock(fd, nonblocking)
}

// fd_fdstat_get_flags tells os.NewFile whether to poll a descriptor.
func fd_fdstat_get_flags(fd int) (uint32, error) {
	switch d := ownDescription(fd); {
	case d == nil:
		return wasiFd_fdstat_get_flags(fd)
	case d.nonblocking:
		return FDFLAG_NONBLOCK, nil
	}
	return 0, nil
}

func Fsync(fd int) error {
	if ownDescription(fd) != nil {
		return EINVAL
	}
	if _, err := fd_fdstat_get_type(fd); err != nil {
		return err
	}
	return wasiFsync(fd)
}

func Fdatasync(fd int) error { return Fsync(fd) }

// Sync can't return an error. The node logs it.
func Sync() { Fsync(rootDescriptor) }
