package preview1

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// File types.
const typeBlockDevice, typeDirectory, typeRegular, typeSocket, typeLink = 1, 3, 4, 6, 7

var fileTypes = [...]byte{files.Regular: typeRegular, files.Directory: typeDirectory, files.Link: typeLink}

// Rights. Programs look at them before they ask for less.
const (
	rightRead, rightSeek, rightTell, rightWrite = 1 << 1, 1 << 2, 1 << 5, 1 << 6

	// All that concern files: data sync, read, seek, set flags, sync, tell, write, advise, allocate,
	// status, set size, set times, poll.
	fileRights = 1<<9 - 1 | 7<<21 | 1<<27
	// All that concern directories: create directory, create file, link, open, read directory, read
	// link, rename, path status, set path times, status, set times, symlink, remove, unlink. Without
	// the right to set the size by path, programs truncate files when they open them.
	directoryRights = 1<<9 | 1<<10 | 1<<11 | 1<<12 | 1<<13 | 1<<14 | 1<<15 | 1<<16 | 1<<17 | 1<<18 | 1<<20 | 1<<21 | 1<<23 |
		1<<24 | 1<<25 | 1<<26
)

// descriptorStatus implements fd_fdstat_get.
func descriptorStatus(c *call) error {
	d, err := c.get(c.number(0))
	if err != nil {
		return err
	}
	b, err := c.bytes(c.number(1), 24)
	if err != nil {
		return err
	}
	clear(b)
	kind, rights, inherited := byte(typeRegular), uint64(fileRights), uint64(0)
	switch {
	case d.socket != nil:
		kind, rights = typeSocket, rights&^(rightSeek|rightTell)
	case d.file == nil: // not a terminal, so programs print no colors
		kind, rights = typeBlockDevice, rights&^(rightSeek|rightTell)
	case d.isDirectory():
		kind, rights, inherited = typeDirectory, directoryRights, directoryRights|fileRights
	}
	if !d.reads {
		rights &^= rightRead
	}
	if !d.writes {
		rights &^= rightWrite
	}
	b[0] = kind
	binary.LittleEndian.PutUint16(b[2:], d.flags)
	binary.LittleEndian.PutUint64(b[8:], rights)
	binary.LittleEndian.PutUint64(b[16:], inherited)
	return nil
}

func setFlags(c *call) error {
	d, err := c.get(c.number(0))
	if err != nil {
		return err
	}
	if c.number(1) > allFlags {
		return errInvalid
	}
	if d.file != nil || d.socket != nil {
		d.flags = uint16(c.number(1))
	}
	return nil
}

func setRights(c *call) error {
	if _, err := c.get(c.number(0)); err != nil {
		return err
	}
	return errNotSupported
}

// putInfo writes the status of a file. The mode goes into the padding after the type.
func (c *call) putInfo(arg int, kind byte, info files.Info) error {
	b, err := c.bytes(c.number(arg), 64)
	if err != nil {
		return err
	}
	const device = 1 // of all files
	for n, value := range [...]uint64{
		device, info.Inode, uint64(kind) | uint64(info.Mode)<<16, info.Links, uint64(info.Size),
		uint64(info.Accessed), uint64(info.Modified), uint64(info.Changed),
	} {
		binary.LittleEndian.PutUint64(b[8*n:], value)
	}
	return nil
}

// fileStatus implements fd_filestat_get.
func fileStatus(c *call) error {
	d, err := c.get(c.number(0))
	if err != nil {
		return err
	}
	if d.socket != nil {
		return c.putInfo(1, typeSocket, files.Info{Links: 1})
	}
	if d.file == nil {
		return c.putInfo(1, typeBlockDevice, files.Info{Links: 1})
	}
	info := d.file.Info()
	return c.putInfo(1, fileTypes[info.Kind], info)
}

func setSize(c *call) error {
	f, err := c.regular(0)
	if err != nil {
		return err
	}
	if d, _ := c.get(c.number(0)); !d.writes {
		return errInvalid
	}
	return f.SetSize(sizeOf(c.args[1]))
}

// sizeOf converts a size. Those that are too large for an int64 are too large for any file.
func sizeOf(size uint64) int64 { return int64(min(size, math.MaxInt64)) }

func allocate(c *call) error {
	f, err := c.regular(0)
	if err != nil {
		return err
	}
	if d, _ := c.get(c.number(0)); !d.writes {
		return errBadDescriptor
	}
	at, size := sizeOf(c.args[1]), sizeOf(c.args[2])
	if size > math.MaxInt64-at {
		return errTooLarge
	}
	if at+size <= f.Info().Size {
		return nil
	}
	return f.SetSize(at + size)
}

