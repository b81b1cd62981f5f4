//go:build !portable

package agent

import (
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// HostMemory returns the memory that the node may use in bytes: that of the host, or the limit of
// the node's container.
func HostMemory() (uint64, error) {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return 0, fmt.Errorf("sysinfo: %w", err)
	}
	return min(uint64(info.Totalram)*uint64(info.Unit), containerLimit()), nil //nolint:unconvert // 32 bits on some platforms
}

// containerLimit returns the memory limit of the process's own container (cgroup v2), or MaxUint64.
func containerLimit() uint64 {
	raw, err := os.ReadFile("/sys/fs/cgroup/memory.max")
	if err != nil {
		return math.MaxUint64
	}
	limit, err := strconv.ParseUint(strings.TrimSpace(string(raw)), 10, 64)
	if err != nil { // "max"
		return math.MaxUint64
	}
	return limit
}
