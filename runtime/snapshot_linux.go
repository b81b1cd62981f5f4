//go:build !portable

package runtime

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// osPage is the size of the operating system's pages.
var osPage = os.Getpagesize()

// image is the content of a memory in a snapshot. It is in a file in memory that nobody can change.
// Guests map the file privately, so they share all pages that they don't write.
type image struct {
	size uint64 // of the memory
	file int
	used uint64 // bytes of the file that take space
	data []byte // the file: the memory up to its last page that isn't zero
}

// newImage copies a memory.
func newImage(memory []byte) (_ *image, err error) {
	i := &image{size: uint64(len(memory))}
	used := len(memory)
	for used > 0 && isZero(memory[used-osPage:used]) {
		used -= osPage
	}
	if used == 0 {
		i.file = -1
		return i, nil
	}
	if i.file, err = unix.MemfdCreate("guest", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING); err != nil {
		return nil, fmt.Errorf("create a file in memory: %w", err)
	}
	defer func() {
		if err != nil {
			i.close()
		}
	}()
	if err := unix.Ftruncate(i.file, int64(used)); err != nil {
		return nil, fmt.Errorf("resize a file in memory: %w", err)
	}
	for at := 0; at < used; at += osPage {
		page := memory[at : at+osPage]
		if isZero(page) { // it takes no space
			continue
		}
		if _, err := unix.Pwrite(i.file, page, int64(at)); err != nil {
			return nil, fmt.Errorf("write a file in memory: %w", err)
		}
		i.used += uint64(osPage)
		sharedBytes.Add(uint64(osPage))
	}
	const all = unix.F_SEAL_WRITE | unix.F_SEAL_SHRINK | unix.F_SEAL_GROW | unix.F_SEAL_SEAL
	if _, err := unix.FcntlInt(uintptr(i.file), unix.F_ADD_SEALS, all); err != nil {
		return nil, fmt.Errorf("seal a file in memory: %w", err)
	}
	// Kernels before 6.7 don't map sealed files with MAP_SHARED.
	if i.data, err = unix.Mmap(i.file, 0, used, unix.PROT_READ, unix.MAP_PRIVATE); err != nil {
		return nil, fmt.Errorf("map a file in memory: %w", err)
	}
	return i, nil
}

func isZero(b []byte) bool { return b[0] == 0 && bytes.Equal(b[1:], b[:len(b)-1]) }

func (i *image) close() {
	sharedBytes.Add(-i.used)
	if i.data != nil {
		_ = unix.Munmap(i.data) // it is mapped
	}
	if i.file >= 0 {
		_ = unix.Close(i.file) // it is open
	}
}

// load makes a memory of the image's size equal to the image.
func (i *image) load(memory []byte) error {
	if len(memory) == 0 {
		return nil
	}
	if len(i.data) > 0 {
		start := unsafe.Pointer(&memory[0]) //nolint:gosec // the memory was mapped, too
		_, err := unix.MmapPtr(i.file, 0, start, uintptr(len(i.data)),
			unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_FIXED|unix.MAP_NORESERVE)
		if err != nil {
			return fmt.Errorf("map a file in memory: %w", err)
		}
	}
	_ = unix.Madvise(memory, unix.MADV_NOHUGEPAGE) // kernels without huge pages refuse
	return discard(memory[len(i.data):])
}

// discard gives back the pages of a memory. Those from a file get its content again, and others
// become zero.
func discard(memory []byte) error {
	if len(memory) == 0 {
		return nil
	}
	return unix.Madvise(memory, unix.MADV_DONTNEED)
}

// restore makes a memory equal to the image. The memory may have grown. The result is how many
// bytes it still has of its own.
func (i *image) restore(memory []byte) (kept uint64, err error) {
	err = eachWritten(memory, func(from, to int) (more bool, err error) {
		if kept += uint64(to - from); kept > maxKept {
			kept -= uint64(to - from)
			return false, discard(memory[from:])
		}
		if from < len(i.data) {
			from += copy(memory[from:to], i.data[from:])
		}
		clear(memory[from:to])
		return true, nil
	})
	return kept, err
}

