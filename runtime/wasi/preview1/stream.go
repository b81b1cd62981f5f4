package preview1

import (
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

const (
	// piece is how many bytes a call processes before other guests get their turn.
	piece = 64 << 10
	// bufferSize is the size of a buffer's description. A call may name a million buffers, so others
	// get their turn after buffersAtOnce of them.
	bufferSize, buffersAtOnce = 8, 256
)

// buffers calls do with each buffer that a call names, until do returns false.
func (c *call) buffers(do func([]byte) (more bool, err error)) error {
	list, count := c.number(1), c.number(2)
	if uint64(count)*bufferSize > math.MaxUint32 {
		return errFault
	}
	all, err := c.bytes(list, count*bufferSize)
	if err != nil {
		return err
	}
	n := 0
	for one := range slices.Chunk(all, bufferSize) {
		if n++; n%buffersAtOnce == 0 {
			c.Yield(c.ctx)
		}
		b, err := c.bytes(binary.LittleEndian.Uint32(one), binary.LittleEndian.Uint32(one[4:]))
		if err != nil {
			return err
		}
		if more, err := do(b); !more || err != nil {
			return err
		}
	}
	return nil
}

// position returns where a call reads or writes: the position in its arguments, or that of the
// descriptor.
func (c *call) position(d *descriptor, given bool) (int64, error) {
	if !given {
		return d.at, nil
	}
	if d.file == nil {
		return 0, errNotSeekable
	}
	if c.args[3] > math.MaxInt64 {
		return 0, errInvalid
	}
	return int64(c.args[3]), nil
}

// read implements fd_read, and fd_pread, which is given a position.
func read(c *call, given bool) error {
	d, err := c.get(c.number(0))
	switch {
	case err != nil:
		return err
	case d.isDirectory():
		return errIsDirectory
	case !d.reads:
		return errBadDescriptor
	}
	at, err := c.position(d, given)
	if d.file != nil && !given {
		err = c.loadForRead(d)
	}
	if err != nil {
		return err
	}
	total := uint32(0)
	switch {
	case d.file != nil:
		err = c.buffers(func(b []byte) (bool, error) {
			n, err := d.file.Read(b, at)
			at, total = at+int64(n), total+uint32(n)
			return n == len(b), err
		})
	case d.socket != nil:
		total, err = c.readSocket(d)
	case d.in != nil:
		err = c.buffers(func(b []byte) (bool, error) {
			if len(b) == 0 {
				return true, nil
			}
			n, err := d.in.Read(b) // a short read must not wait for more
			total = uint32(n)
			if errors.Is(err, io.EOF) {
				err = nil
			}
			return false, err
		})
	}
	if err != nil && total == 0 {
		return err
	}
	if !given {
		d.at = at
	}
	return c.put(len(c.args)-1, total)
}

// write implements fd_write, and fd_pwrite, which is given a position.
func write(c *call, given bool) error {
	d, err := c.get(c.number(0))
	switch {
	case err != nil:
		return err
	case d.isDirectory():
		return errIsDirectory
	case !d.writes:
		return errBadDescriptor
	}
	at, err := c.position(d, given)
	if err != nil {
		return err
	}
	if d.socket != nil {
		return c.writeSocket(d)
	}
	appends := d.flags&flagAppend != 0 && !given
	total := uint32(0)
	err = c.buffers(func(b []byte) (bool, error) {
		var n int
		var err error
		switch {
		case d.file == nil:
			n, err = c.print(*d.out, b)
		case appends:
			n, at, err = d.file.Append(b)
		default:
			n, err = d.file.Write(b, at)
			at += int64(n)
		}
		total += uint32(n)
		return true, err
	})
	if err != nil && total == 0 {
		return err
	}
	if !given && d.file != nil {
		d.at = at
	}
	return c.put(len(c.args)-1, total)
}

// print passes on a guest's output in pieces.
func (c *call) print(to io.Writer, b []byte) (written int, err error) {
	if to == nil {
		to = io.Discard
	}
	for part := range slices.Chunk(b, piece) {
		c.Yield(c.ctx)
		n, err := to.Write(part)
		written += n
		if err != nil {
			return written, err //nolint:wrapcheck // the guest only learns that it failed
		}
	}
	return written, nil
}

func seek(c *call) error {
	d, err := c.get(c.number(0))
	switch {
	case err != nil:
		return err
	case d.file == nil:
		return errNotSeekable
	case d.isDirectory():
		return errBadDescriptor // unlike in POSIX
	}
	from := int64(0)
	switch c.number(2) {
	case 0:
	case 1:
		from = d.at
	case 2:
		from = d.file.Info().Size
	default:
		return errInvalid
	}
	offset := int64(c.args[1])
	if offset > math.MaxInt64-from || from+offset < 0 {
		return errInvalid
	}
	d.at = from + offset
	return c.putLong(3, uint64(d.at))
}

func tell(c *call) error {
	d, err := c.get(c.number(0))
	switch {
	case err != nil:
		return err
	case d.file == nil:
		return errNotSeekable
	case d.isDirectory():
		return errBadDescriptor
	}
	return c.putLong(1, uint64(d.at))
}

// regular returns the file of a descriptor that must be a regular file.
func (c *call) regular(arg int) (*files.File, error) {
	d, err := c.get(c.number(arg))
	switch {
	case err != nil:
		return nil, err
	case d.file == nil:
		return nil, errInvalid
	case d.isDirectory():
		return nil, errIsDirectory
	}
	return d.file, nil
}
