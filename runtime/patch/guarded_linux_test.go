package patch_test

import (
	"bytes"
	"iter"
	"math/rand/v2"
	"os"
	"testing"
	"unsafe"

	"github.com/tetratelabs/wazero/experimental"
	"golang.org/x/sys/unix"

	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// guardBytes covers all sums of an address and an offset, with or without their signs.
const guardBytes = 1<<33 + pageBytes

// guarded is a linear memory between pages that can't be accessed. An access outside of the memory
// ends the process, even if it misses by one byte, unless the code relies on guard pages.
type guarded struct {
	space    []byte // from the memory's first byte
	size     uint64
	resident []byte // for mincore
	err      error
}

func newGuarded(tb testing.TB) *guarded {
	tb.Helper()
	all, err := unix.Mmap(-1, 0, 2*guardBytes, unix.PROT_NONE, unix.MAP_PRIVATE|unix.MAP_ANON|unix.MAP_NORESERVE)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = unix.Munmap(all) })
	_ = unix.Madvise(all, unix.MADV_NOHUGEPAGE) // fails if the kernel has none
	return &guarded{space: all[guardBytes:], resident: make([]byte, 1<<32/os.Getpagesize())}
}

func (g *guarded) Allocate(_, _ uint64) experimental.LinearMemory { return g }

func (g *guarded) Guarded() bool { return true }

// Reallocate also fills the edges, so that a load from a wrong address gets a wrong value.
func (g *guarded) Reallocate(size uint64) []byte {
	if size > meter.MaxMemory {
		return nil
	}
	if size == 0 {
		return g.space[:0:1]
	}
	g.note(unix.Mprotect(g.space[g.size:size], unix.PROT_READ|unix.PROT_WRITE))
	const around = 512
	noise := rand.NewChaCha8([32]byte{})
	for _, at := range []uint64{g.size, 1<<31 - around, 1 << 31, size - around} {
		if at >= g.size && at < size {
			_, _ = noise.Read(g.space[at : at+around]) // never fails
		}
	}
	g.size = size
	return g.space[:size:size]
}

func (g *guarded) Free() {
	if g.size == 0 {
		return
	}
	g.note(unix.Madvise(g.space[:g.size], unix.MADV_DONTNEED))
	g.note(unix.Mprotect(g.space[:g.size], unix.PROT_NONE))
	g.size = 0
}

// touched returns the addresses of the pages that were read or written.
func (g *guarded) touched() iter.Seq[int] {
	return func(yield func(int) bool) {
		resident := g.resident[:g.size/uint64(os.Getpagesize())]
		_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&g.space[0])), uintptr(g.size),
			uintptr(unsafe.Pointer(&g.resident[0])))
		if errno != 0 {
			g.note(errno)
		}
		for page := 0; ; page++ {
			skipped := bytes.IndexByte(resident[page:], 1)
			if page += skipped; skipped < 0 || !yield(page*os.Getpagesize()) {
				return
			}
		}
	}
}

func (g *guarded) note(err error) {
	if err != nil {
		g.err = err
	}
}
