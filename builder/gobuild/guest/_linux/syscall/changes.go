package syscall

import (
	"internal/bytealg"
	"slices"
	"unsafe"
)

// The functions here report changes to inotify. Without watches, they ask the node for nothing.

// workingDirectory stands for the descriptor of that directory.
const workingDirectory = -100

func Unlink(path string) error {
	return WasmatrixRemove(workingDirectory, path, func() error { return wasiUnlink(path) })
}

func Rmdir(path string) error {
	return WasmatrixRemove(workingDirectory, path, func() error { return wasiRmdir(path) })
}

func Link(target, path string) error {
	return WasmatrixCreate(workingDirectory, path, func() error { return wasiLink(target, path) })
}

func Symlink(target, path string) error {
	return WasmatrixCreate(workingDirectory, path, func() error { return wasiSymlink(target, path) })
}

func Rename(from, to string) error {
	return WasmatrixRename(workingDirectory, from, workingDirectory, to, func() error { return wasiRename(from, to) })
}

func UtimesNano(path string, times []Timespec) error {
	return WasmatrixChanged(workingDirectory, path, true, wasiUtimesNano(path, times))
}

// WasmatrixCreate makes a call that adds a path to a directory.
func WasmatrixCreate(dir int, path string, call func() error) error {
	kernel.Lock()
	defer kernel.Unlock()
	err := call()
	if err == nil {
		reportCreation(dir, path)
	}
	return err
}

func reportCreation(dir int, path string) {
	if len(watchedFiles) > 0 {
		st := statAt(dir, path, false)
		watchedFiles[st.Ino].report(IN_ATTRIB, 0, "") // it has one more link
		entryAt(dir, path).change(st.Ino, IN_CREATE|st.eventFlag(), 0)
	}
}

// WasmatrixRemove makes a call that removes a path from a directory.
func WasmatrixRemove(dir int, path string, call func() error) error {
	kernel.Lock()
	defer kernel.Unlock()
	if len(watchedFiles) == 0 {
		return call()
	}
	e, st := entryAt(dir, path), statAt(dir, path, false)
	if err := call(); err != nil {
		return err
	}
	st.reportLostLink()
	e.change(0, IN_DELETE|st.eventFlag(), 0)
	return nil
}

// renames numbers the pairs of events that belong together.
var renames uint32

// WasmatrixRename makes a call that moves a file.
func WasmatrixRename(fromDir int, from string, toDir int, to string, call func() error) error {
	kernel.Lock()
	defer kernel.Unlock()
	if len(watchedFiles) == 0 {
		return call()
	}
	source, moved := entryAt(fromDir, from), statAt(fromDir, from, false)
	target, replaced := entryAt(toDir, to), statAt(toDir, to, false)
	if err := call(); err != nil || moved.Ino == replaced.Ino {
		return err
	}
	renames++
	source.change(0, IN_MOVED_FROM|moved.eventFlag(), renames)
	target.change(moved.Ino, IN_MOVED_TO|moved.eventFlag(), renames)
	watchedFiles[moved.Ino].report(IN_MOVE_SELF, 0, "")
	replaced.reportLostLink()
	return nil
}

// WasmatrixChanged returns the result of a call that sets attributes, and reports its success. An
// empty path stands for the descriptor itself.
func WasmatrixChanged(fd int, path string, follow bool, result error) error {
	if result == nil && len(watchedFiles) > 0 {
		kernel.Lock()
		defer kernel.Unlock()
		st := statAt(fd, path, follow)
		reportChange(st.Ino, IN_ATTRIB|st.eventFlag())
	}
	return result
}

func (d *description) reportWrite() {
	if len(watchedFiles) > 0 {
		reportChange(d.inode(), IN_MODIFY)
	}
}

func (d *description) reportClose() {
	if len(watchedFiles) == 0 {
		return
	}
	if d.writes() {
		reportChange(d.inode(), IN_CLOSE_WRITE)
	}
	watchedFiles[d.inode()].endIfGone()
}

// reportChange gives an event to the watches of a file and of its directory.
func reportChange(inode uint64, event uint32) {
	for _, e := range slices.Clone(entriesOf[inode]) { // an event can end a watch
		e.dir.report(event, 0, e.name)
	}
	watchedFiles[inode].report(event, 0, "")
}

// reportLostLink takes the state of a file before it lost a name.
func (st *Stat_t) reportLostLink() {
	f := watchedFiles[st.Ino]
	if f == nil {
		return
	}
	if st.Filetype != FILETYPE_DIRECTORY {
		f.report(IN_ATTRIB, 0, "")
	}
	f.removed = st.Filetype == FILETYPE_DIRECTORY || st.Nlink <= 1
	f.endIfGone()
}

func (st *Stat_t) eventFlag() uint32 {
	if st.Filetype == FILETYPE_DIRECTORY {
		return IN_ISDIR
	}
	return 0
}

// statAt describes a path in a directory, or the descriptor if the path is empty. A missing file
// has the inode 0.
func statAt(fd int, path string, follow bool) (st Stat_t) {
	if fd == workingDirectory {
		fd, path = resolve(path)
	}
	var flags lookupflags
	if follow {
		flags = LOOKUP_SYMLINK_FOLLOW
	}
	if path == "" {
		wasiFstat(fd, &st)
	} else {
		path_filestat_get(int32(fd), flags, unsafe.StringData(path), size(len(path)), unsafe.Pointer(&st))
	}
	return st
}

// entry is a name in a directory.
type entry struct {
	dir  *watchedFile // nil if the directory has no watches
	name string
}

// entriesOf holds the entries of watched directories by inode. So a write finds the name of its
// file, even if the file was opened before the watch, through a symbolic link, or by another name.
var entriesOf = map[uint64][]entry{}

func entryAt(dir int, path string) entry {
	for isDir(path) {
		path = path[:len(path)-1]
	}
	name := bytealg.LastIndexByteString(path, '/') + 1
	return entry{watchedFiles[statAt(dir, path[:name]+".", true).Ino], path[name:]}
}

// change is like set, and reports an event.
func (e entry) change(inode uint64, event, cookie uint32) {
	if e.dir != nil && len(e.dir.watches) > 0 {
		e.set(inode)
		e.dir.report(event, cookie, e.name)
	}
}

// set gives the entry its file. The inode 0 removes the entry.
func (e entry) set(inode uint64) {
	old := e.dir.entries[e.name]
	entriesOf[old] = slices.DeleteFunc(entriesOf[old], func(other entry) bool { return other == e })
	if len(entriesOf[old]) == 0 {
		delete(entriesOf, old)
	}
	if delete(e.dir.entries, e.name); inode != 0 {
		e.dir.entries[e.name], entriesOf[inode] = inode, append(entriesOf[inode], e)
	}
}
