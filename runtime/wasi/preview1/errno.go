package preview1

import (
	"cmp"
	"errors"
	"strconv"

	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// errno is an error code of WASI.
type errno uint16

const (
	errListTooLong   errno = 1
	errAccess        errno = 2
	errAgain         errno = 6
	errBadDescriptor errno = 8
	errBusy          errno = 10
	errAborted       errno = 13
	errRefused       errno = 14
	errReset         errno = 15
	errExist         errno = 20
	errFault         errno = 21
	errTooLarge      errno = 22
	errUnreachable   errno = 23
	errNotUTF8       errno = 25
	errInvalid       errno = 28
	errIO            errno = 29
	errIsDirectory   errno = 31
	errLoop          errno = 32
	errTooManyOpen   errno = 33
	errNameTooLong   errno = 37
	errNotExist      errno = 44
	errNoLocks       errno = 46
	errNoSpace       errno = 51
	errNotDirectory  errno = 54
	errNotEmpty      errno = 55
	errNotSocket     errno = 57
	errNotSupported  errno = 58
	errNotPermitted  errno = 63
	errBrokenPipe    errno = 64
	errReadOnly      errno = 69
	errNotSeekable   errno = 70
	errTimedOut      errno = 73
	errOtherDevice   errno = 75
)

func (e errno) Error() string { return "WASI error " + strconv.Itoa(int(e)) }

var fileErrors = map[files.Error]errno{
	files.ErrNotExist: errNotExist, files.ErrExist: errExist, files.ErrNotDirectory: errNotDirectory,
	files.ErrIsDirectory: errIsDirectory, files.ErrNotEmpty: errNotEmpty, files.ErrLoop: errLoop,
	files.ErrNameTooLong: errNameTooLong, files.ErrNotUTF8: errNotUTF8, files.ErrInvalid: errInvalid,
	files.ErrNotPermitted: errNotPermitted, files.ErrTooLarge: errTooLarge, files.ErrNoSpace: errNoSpace,
	files.ErrTooManyOpen: errTooManyOpen, files.ErrIO: errIO, files.ErrBusy: errBusy, files.ErrReadOnly: errReadOnly,
	files.ErrOtherDevice: errOtherDevice, files.ErrLocked: errAgain, files.ErrTooManyLocks: errNoLocks,
}

// codeOf returns what the guest gets for an error.
func codeOf(err error) errno {
	if err == nil {
		return 0
	}
	if code, ok := errors.AsType[errno](err); ok {
		return code
	}
	if failed, ok := errors.AsType[files.Error](err); ok {
		return fileErrors[failed]
	}
	if failed, ok := errors.AsType[*sockets.Error](err); ok {
		return cmp.Or(socketErrors[failed.Kind], errIO)
	}
	return errIO
}
