package main

import (
	"context"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// file is a regular file, a socket or a directory. Its exported methods implement the system calls
// of the same names for package fs, which keeps the current names of a directory.
type file struct {
	fs.Inode

	disk        *disk
	mode, links uint32
	modified    time.Time
	content     content
	counted     int64   // its share of disk.used
	stored      names   // of a directory, at its last sync
	unsynced    []names // the later changes, each of which is atomic
}

var _ fs.NodeCreater = (*file)(nil)

// names holds entries of a directory. In a change, nil removes the name.
type names map[string]*file

func (n names) apply(change names) {
	for name, f := range change {
		if f == nil {
			delete(n, name)
		} else {
			n[name] = f
		}
	}
}

const openFlags = fuse.FOPEN_KEEP_CACHE | fuse.FOPEN_NOFLUSH

func (d *disk) newFile(mode uint32) *file {
	return &file{disk: d, mode: mode, links: 1, modified: time.Now(), content: newContent(image{}), stored: names{}}
}

// OnAdd shows the names that have survived a power failure.
func (f *file) OnAdd(ctx context.Context) {
	for name, child := range f.stored {
		f.AddChild(name, f.NewPersistentInode(ctx, child, fs.StableAttr{Mode: child.mode}), false)
	}
}

func (f *file) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	free := uint64(max(0, f.disk.limit-f.disk.used))
	*out = fuse.StatfsOut{Blocks: uint64(f.disk.size), Bfree: free, Bavail: free, Bsize: pageSize, Frsize: pageSize, NameLen: 255}
	return 0
}

func (f *file) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	f.describe(&out.Attr)
	return 0
}

func (f *file) Setattr(ctx context.Context, _ fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	return f.disk.change(ctx, func() syscall.Errno {
		if mode, ok := in.GetMode(); ok {
			f.mode = f.mode&syscall.S_IFMT | mode
		}
		if size, ok := in.GetSize(); ok {
			f.content.truncate(int64(size))
			f.modified = time.Now()
			f.count()
		}
		if at, ok := in.GetMTime(); ok {
			f.modified = at
		}
		f.describe(&out.Attr)
		return 0
	})
}

func (f *file) Open(_ context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if flags&syscall.O_ACCMODE != syscall.O_RDONLY && f.disk.fault.change.result == syscall.EROFS {
		return nil, 0, syscall.EROFS
	}
	return nil, openFlags, 0
}

func (f *file) Read(ctx context.Context, _ fs.FileHandle, into []byte, at int64) (fuse.ReadResult, syscall.Errno) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if errno := f.disk.await(ctx, &f.disk.fault.read); errno != 0 {
		return nil, errno
	}
	return fuse.ReadResultData(f.content.read(into, at)), 0
}

func (f *file) Write(ctx context.Context, _ fs.FileHandle, data []byte, at int64) (uint32, syscall.Errno) {
	return uint32(len(data)), f.disk.change(ctx, func() syscall.Errno {
		if f.content.holes(at, int64(len(data))) > max(0, f.disk.limit-f.disk.used) {
			return syscall.ENOSPC
		}
		f.content.write(data, at)
		f.modified = time.Now()
		f.count()
		return 0
	})
}

func (f *file) Allocate(ctx context.Context, _ fs.FileHandle, at, length uint64, mode uint32) syscall.Errno {
	if mode&unix.FALLOC_FL_PUNCH_HOLE == 0 {
		return syscall.EOPNOTSUPP
	}
	return f.disk.change(ctx, func() syscall.Errno {
		f.content.punchHole(int64(at), int64(length))
		f.count()
		return 0
	})
}

func (f *file) Fsync(ctx context.Context, _ fs.FileHandle, _ uint32) syscall.Errno {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	errno := f.disk.await(ctx, &f.disk.fault.sync)
	if errno == syscall.EIO {
		clear(f.content.dirty) // as in Linux, the next sync succeeds without storing these pages
	}
	if errno == 0 {
		f.sync()
	}
	return errno
}

