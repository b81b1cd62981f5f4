//go:build !portable

package runtime

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// useHugePages makes the first access to new memory cheaper: each page costs up to 4 µs in a
// virtual machine. Only whole huge pages are changed, so the guest doesn't get more memory.
func useHugePages(b []byte) {
	if len(b) == 0 {
		return
	}
	start := int(-uintptr(unsafe.Pointer(&b[0])) % hugePage) //nolint:gosec // only the alignment matters
	if size := (len(b) - start) / hugePage * hugePage; size > 0 {
		_ = unix.Madvise(b[start:start+size], unix.MADV_HUGEPAGE) // kernels without huge pages refuse
	}
}
