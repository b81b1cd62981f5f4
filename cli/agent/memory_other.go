//go:build !linux

package agent

import (
	"fmt"
	"runtime"
)

// HostMemory is implemented only for Linux, where clusters run.
func HostMemory() (uint64, error) { return 0, fmt.Errorf("unknown on %s", runtime.GOOS) }