// ownBytes returns how many bytes a memory has of its own.
func ownBytes(memory []byte) (bytes uint64) {
	err := eachWritten(memory, func(from, to int) (more bool, err error) {
		bytes += uint64(to - from)
		return true, nil
	})
	if err != nil { // a container may hide /proc; then all pages count
		return uint64(len(memory))
	}
	return bytes
}

// eachWritten calls do with the ranges of pages that a memory has of its own: those that were
// written since it was mapped.
func eachWritten(memory []byte, do func(from, to int) (more bool, err error)) error {
	if len(memory) == 0 {
		return nil
	}
	pagemap, err := openPagemap()
	if err != nil {
		return fmt.Errorf("open /proc/self/pagemap: %w", err)
	}
	err = scan(pagemap, memory, do)
	if errors.Is(err, unix.ENOTTY) { // before Linux 6.7
		return readPagemap(pagemap, memory, do)
	}
	return err
}

var openPagemap = sync.OnceValues(func() (fd int, err error) {
	return unix.Open("/proc/self/pagemap", unix.O_RDONLY|unix.O_CLOEXEC, 0)
})

// pageRange and pageScan are struct page_region and struct pm_scan_arg of linux/fs.h.
type (
	pageRange struct{ start, end, _ uint64 }
	pageScan  struct {
		size, flags, start, end, walkEnd, vec, vecLen, maxPages, inverted, mask, anyOf, returned uint64
	}
)

const (
	pagemapScan                                  = 0xc0606610 // PAGEMAP_SCAN
	pageFile, pagePresent, pageSwapped, pageZero = 1 << 2, 1 << 3, 1 << 4, 1 << 5
)

// scanner holds what the kernel reads and writes. It must not be on a stack, which may move.
type scanner struct {
	args  pageScan
	found [64]pageRange
}

var scanners = sync.Pool{New: func() any { return new(scanner) }}

// address returns where a memory begins. The garbage collector doesn't manage guests' memories.
func address(memory []byte) uint64 {
	return uint64(uintptr(unsafe.Pointer(&memory[0]))) //nolint:gosec // only for the kernel
}

// scan has the kernel find the pages.
func scan(pagemap int, memory []byte, do func(from, to int) (more bool, err error)) error {
	s := scanners.Get().(*scanner) //nolint:forcetypeassert // it holds nothing else
	defer scanners.Put(s)
	start, args := address(memory), &s.args
	*args = pageScan{
		size: uint64(unsafe.Sizeof(*args)), start: start, end: start + uint64(len(memory)), vecLen: uint64(len(s.found)),
		vec:      uint64(uintptr(unsafe.Pointer(&s.found))), //nolint:gosec // it doesn't move
		inverted: pageFile | pageZero, mask: pageFile | pageZero, anyOf: pagePresent | pageSwapped,
	}
	for args.start < args.end {
		n, _, code := unix.Syscall(
			unix.SYS_IOCTL, uintptr(pagemap), pagemapScan, uintptr(unsafe.Pointer(args)), //nolint:gosec // as the kernel wants it
		)
		if code != 0 {
			return fmt.Errorf("find written pages: %w", code)
		}
		for _, r := range s.found[:n] {
			if more, err := do(int(r.start-start), int(r.end-start)); !more || err != nil {
				return err
			}
		}
		args.start = args.walkEnd
	}
	return nil
}

// readPagemap reads an entry of eight bytes for each page.
func readPagemap(pagemap int, memory []byte, do func(from, to int) (more bool, err error)) error {
	const present, swapped, file = 1 << 63, 1 << 62, 1 << 61
	var entries [512]uint64
	first := int64(address(memory)) / int64(osPage)
	for page, all := 0, len(memory)/osPage; page < all; {
		part := entries[:min(len(entries), all-page)]
		b := unsafe.Slice((*byte)(unsafe.Pointer(&part[0])), 8*len(part)) //nolint:gosec // the same memory
		if n, err := unix.Pread(pagemap, b, 8*(first+int64(page))); err != nil || n < len(b) {
			return fmt.Errorf("find written pages: %d bytes, %w", n, err)
		}
		for n, entry := range part {
			if entry&(present|swapped) != 0 && entry&file == 0 {
				if more, err := do((page+n)*osPage, (page+n+1)*osPage); !more || err != nil {
					return err
				}
			}
		}
		page += len(part)
	}
	return nil
}