func advise(c *call) error {
	if c.number(3) >= requestExtensions && c.IsProcess {
		return request(c)
	}
	if _, err := c.regular(0); err != nil {
		return err
	}
	if c.number(3) > 5 { // there are six kinds of advice
		return errInvalid
	}
	if d, _ := c.get(c.number(0)); c.number(3) == adviceWillNeed {
		return c.load(d, sizeOf(c.args[1]), sizeOf(c.args[2]), false)
	}
	return nil
}

func sync(c *call) error {
	d, err := c.get(c.number(0))
	if err != nil || d.file == nil {
		return err
	}
	return d.file.Sync(c.ctx)
}

func setTimes(c *call) error {
	d, err := c.get(c.number(0))
	if err != nil {
		return err
	}
	if d.file == nil {
		return errInvalid
	}
	accessed, modified, err := c.times(1)
	if err != nil {
		return err
	}
	return d.file.SetTimes(accessed, modified)
}

// times returns the times in three arguments: two times and flags.
func (c *call) times(first int) (accessed, modified int64, err error) {
	const setAccessed, accessedNow, setModified, modifiedNow = 1, 2, 4, 8
	one := func(given uint64, flags uint32) (int64, error) {
		switch flags {
		case 0:
			return files.Unchanged, nil
		case setAccessed:
			return int64(min(given, math.MaxInt64)), nil
		case accessedNow:
			return time.Now().UnixNano(), nil
		}
		return 0, errInvalid
	}
	flags := c.number(first + 2)
	if flags >= 2*modifiedNow {
		return 0, 0, errInvalid
	}
	if accessed, err = one(c.args[first], flags&(setAccessed|accessedNow)); err != nil {
		return 0, 0, err
	}
	modified, err = one(c.args[first+1], flags&(setModified|modifiedNow)/setModified)
	return accessed, modified, err
}

// mountStatus implements fd_prestat_get, with which programs find the directories that are open
// from the start.
func mountStatus(c *call) error {
	d, err := c.get(c.number(0))
	if err != nil {
		return err
	}
	if d.mount == "" {
		return errBadDescriptor
	}
	return c.putLong(1, uint64(len(d.mount))<<32)
}

func mountName(c *call) error {
	d, err := c.get(c.number(0))
	if err != nil {
		return err
	}
	switch size := c.number(2); {
	case d.mount == "":
		return errBadDescriptor
	case uint64(size) < uint64(len(d.mount)):
		return errNameTooLong
	}
	b, err := c.bytes(c.number(1), uint32(len(d.mount)))
	copy(b, d.mount)
	return err
}

func renumber(c *call) error {
	from, to := c.number(0), c.number(1)
	d, err := c.get(from)
	if err != nil {
		return err
	}
	if _, err := c.get(to); err != nil || from == to {
		return err
	}
	if err := c.close(to); err != nil {
		return err
	}
	c.open[to], c.open[from] = d, nil
	return nil
}

// readDirectory implements fd_readdir. It fills the buffer, with an incomplete entry at the end if
// necessary, so that the guest knows that there are more.
func readDirectory(c *call) error {
	d, err := c.get(c.number(0))
	if err != nil {
		return err
	}
	if !d.isDirectory() {
		return errNotDirectory
	}
	to, err := c.bytes(c.number(1), c.number(2))
	if err != nil {
		return err
	}
	const own = 2 // "." and "..", before the others
	used, from := 0, c.args[3]
	if from == 0 || d.listing == nil {
		d.listing = d.file.Listing()
	}
	emit := func(next, inode uint64, kind byte, name string) bool {
		var head [24]byte
		binary.LittleEndian.PutUint64(head[:], next)
		binary.LittleEndian.PutUint64(head[8:], inode)
		binary.LittleEndian.PutUint32(head[16:], uint32(len(name)))
		head[20] = kind
		used += copy(to[used:], head[:])
		used += copy(to[used:], name)
		return used < len(to)
	}
	more := used < len(to)
	if more && from == 0 {
		more = emit(1, d.file.Info().Inode, typeDirectory, ".")
	}
	if more && from <= 1 {
		more = emit(own, d.file.Parent(), typeDirectory, "..")
	}
	if more {
		err = d.listing.List(max(from, own)-own, func(e files.Entry) bool {
			return emit(e.Next+own, e.Inode, fileTypes[e.Kind], e.Name)
		})
	}
	if err != nil {
		return err
	}
	return c.put(4, uint32(used))
}
