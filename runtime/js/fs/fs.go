package jsfs

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Functions are those that host.ts declares.
var Functions = native.Functions{
	"fsOpen": atPath(open), "fsClose": ofFile(closeFile), "fsRead": ofFile(read), "fsWrite": ofFile(write), "fsLoad": ofFile(load),
	"fsResize": ofFile(func(c *native.Call, f *file) (any, error) { return nil, f.SetSize(int64(c.Int(1))) }),
	"fsSync":   ofFile(func(c *native.Call, f *file) (any, error) { return nil, f.Sync(c.Ctx) }),
	"fsInfo":   ofFile(func(c *native.Call, f *file) (any, error) { return describe(c, f.Info()), nil }),
	"fsTouch":  ofFile(touch), "fsList": ofFile(list), "fsChange": atPath(change),
	"fsLookup": atPath(func(c *native.Call, root *files.File, path string) (any, error) {
		info, err := root.Lookup(path, c.Bool(1))
		return describe(c, info), err
	}),
	"fsSpace": atPath(func(_ *native.Call, root *files.File, path string) (any, error) {
		if path == "" { // Space would describe the root
			return nil, files.ErrNotExist
		}
		s, err := root.Space(path)
		return []any{s.Bytes, s.FreeBytes, s.Names, s.FreeNames}, err
	}),
	"fsRealPath": atPath(func(c *native.Call, _ *files.File, path string) (any, error) { return c.Files().RealPath(path) }),
	"fsReadLink": atPath(func(_ *native.Call, root *files.File, path string) (any, error) { return root.ReadLink(path) }),
}

// The flags of open, as on Linux.
const (
	writeOnly, readWrite, create, exclusive       = 0o1, 0o2, 0o100, 0o200
	truncate, appends, syncs, directory, noFollow = 0o1000, 0o2000, 0o10000, 0o200000, 0o400000
)

// file is an open file.
type file struct {
	*files.File

	flags    int
	position int64
	users    int // how many descriptors share it
}

// descriptors are the open files of a run.
type descriptors struct {
	native.Handles[*file]

	guest native.Guest // nil before the first one
}

// firstDescriptor leaves room for those of input and output.
const firstDescriptor = 3

// Close closes all files.
func (all *descriptors) Close() {
	if len(all.All) == 0 {
		return
	}
	all.guest.AbandonFiles(func() {
		for _, f := range all.All {
			if f.users--; f.users == 0 {
				f.Abandon()
			}
		}
	})
}

var (
	codes = map[files.Error]string{
		files.ErrNotExist: "ENOENT", files.ErrExist: "EEXIST", files.ErrNotDirectory: "ENOTDIR", files.ErrIsDirectory: "EISDIR",
		files.ErrNotEmpty: "ENOTEMPTY", files.ErrLoop: "ELOOP", files.ErrNameTooLong: "ENAMETOOLONG", files.ErrNotUTF8: "EILSEQ",
		files.ErrInvalid: "EINVAL", files.ErrNotPermitted: "EPERM", files.ErrTooLarge: "EFBIG", files.ErrNoSpace: "ENOSPC",
		files.ErrTooManyOpen: "EMFILE", files.ErrBusy: "EBUSY", files.ErrReadOnly: "EROFS", files.ErrOtherDevice: "EXDEV",
	}
	errDescriptor = native.Coded("EBADF", "bad file descriptor")
)

func coded[T any](result T, err error) (T, error) {
	if err == nil || errors.As(err, new(*native.Error)) {
		return result, err
	}
	cause, _ := errors.AsType[files.Error](err)
	if cause == files.ErrExist {
		return result, native.Coded("EEXIST", "file already exists")
	}
	return result, native.Coded(cmp.Or(codes[cause], "EIO"), "%v", err)
}

// atPath adapts a function whose first argument is an absolute path.
func atPath(f func(c *native.Call, root *files.File, path string) (any, error)) native.Function {
	return func(c *native.Call) (any, error) {
		c.Files().UseLinuxPaths()
		root := c.Files().Root()
		defer root.Close()
		return coded(f(c, root, relative(c.Text(0))))
	}
}

func relative(path string) string {
	if path == "" {
		return ""
	}
	return cmp.Or(strings.TrimLeft(path, "/"), ".")
}

// ofFile adapts a function whose first argument is a descriptor.
func ofFile(f func(*native.Call, *file) (any, error)) native.Function {
	return func(c *native.Call) (any, error) {
		if found := native.State[descriptors](c.Run).All[c.Int(0)-firstDescriptor]; found != nil {
			c.Files()
			return coded(f(c, found))
		}
		return nil, errDescriptor
	}
}

