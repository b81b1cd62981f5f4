package syscall

import (
	"internal/byteorder"
	"unsafe"
)

// Dirent has the layout of Linux. Package os keeps that of WASI, as WasmatrixDirent.
type Dirent struct {
	Ino    uint64
	Off    int64
	Reclen uint16
	Type   uint8
	Name   [256]int8
	_      [5]byte
}

const nameInDirent = int(unsafe.Offsetof(Dirent{}.Name))

func Getdents(fd int, buf []byte) (int, error) { return ReadDirent(fd, buf) }

func ReadDirent(fd int, buf []byte) (n int, _ error) {
	const wasiHead = int(unsafe.Offsetof(WasmatrixDirent{}.Name))
	kernel.Lock()
	defer kernel.Unlock()
	d := descriptions[fd]
	switch {
	case d == nil:
		return 0, EBADF
	case d.stat().Filetype != FILETYPE_DIRECTORY:
		return 0, ENOTDIR
	}
	entries := make([]byte, max(len(buf), 2*int(unsafe.Sizeof(Dirent{}))))
	size, err := ReadDir(fd, entries, d.listed)
	if err != nil {
		return 0, err
	}
	for entries = entries[:size]; len(entries) >= wasiHead; {
		next, length := byteorder.LEUint64(entries), int(byteorder.LEUint32(entries[16:]))
		reclen := (nameInDirent + length + 1 + 7) &^ 7
		if n == 0 && reclen > len(buf) {
			return 0, EINVAL
		}
		if len(entries) < wasiHead+length || n+reclen > len(buf) { // the next call begins there
			break
		}
		record := buf[n : n+reclen]
		clear(record)
		copy(record, entries[8:16])
		byteorder.LEPutUint64(record[8:], next)
		byteorder.LEPutUint16(record[16:], uint16(reclen))
		record[18] = direntType(entries[20])
		copy(record[nameInDirent:], entries[wasiHead:wasiHead+length])
		n, d.listed, entries = n+reclen, next, entries[wasiHead+length:]
	}
	return n, nil
}

func direntType(kind Filetype) uint8 {
	switch kind {
	case FILETYPE_DIRECTORY:
		return DT_DIR
	case FILETYPE_REGULAR_FILE:
		return DT_REG
	case FILETYPE_SYMBOLIC_LINK:
		return DT_LNK
	}
	return DT_UNKNOWN
}

func ParseDirent(buf []byte, most int, names []string) (consumed, count int, _ []string) {
	for count != most && consumed < len(buf) {
		record := buf[consumed:]
		reclen := 0
		if len(record) > nameInDirent {
			reclen = int(byteorder.LEUint16(record[16:]))
		}
		if reclen <= nameInDirent || reclen > len(record) {
			return len(buf), count, names
		}
		consumed += reclen
		name := record[nameInDirent:reclen]
		for len(name) > 0 && name[len(name)-1] == 0 {
			name = name[:len(name)-1]
		}
		if string(name) != "." && string(name) != ".." {
			count, names = count+1, append(names, string(name))
		}
	}
	return consumed, count, names
}

// seekListing reports whether a descriptor is in a listing, and sets its position.
func seekListing(fd int, offset int64) bool {
	kernel.Lock()
	defer kernel.Unlock()
	d := descriptions[fd]
	if d == nil || d.listed == 0 {
		return false
	}
	d.listed = uint64(offset)
	return true
}
