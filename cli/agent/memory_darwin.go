package agent

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// HostMemory returns the memory of the host in bytes.
func HostMemory() (uint64, error) {
	total, err := unix.SysctlUint64("hw.memsize")
	if err != nil {
		return 0, fmt.Errorf("sysctl hw.memsize: %w", err)
	}
	return total, nil
}
