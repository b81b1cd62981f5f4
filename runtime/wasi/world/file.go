package world

import (
	"context"
	"errors"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// Flags of descriptors, of opening files, and of paths.
const (
	// C libraries open directories without canChange, but change them, as POSIX allows it. So no
	// operation needs it.
	canRead, canWrite, canChange                     = 1, 2, 1 << 5
	openCreate, openDirectory, openNew, openTruncate = 1, 2, 4, 8
	followLink                                       = 1
)

// shared is an open file that descriptors and streams share.
type shared struct {
	*files.File
	users int
}

func share(f *files.File) *shared { return &shared{f, 1} }

func (s *shared) use() *shared {
	s.users++
	return s
}

func (s *shared) release() {
	if s == nil {
		return
	}
	if s.users--; s.users == 0 {
		s.Close()
	}
}

// Descriptor is an open file or directory.
type Descriptor struct {
	*shared
	flags uint64
}

// Input returns a stream that reads from a position. Its Err is set unless the file is open for
// reading.
func (d *Descriptor) Input(g *Guest, at uint64) *Input {
	if err := d.allows(canRead); err != nil {
		return &Input{Err: err}
	}
	return &Input{file: d.use(), at: int64(at), reader: g}
}

// Output returns a stream that writes from a position. Its Err is set unless the file is open for
// writing.
func (d *Descriptor) Output(at uint64) *Output {
	if err := d.allows(canWrite); err != nil {
		return &Output{Err: err}
	}
	return &Output{file: d.use(), at: int64(at)}
}

// Append is like Output, but the stream always writes at the end of the file.
func (d *Descriptor) Append() *Output {
	o := d.Output(0)
	o.append = true
	return o
}

// ReadAt reads from a position, if the file is open for that.
func (d *Descriptor) ReadAt(b []byte, at uint64) (int, error) {
	if err := d.allows(canRead); err != nil {
		return 0, err
	}
	return d.Read(b, int64(at))
}

// WriteAt writes at a position, if the file is open for that.
func (d *Descriptor) WriteAt(b []byte, at uint64) (int, error) {
	if err := d.allows(canWrite); err != nil {
		return 0, err
	}
	return d.Write(b, int64(at))
}

// Entries returns the names in a directory.
func (d *Descriptor) Entries() (*Entries, error) {
	if d.Info().Kind != files.Directory {
		return nil, files.ErrNotDirectory
	}
	return &Entries{shared: d.use(), listing: d.Listing()}, nil
}

// Drop closes the descriptor.
func (d *Descriptor) Drop(context.Context) { d.release() }

// Entries is a stream of the names in a directory.
type Entries struct {
	*shared
	listing *files.Listing
	next    uint64
}

// Drop closes the stream.
func (e *Entries) Drop(context.Context) { e.release() }

// errorCodes are the cases of wasi:filesystem's error-code.
var errorCodes = map[files.Error]int{
	files.ErrNotExist: 20, files.ErrExist: 7, files.ErrNotDirectory: 24, files.ErrIsDirectory: 14, files.ErrNotEmpty: 25,
	files.ErrLoop: 15, files.ErrNameTooLong: 18, files.ErrNotUTF8: 9, files.ErrInvalid: 12, files.ErrNotPermitted: 31,
	files.ErrTooLarge: 8, files.ErrNoSpace: 23, files.ErrTooManyOpen: 22, files.ErrIO: 13,
}

const errBadDescriptor, errIO = 3, 13

// errNotOpen means that a file was not opened for an operation.
var errNotOpen = errors.New("the file is not open for this")

func codeOf(err error) int {
	if f, isFile := errors.AsType[files.Error](err); isFile {
		return errorCodes[f]
	}
	if errors.Is(err, errNotOpen) {
		return errBadDescriptor
	}
	return errIO
}

// SetFileError writes an error-code of wasi:filesystem. WASI 0.3 has the same ones, except for the
// one before all that occur here, and calls them a variant.
func SetFileError(to abi.Slot, err error) { setShifted(to, codeOf(err)) }

func setShifted(to abi.Slot, which int) {
	if to.Type().Kind == abi.Variant {
		which--
	}
	to.SetCase(which)
}

// done returns the result of an operation. set writes its value, and may be nil.
func (c Call) done(err error, set func(abi.Slot)) { c.Return(err, SetFileError, set) }

func (c Call) self() *Descriptor { return c.Arg(0).Object().(*Descriptor) }

func (c Call) path(arg int) string { return c.Arg(arg).Text(MaxText) }

// follow returns whether to follow a symbolic link at the end of a path. These flags are always the
// second argument.
func (c Call) follow() bool { return c.Arg(1).Uint()&followLink != 0 }

// position returns an argument that is a size or position in a file. If it exceeds what files can
// have, it becomes negative, which is invalid.
func (c Call) position(arg int) int64 { return int64(c.Arg(arg).Uint()) }

var fileFunctions = Functions{
	"wasi:filesystem/preopens#get-directories": func(c Call) {
		if c.Files == nil {
			c.Result().SetLen(0)
			return
		}
		root := c.Result().SetLen(1).At(0)
		root.Field(0).SetObject(&Descriptor{share(c.Files.Root()), canRead | canChange})
		root.Field(1).SetText("/")
	},
	"wasi:filesystem/types#[method]descriptor.advise": func(c Call) {
		var err error
		if c.self().Info().Kind == files.Directory {
			err = errNotOpen
		}
		c.done(err, nil)
	},
	"wasi:filesystem/types#[method]descriptor.sync-data": syncFile,
	"wasi:filesystem/types#[method]descriptor.sync":      syncFile,
	"wasi:filesystem/types#[method]descriptor.get-flags": func(c Call) {
		d := c.self()
		c.done(nil, func(to abi.Slot) { to.SetUint(d.flags) })
	},
	"wasi:filesystem/types#[method]descriptor.get-type": func(c Call) {
		d := c.self()
		c.done(nil, func(to abi.Slot) { setKind(to, d.Info().Kind) })
	},
	"wasi:filesystem/types#[method]descriptor.set-size": func(c Call) {
		d, size := c.self(), c.position(1)
		err := d.allows(canWrite)
		if err == nil {
			err = d.SetSize(size)
		}
		c.done(err, nil)
	},
	"wasi:filesystem/types#[method]descriptor.set-times": func(c Call) {
		d := c.self()
		accessed, modified, err := newTimes(c.Arg(1), c.Arg(2))
		if err == nil {
			err = d.SetTimes(accessed, modified)
		}
		c.done(err, nil)
	},
	"wasi:filesystem/types#[method]descriptor.create-directory-at": func(c Call) {
		c.done(c.self().Mkdir(c.path(1)), nil)
	},
	"wasi:filesystem/types#[method]descriptor.stat": func(c Call) {
		d := c.self()
		c.done(nil, func(to abi.Slot) { setInfo(to, d.Info()) })
	},
	"wasi:filesystem/types#[method]descriptor.stat-at": func(c Call) {
		info, err := c.self().Lookup(c.path(2), c.follow())
		c.done(err, func(to abi.Slot) { setInfo(to, info) })
	},
	"wasi:filesystem/types#[method]descriptor.set-times-at": func(c Call) {
		d, path := c.self(), c.path(2)
		accessed, modified, err := newTimes(c.Arg(3), c.Arg(4))
		if err == nil {
			err = d.SetTimesAt(path, c.follow(), accessed, modified)
		}
		c.done(err, nil)
	},
	"wasi:filesystem/types#[method]descriptor.link-at": func(c Call) {
		from, to := c.self(), c.Arg(3).Object().(*Descriptor)
		if c.follow() {
			c.done(files.ErrInvalid, nil)
			return
		}
		c.done(from.Link(c.path(2), to.File, c.path(4)), nil)
	},
	"wasi:filesystem/types#[method]descriptor.open-at": openFile,
	"wasi:filesystem/types#[method]descriptor.readlink-at": func(c Call) {
		target, err := c.self().ReadLink(c.path(1))
		c.done(err, func(to abi.Slot) { to.SetText(target) })
	},
	"wasi:filesystem/types#[method]descriptor.remove-directory-at": func(c Call) {
		c.done(c.self().RemoveDirectory(c.path(1)), nil)
	},
	"wasi:filesystem/types#[method]descriptor.rename-at": func(c Call) {
		from, to := c.self(), c.Arg(2).Object().(*Descriptor)
		c.done(from.Rename(c.path(1), to.File, c.path(3)), nil)
	},
	"wasi:filesystem/types#[method]descriptor.symlink-at": func(c Call) {
		c.done(c.self().Symlink(c.path(1), c.path(2)), nil)
	},
	"wasi:filesystem/types#[method]descriptor.unlink-file-at": func(c Call) {
		c.done(c.self().Remove(c.path(1)), nil)
	},
	"wasi:filesystem/types#[method]descriptor.is-same-object": func(c Call) {
		a, b := c.self(), c.Arg(1).Object().(*Descriptor)
		c.Result().SetBool(a.Info().Inode == b.Info().Inode)
	},
	"wasi:filesystem/types#[method]descriptor.metadata-hash": func(c Call) {
		d := c.self()
		c.done(nil, func(to abi.Slot) { setHash(to, d.Info()) })
	},
	"wasi:filesystem/types#[method]descriptor.metadata-hash-at": func(c Call) {
		info, err := c.self().Lookup(c.path(2), c.follow())
		c.done(err, func(to abi.Slot) { setHash(to, info) })
	},
}

// allows returns an error if a descriptor is not open for an operation.
func (d *Descriptor) allows(what uint64) error {
	if d.flags&what == 0 {
		return errNotOpen
	}
	return nil
}

func syncFile(c Call) { c.done(c.self().Sync(c.Context), nil) }

func openFile(c Call) {
	d, open, flags := c.self(), c.Arg(3).Uint(), c.Arg(4).Uint()
	if d.Info().Kind != files.Directory {
		c.done(files.ErrNotDirectory, nil)
		return
	}
	f, err := d.Open(c.path(2), files.How{
		Follow: c.follow(), Create: open&openCreate != 0, Exclusive: open&openNew != 0, Directory: open&openDirectory != 0,
		Truncate: open&openTruncate != 0,
	})
	if err == nil && f.Info().Kind == files.Directory && flags&canWrite != 0 {
		f.Close()
		err = files.ErrIsDirectory
	}
	if flags&canWrite == 0 {
		flags |= canRead
	}
	if open&openCreate != 0 && open&openDirectory == 0 {
		flags |= canWrite
	}
	if err == nil && f.Info().Kind != files.Directory {
		flags &^= canChange
	}
	c.done(err, func(to abi.Slot) { to.SetObject(&Descriptor{share(f), flags}) })
}

// Next returns the next entry, or nil after the last one.
func (e *Entries) Next() (next *files.Entry, err error) {
	err = e.listing.List(e.next, func(f files.Entry) bool {
		next, e.next = &f, f.Next
		return false
	})
	return next, err //nolint:wrapcheck // the guest gets it
}

// SetEntry writes a directory-entry.
func SetEntry(to abi.Slot, e *files.Entry) {
	setKind(to.Field(0), e.Kind)
	to.Field(1).SetText(e.Name)
}

// setKind writes a descriptor-type.
func setKind(to abi.Slot, k files.Kind) {
	which := 6 // a regular file
	switch k {
	case files.Directory:
		which = 3
	case files.Link:
		which = 5
	}
	setShifted(to, which)
}

func setInfo(to abi.Slot, info files.Info) {
	setKind(to.Field(0), info.Kind)
	to.Field(1).SetUint(info.Links)
	to.Field(2).SetUint(uint64(info.Size))
	for i, at := range []int64{info.Accessed, info.Modified, info.Changed} {
		SetTime(to.Field(3+i).SetCase(abi.Some), at)
	}
}

func setHash(to abi.Slot, info files.Info) {
	to.Field(0).SetUint(info.Inode) // C libraries use this half as the number of the file
	to.Field(1).SetUint(uint64(info.Modified) ^ uint64(info.Size)<<32)
}
