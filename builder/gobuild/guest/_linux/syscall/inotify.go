package syscall

import (
	"internal/byteorder"
	"runtime"
)

// Only the process changes its files, so inotify needs nothing from the node. The calls that change
// files report their own events; see changes.go.

const mostEvents = 16384 // Linux's default

// watcher is an instance of inotify.
type watcher struct {
	*description
	files  map[int]*watchedFile // by the number of the watch
	last   int                  // the highest such number
	unread []string             // encoded events
}

type watch struct {
	number int
	mask   uint32
}

// watchedFile is a file or directory that has watches.
type watchedFile struct {
	inode   uint64
	watches map[*watcher]watch
	entries map[string]uint64 // the inodes in a directory, by name
	removed bool              // it lasts only while it is open
}

var watchedFiles = map[uint64]*watchedFile{} // by inode

func InotifyInit() (int, error) { return InotifyInit1(0) }

func InotifyInit1(flags int) (int, error) {
	if flags&^(IN_NONBLOCK|IN_CLOEXEC) != 0 {
		return -1, EINVAL
	}
	w := &watcher{files: map[int]*watchedFile{}}
	w.description = (&device{read: w.read, stream: true, watcher: w}).open(O_RDONLY)
	w.nonblocking = flags&IN_NONBLOCK != 0
	return w.fd, nil
}

func InotifyAddWatch(fd int, path string, mask uint32) (int, error) {
	const onlyNew = 0x10000000 // IN_MASK_CREATE of package unix
	kernel.Lock()
	defer kernel.Unlock()
	w, err := watcherAt(fd)
	if err != nil {
		return -1, err
	}
	f, err := fileToWatch(path, mask)
	if err != nil {
		return -1, err
	}
	old, exists := f.watches[w]
	switch {
	case !exists:
		w.last++
		old.number = w.last
	case mask&onlyNew != 0:
		return -1, EEXIST
	case mask&IN_MASK_ADD != 0:
		mask |= old.mask
	}
	f.watches[w], w.files[old.number] = watch{old.number, mask}, f
	return old.number, nil
}

func InotifyRmWatch(fd int, number uint32) (int, error) {
	kernel.Lock()
	defer kernel.Unlock()
	w, err := watcherAt(fd)
	if err != nil {
		return -1, err
	}
	f := w.files[int(number)]
	if f == nil {
		return -1, EINVAL
	}
	w.leave(f)
	return 0, nil
}

func watcherAt(fd int) (*watcher, error) {
	switch d := descriptions[fd]; {
	case d == nil:
		return nil, EBADF
	case d.device == nil || d.device.watcher == nil:
		return nil, EINVAL
	default:
		return d.device.watcher, nil
	}
}

func fileToWatch(path string, mask uint32) (*watchedFile, error) {
	st, stat := Stat_t{}, Stat
	if mask&IN_DONT_FOLLOW != 0 {
		stat = Lstat
	}
	switch err := stat(path, &st); {
	case mask == 0:
		return nil, EINVAL
	case err != nil:
		return nil, err
	case mask&IN_ONLYDIR != 0 && st.Filetype != FILETYPE_DIRECTORY:
		return nil, ENOTDIR
	case watchedFiles[st.Ino] != nil:
		return watchedFiles[st.Ino], nil
	}
	f := &watchedFile{inode: st.Ino, watches: map[*watcher]watch{}, entries: map[string]uint64{}}
	if st.Filetype == FILETYPE_DIRECTORY {
		if err := f.list(path); err != nil {
			f.forget()
			return nil, err
		}
	}
	watchedFiles[f.inode] = f
	return f, nil
}

// list reads the entries of a directory.
func (f *watchedFile) list(path string) error {
	const header = 24 // the next position, the inode, the length of the name, and the type
	dir, rest, length := preparePath(path)
	fd, err := wasiOpenat(dir, rest, length, O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer wasiClose(fd)
	for buffer, next := make([]byte, 8<<10), uint64(0); ; {
		n, err := ReadDir(fd, buffer, next)
		for b := buffer[:n]; len(b) >= header; {
			end := header + int(byteorder.LEUint32(b[16:]))
			if end > len(b) {
				break
			}
			if name := string(b[header:end]); name != "." && name != ".." {
				entry{f, name}.set(byteorder.LEUint64(b[8:]))
			}
			next, b = byteorder.LEUint64(b), b[end:]
		}
		if err != nil || n < len(buffer) {
			return err
		}
	}
}

// report gives an event to the watches of a file, which may be nil.
func (f *watchedFile) report(event, cookie uint32, name string) {
	if f == nil {
		return
	}
	for w, watch := range f.watches {
		if watch.mask&event&IN_ALL_EVENTS == 0 {
			continue
		}
		if w.queue(watch.number, event, cookie, name); watch.mask&IN_ONESHOT != 0 {
			w.leave(f)
		}
	}
}

// endIfGone ends the watches of a file, which may be nil, if it has no name and no descriptor.
func (f *watchedFile) endIfGone() {
	if f == nil || !f.removed {
		return
	}
	for _, d := range descriptions {
		if d.inode() == f.inode {
			return
		}
	}
	f.report(IN_DELETE_SELF, 0, "")
	for w := range f.watches {
		w.leave(f)
	}
}

func (f *watchedFile) forget() {
	for name := range f.entries {
		entry{f, name}.set(0)
	}
	delete(watchedFiles, f.inode)
}

// queue adds an event, unless it repeats the last unread one. A full queue ends with an overflow.
func (w *watcher) queue(number int, event, cookie uint32, name string) {
	if len(w.unread) >= mostEvents {
		number, event, cookie, name = -1, IN_Q_OVERFLOW, 0, ""
	}
	if name != "" {
		name += string(make([]byte, SizeofInotifyEvent-len(name)%SizeofInotifyEvent))
	}
	var header []byte
	for _, field := range []uint32{uint32(number), event, cookie, uint32(len(name))} {
		header = byteorder.LEAppendUint32(header, field)
	}
	if encoded := string(header) + name; len(w.unread) == 0 || w.unread[len(w.unread)-1] != encoded {
		w.unread = append(w.unread, encoded)
		kernelChanged.Broadcast()
		runtime.WasmatrixReady(w.fd)
	}
}

func (w *watcher) read(b []byte) (n int, err error) {
	kernel.Lock()
	defer kernel.Unlock()
	for len(w.unread) == 0 {
		if w.nonblocking {
			return 0, EAGAIN
		}
		kernelChanged.Wait()
	}
	for ; len(w.unread) > 0 && len(w.unread[0]) <= len(b)-n; w.unread = w.unread[1:] {
		n += copy(b[n:], w.unread[0])
	}
	if n == 0 {
		return 0, EINVAL
	}
	return n, nil
}

// leave ends the watch of a file.
func (w *watcher) leave(f *watchedFile) {
	w.queue(f.watches[w].number, IN_IGNORED, 0, "")
	delete(w.files, f.watches[w].number)
	if delete(f.watches, w); len(f.watches) == 0 {
		f.forget()
	}
}

// close ends all watches of a watcher, which may be nil.
func (w *watcher) close() {
	if w != nil {
		for _, f := range w.files {
			w.leave(f)
		}
	}
}
