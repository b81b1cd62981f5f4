//go:build !portable

package codecache

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

const canMap = true

func mapFile(f *os.File, size int) ([]byte, error) {
	return unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ, unix.MAP_PRIVATE)
}

// mapInto replaces mapped memory with a file. Writing to the memory doesn't change the file.
func mapInto(f *os.File, memory []byte) error {
	start := unsafe.Pointer(&memory[0]) //nolint:gosec // the memory was mapped, too
	_, err := unix.MmapPtr(int(f.Fd()), 0, start, uintptr(len(memory)),
		unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_FIXED|unix.MAP_NORESERVE)
	return err
}
