package syscall

import (
	"runtime"
	"unsafe"
)

// device is a file in /dev, a pipe, or an instance of inotify. The node knows none of them.
type device struct {
	read, write func([]byte) (int, error)
	stream      bool        // it has no positions
	pipe        *pipeBuffer // may be nil
	watcher     *watcher    // may be nil
}

var devices = map[string]*device{}

func init() {
	discard := func(b []byte) (int, error) { return len(b), nil }
	zeros := func(b []byte) (int, error) { clear(b); return len(b), nil }
	random := func(b []byte) (int, error) { return len(b), RandomGet(b) }
	devices["/dev/null"] = &device{read: func([]byte) (int, error) { return 0, nil }, write: discard}
	devices["/dev/zero"] = &device{read: zeros, write: discard}
	devices["/dev/full"] = &device{read: zeros, write: func([]byte) (int, error) { return 0, ENOSPC }}
	devices["/dev/random"] = &device{read: random, write: discard}
	devices["/dev/urandom"] = &device{read: random, write: discard}
	for fd, name := range []string{"stdin", "stdout", "stderr"} {
		number, standard := string(rune('0'+fd)), &device{
			read:  func(b []byte) (int, error) { return wasiRead(fd, b) },
			write: func(b []byte) (int, error) { return wasiWrite(fd, b) }, stream: true,
		}
		devices["/dev/"+name], devices["/dev/fd/"+number], devices["/proc/self/fd/"+number] = standard, standard, standard
	}
}

func deviceAt(path string) *device { return devices[absolute(path)] }

func (dev *device) open(flags int) *description {
	kernel.Lock()
	defer kernel.Unlock()
	d := &description{fd: runtime.WasmatrixOwnDescriptors, flags: flags, device: dev, nonblocking: flags&O_NONBLOCK != 0}
	for descriptions[d.fd] != nil {
		d.fd++
	}
	descriptions[d.fd] = d
	return d
}

func (dev *device) stat() Stat_t {
	inode := 1<<62 | uint64(uintptr(unsafe.Pointer(dev))) // no file has it
	if dev.stream {
		return Stat_t{Ino: inode, Nlink: 1, Mode: S_IFIFO | 0o600}
	}
	return Stat_t{Ino: inode, Nlink: 1, Mode: S_IFCHR | 0o666, Filetype: FILETYPE_CHARACTER_DEVICE}
}

// A pipe holds pipeBytes. Writes of up to atomicBytes are not split.
const pipeBytes, atomicBytes = 64 << 10, 4 << 10

type pipeBuffer struct {
	reader, writer *description
	unread         []byte
}

func Pipe(fds []int) error { return Pipe2(fds, 0) }

func Pipe2(fds []int, flags int) error {
	const closeOnExec = 0x80000 // of package unix
	if len(fds) != 2 || flags&^(O_NONBLOCK|closeOnExec) != 0 {
		return EINVAL
	}
	p := &pipeBuffer{}
	dev := &device{read: p.read, write: p.write, stream: true, pipe: p}
	p.reader, p.writer = dev.open(flags|O_RDONLY), dev.open(flags|O_WRONLY)
	fds[0], fds[1] = p.reader.fd, p.writer.fd
	return nil
}

func (p *pipeBuffer) read(b []byte) (int, error) {
	kernel.Lock()
	defer kernel.Unlock()
	for len(b) > 0 && len(p.unread) == 0 && !p.writer.closed() {
		if p.reader.nonblocking {
			return 0, EAGAIN
		}
		kernelChanged.Wait()
	}
	n := copy(b, p.unread)
	p.unread = p.unread[n:]
	p.changed()
	return n, nil
}

func (p *pipeBuffer) write(b []byte) (written int, err error) {
	kernel.Lock()
	defer kernel.Unlock()
	for written < len(b) && err == nil {
		switch n := min(len(b)-written, pipeBytes-len(p.unread)); {
		case p.reader.closed():
			err = EPIPE
		case n >= min(len(b)-written, atomicBytes):
			p.unread, written = append(p.unread, b[written:written+n]...), written+n
			p.changed()
		case p.writer.nonblocking:
			err = EAGAIN
		default:
			kernelChanged.Wait()
		}
	}
	if written > 0 {
		return written, nil
	}
	return 0, err
}

// changed wakes the goroutines that wait for a pipe, which may be nil.
func (p *pipeBuffer) changed() {
	if p != nil {
		kernelChanged.Broadcast()
		runtime.WasmatrixReady(p.reader.fd)
		runtime.WasmatrixReady(p.writer.fd)
	}
}