func (f *file) Mknod(ctx context.Context, name string, mode, _ uint32, out *fuse.EntryOut) (node *fs.Inode, errno syscall.Errno) {
	errno = f.disk.change(ctx, func() syscall.Errno {
		child := f.disk.newFile(mode)
		child.describe(&out.Attr)
		node = f.NewPersistentInode(ctx, child, fs.StableAttr{Mode: mode})
		f.record(names{name: child})
		return 0
	})
	return node, errno
}

func (f *file) Mkdir(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return f.Mknod(ctx, name, mode|syscall.S_IFDIR, 0, out)
}

func (f *file) Create(ctx context.Context, name string, _, mode uint32, out *fuse.EntryOut,
) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	node, errno := f.Mknod(ctx, name, mode, 0, out)
	return node, nil, openFlags, errno
}

func (f *file) Link(ctx context.Context, target fs.InodeEmbedder, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return target.EmbeddedInode(), f.disk.change(ctx, func() syscall.Errno {
		child := fileOf(target.EmbeddedInode())
		child.links++
		child.describe(&out.Attr)
		f.record(names{name: child})
		return 0
	})
}

func (f *file) Unlink(ctx context.Context, name string) syscall.Errno {
	return f.disk.change(ctx, func() syscall.Errno {
		errno := f.release(name)
		if errno == 0 {
			f.record(names{name: nil})
		}
		return errno
	})
}

func (f *file) Rmdir(ctx context.Context, name string) syscall.Errno { return f.Unlink(ctx, name) }

func (f *file) Rename(ctx context.Context, name string, parent fs.InodeEmbedder, newName string, flags uint32) syscall.Errno {
	if flags != 0 {
		return syscall.EINVAL
	}
	return f.disk.change(ctx, func() syscall.Errno {
		child, to := fileOf(f.GetChild(name)), fileOf(parent.EmbeddedInode())
		if errno := to.release(newName); errno != 0 {
			return errno
		}
		if to == f {
			f.record(names{name: nil, newName: child})
		} else {
			f.record(names{name: nil})
			to.record(names{newName: child})
		}
		return 0
	})
}

// release takes a link from the file that has a name in this directory, if there is one.
func (f *file) release(name string) syscall.Errno {
	node := f.GetChild(name)
	if node == nil {
		return 0
	}
	if len(node.Children()) > 0 {
		return syscall.ENOTEMPTY
	}
	child := fileOf(node)
	child.links--
	child.count()
	if child.links == 0 {
		child.ForgetPersistent()
	}
	return 0
}

func (f *file) record(change names) { f.unsynced, f.modified = append(f.unsynced, change), time.Now() }

// count updates the disk's used space. A deleted file takes none, even while it is open.
func (f *file) count() {
	f.disk.used -= f.counted
	f.counted = int64(len(f.content.cached.pages)) * int64(min(f.links, 1))
	f.disk.used += f.counted
}

func (f *file) describe(a *fuse.Attr) {
	a.Ino = f.StableAttr().Ino // Linux finds the listener of a socket by it
	a.Mode, a.Nlink, a.Size = f.mode, f.links, uint64(f.content.cached.size)
	a.Blksize, a.Blocks = pageSize, uint64(f.counted)*pageSize/sectorSize
	a.SetTimes(&f.modified, &f.modified, &f.modified)
}

func (f *file) sync() {
	f.content.sync()
	for _, change := range f.unsynced {
		f.stored.apply(change)
	}
	f.unsynced = nil
}

func (f *file) syncAll() {
	f.sync()
	for _, child := range f.stored {
		child.syncAll()
	}
}

// afterPowerFailure returns a new tree with what was synced, and the changes that kept chooses.
// Hard links become copies.
func (f *file) afterPowerFailure(kept func() bool) *file {
	left := f.disk.newFile(f.mode)
	left.modified, left.content, left.stored = f.modified, newContent(f.content.torn(kept)), maps.Clone(f.stored)
	left.count()
	for _, change := range f.unsynced {
		if kept() {
			left.stored.apply(change)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(left.stored)) {
		left.stored[name] = left.stored[name].afterPowerFailure(kept)
	}
	return left
}

func fileOf(node *fs.Inode) *file { return node.Operations().(*file) }
