//go:build !portable

package guard

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// spaceBytes is fixed by the compiler and its handler of faults.
const spaceBytes = 6 << 30

// mostSpaces leaves nearly all mappings, and most of the 128 TiB of address space, to the guests
// with bounds checks. Their memories may share mappings, but a space takes two at least.
func mostSpaces() (int64, error) {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_AS, &limit); err != nil {
		return 0, fmt.Errorf("read the limit of the address space: %w", err)
	}
	if limit.Cur != unix.RLIM_INFINITY {
		return 0, errors.New("the address space of this process is limited (ulimit -v)")
	}
	text, _ := os.ReadFile("/proc/sys/vm/max_map_count") // a container may hide it
	mappings, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		mappings = 65530 // the kernel's default
	}
	return min(mappings/16, 4096), nil
}

func reserve() ([]byte, error) {
	return unix.Mmap(-1, 0, spaceBytes, unix.PROT_NONE, unix.MAP_PRIVATE|unix.MAP_ANON|unix.MAP_NORESERVE)
}

func allow(pages []byte, allowed bool) error {
	if allowed {
		return unix.Mprotect(pages, unix.PROT_READ|unix.PROT_WRITE)
	}
	return unix.Mprotect(pages, unix.PROT_NONE)
}

func release(all []byte) {
	_ = unix.Munmap(all) // fails only for what reserve did not return
}
