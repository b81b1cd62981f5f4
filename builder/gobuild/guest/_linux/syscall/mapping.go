package syscall

import (
	"runtime"
	"unsafe"
)

// WasmatrixPage is the size of a page on most hosts.
const WasmatrixPage = 4 << 10

// mapping is a copy of a part of a file, which each write to the file updates. It is on Go's heap,
// so that the garbage collector can cope with pointers that outlast Munmap.
//
// Databases map gigabytes for a small file, to leave room for its growth. No program may touch the
// pages after the end of a file. So the memory can be shorter than the slice that the program gets,
// as long as the file doesn't outgrow it.
type mapping struct {
	memory         []byte
	offset, length int64
	filled         int64  // the memory is zero from here on
	inode          uint64 // 0 unless it follows a file
	flags          int
	excludes       bool // the node lets no other process share the volume meanwhile
}

type mappings []*mapping

var (
	allMappings = map[*byte]*mapping{}
	mappedBytes int64
)

func Mmap(fd int, offset int64, length, prot, flags int) ([]byte, error) {
	const supported = MAP_SHARED | MAP_PRIVATE | MAP_ANON | MAP_POPULATE | MAP_NORESERVE
	if length >= 16<<20 {
		runtime.GC() // a file that has grown may get the memory of its earlier mappings
	}
	kernel.Lock()
	defer kernel.Unlock()
	m, d := &mapping{offset: offset, length: int64(length), flags: flags}, descriptions[fd]
	var err error
	switch {
	case length <= 0 || offset < 0 || offset%WasmatrixPage != 0 || flags&(MAP_SHARED|MAP_PRIVATE) == 0:
		err = EINVAL
	case flags&^supported != 0 || prot&^(PROT_READ|PROT_WRITE) != 0:
		err = refuse(ENOTSUP, "Mmap supports only PROT_READ, PROT_WRITE, MAP_SHARED, MAP_PRIVATE, MAP_ANON, MAP_POPULATE "+
			"and MAP_NORESERVE")
	case flags&MAP_ANON != 0:
		err = m.allocate(m.length)
	case d == nil:
		err = EBADF
	case !d.reads():
		err = EACCES
	case d.stat().Filetype != FILETYPE_REGULAR_FILE:
		err = ENODEV
	case prot&PROT_WRITE != 0 && flags&MAP_SHARED != 0:
		err = refuse(ENODEV, "a process can't write to a file through Mmap; map it with PROT_READ only, and use WriteAt")
	case prot&PROT_WRITE != 0:
		err = m.load(d, m.length)
	default:
		m.inode = d.inode()
		if err = m.announce(d); err == nil {
			err = m.load(d, min(m.length, max(1, int64(d.stat().Size)-offset)))
		}
	}
	if err != nil {
		m.withdraw()
		return nil, err
	}
	allMappings[&m.memory[0]] = m
	countMapped(len(m.memory))
	return unsafe.Slice(&m.memory[0], length), nil
}

// announce tells the node of a shared mapping, which would miss the writes of other processes.
func (m *mapping) announce(d *description) error {
	if m.flags&MAP_SHARED == 0 {
		return nil
	}
	excludes := make([]byte, 1)
	err := askNode(d.fd, requestMap, excludes)
	m.excludes = excludes[0] != 0
	if err == EINVAL { // a node of version 0.7 shares no volume
		return nil
	}
	return err
}

func (m *mapping) withdraw() {
	if m.excludes {
		sendRequest(rootDescriptor, 0, 0, requestUnmap)
	}
}

func countMapped(bytes int) {
	mappedBytes += int64(bytes)
	runtime.WasmatrixMapped(mappedBytes, memoryLimit()/4*3)
}

// allocate gives a mapping the bytes that it needs, and room for its file to grow. Mappings get
// half of the memory, because the collector runs constantly once three quarters are in use.
func (m *mapping) allocate(needed int64) error {
	left := memoryLimit()/2 - mappedBytes
	if needed > left {
		return refuse(ENOMEM, "what the program maps with Mmap doesn't fit into half of its memory; raise --memory")
	}
	const mask = WasmatrixPage - 1
	size := (min(m.length, 2*needed+left/3, left) + mask) &^ mask
	memory := make([]byte, size+WasmatrixPage)
	m.memory = memory[-uintptr(unsafe.Pointer(&memory[0]))&mask:][:size]
	return nil
}

func (m *mapping) load(d *description, needed int64) error {
	err := m.allocate(needed)
	for n := 1; n > 0 && err == nil; m.filled += int64(n) {
		rest := m.memory[m.filled:]
		n, err = wasiPread(d.fd, rest[:min(len(rest), 4<<20)], m.offset+m.filled)
	}
	return err
}

func Munmap(b []byte) error {
	kernel.Lock()
	defer kernel.Unlock()
	m := allMappings[unsafe.SliceData(b)]
	if m == nil || m.length != int64(len(b)) {
		return EINVAL
	}
	delete(allMappings, &b[0])
	m.withdraw()
	countMapped(-len(m.memory))
	return nil
}

// Madvise accepts the advice that only concerns speed, and MADV_DONTNEED.
func Madvise(b []byte, advice int) error {
	const dontDump, doDump = 16, 17
	switch advice {
	case MADV_NORMAL, MADV_RANDOM, MADV_SEQUENTIAL, MADV_WILLNEED, MADV_HUGEPAGE, MADV_NOHUGEPAGE, MADV_DONTFORK, dontDump, doDump:
		return nil
	case MADV_DONTNEED:
		kernel.Lock()
		defer kernel.Unlock()
		for start, m := range allMappings {
			switch at := uintptr(unsafe.Pointer(unsafe.SliceData(b))) - uintptr(unsafe.Pointer(start)); {
			case at >= uintptr(len(m.memory)):
			case m.inode != 0 || m.flags&MAP_SHARED != 0:
				return nil
			case m.flags&MAP_ANON != 0:
				clear(b)
				return nil
			}
		}
	}
	return EINVAL
}

// mappings returns those that follow the file.
func (d *description) mappings() (found mappings) {
	for _, m := range allMappings {
		if m.inode == d.inode() {
			found = append(found, m)
		}
	}
	return found
}

// mayGrow returns an error if a file of this size would let the program read beyond their memory.
func (all mappings) mayGrow(size int64) error {
	for _, m := range all {
		if min(size-m.offset, m.length) > int64(len(m.memory)) {
			return refuse(ENOMEM, "a file has outgrown the memory that it got from Mmap; restart the process, or raise --memory")
		}
	}
	return nil
}

func (all mappings) write(b []byte, at int64) {
	for _, m := range all {
		start := at - m.offset
		if from, to := max(start, 0), min(start+int64(len(b)), int64(len(m.memory))); from < to {
			copy(m.memory[from:to], b[from-start:])
			m.filled = max(m.filled, to)
		}
	}
}

// cut clears what follows the new end of the file.
func (all mappings) cut(size int64) {
	for _, m := range all {
		if end := max(size-m.offset, 0); end < m.filled {
			clear(m.memory[end:m.filled])
			m.filled = end
		}
	}
}