func open(c *native.Call, root *files.File, path string) (_ any, err error) {
	f := &file{flags: c.Int(1), users: 1}
	if f.File, err = root.Open(path, files.How{
		Follow: !f.has(noFollow), Create: f.has(create), Exclusive: f.has(exclusive), Directory: f.has(directory),
		Truncate: f.has(truncate),
	}); err != nil {
		return nil, err
	}
	switch kind := f.Info().Kind; {
	case kind == files.Link:
		err = files.ErrLoop
	case kind == files.Directory && f.has(writeOnly|readWrite):
		err = files.ErrIsDirectory
	default:
		all := native.State[descriptors](c.Run)
		all.guest = c.Guest
		return firstDescriptor + all.Add(f), nil
	}
	f.Close()
	return nil, err
}

func (f *file) has(flags int) bool { return f.flags&flags != 0 }

func closeFile(c *native.Call, _ *file) (any, error) {
	native.State[descriptors](c.Run).remove(c.Int(0) - firstDescriptor)
	return nil, nil
}

// remove closes a descriptor, and the file with its last one.
func (all *descriptors) remove(number int) {
	f := all.All[number]
	if f == nil {
		return
	}
	delete(all.All, number)
	if f.users--; f.users == 0 {
		f.Close()
	}
}

// transfer reads or writes at a position, or at the file's own if that is negative.
// It expects to transfer a number of bytes.
func (f *file) transfer(do func([]byte, int64) (int, error), b []byte, position int, expected int64) (int, error) {
	if position >= 0 {
		return do(b, int64(position))
	}
	at := f.position
	f.position += expected // a child may use the descriptor while this guest waits for the volume
	n, err := do(b, at)
	if f.position == at+expected {
		f.position = at + int64(n)
	}
	return n, err
}

func read(c *native.Call, f *file) (any, error) { return f.read(c.Bytes(1), c.Int(2)) }

func (f *file) read(b []byte, position int) (int, error) {
	if f.users == 0 || f.has(writeOnly) {
		return 0, errDescriptor
	}
	return f.transfer(f.Read, b, position, max(0, min(int64(len(b)), f.Info().Size-f.position)))
}

func load(c *native.Call, f *file) (any, error) {
	position, done := int64(c.Int(1)), make(chan error, 1)
	if position < 0 {
		position = f.position
	}
	if !f.Load(position, int64(c.Int(2)), func(err error) { done <- err }) {
		return nil, nil
	}
	return native.Later(func(ctx context.Context) (any, error) {
		select {
		case err := <-done:
			return coded[any](nil, err)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}), nil
}

func write(c *native.Call, f *file) (any, error) { return f.write(c.Ctx, c.Bytes(1), c.Int(2)) }

func (f *file) write(ctx context.Context, b []byte, position int) (int, error) {
	if f.users == 0 || !f.has(writeOnly|readWrite) {
		return 0, errDescriptor
	}
	var n int
	var err error
	if f.has(appends) {
		n, f.position, err = f.Append(b)
	} else {
		n, err = f.transfer(f.Write, b, position, int64(len(b)))
	}
	if err == nil && f.has(syncs) {
		err = f.Sync(ctx)
	}
	return n, err
}

func touch(c *native.Call, f *file) (any, error) {
	return nil, f.SetTimes(int64(c.Int(1))*1e3, int64(c.Int(2))*1e3)
}

// describe returns the Info of host.ts. Servers make an ETag of a file's size and time, so a file
// that was packed without a time gets that of the deploy.
func describe(c *native.Call, i files.Info) []any {
	if i.Changed == 0 {
		deployed := c.Files().Deployed()
		i.Accessed, i.Modified, i.Changed = deployed, deployed, deployed
	}
	if i.Created == 0 {
		i.Created = min(i.Modified, c.Files().Deployed())
	}
	return []any{
		int(i.Kind), i.Size, int64(i.Inode), int64(i.Links), i.Accessed / 1e3, i.Modified / 1e3, i.Changed / 1e3, i.Created / 1e3,
	}
}

func list(c *native.Call, f *file) (any, error) {
	var entries []any
	size := 0
	err := f.List(0, func(e files.Entry) bool {
		entries, size = append(entries, []any{e.Name, int(e.Kind)}), size+len(e.Name)+100
		c.Grown(size)
		return true
	})
	return entries, err
}

// change makes a system call with a path, its name, and perhaps a second path.
func change(c *native.Call, root *files.File, path string) (any, error) {
	switch c.Text(1) {
	case "mkdir":
		return nil, root.Mkdir(path)
	case "rmdir":
		return nil, root.RemoveDirectory(path)
	case "unlink":
		return nil, root.Remove(path)
	case "rename":
		return nil, root.Rename(path, root, relative(c.Text(2)))
	case "link":
		return nil, root.Link(path, root, relative(c.Text(2)))
	case "symlink":
		return nil, root.Symlink(c.Text(2), path)
	}
	return nil, files.ErrInvalid
}
