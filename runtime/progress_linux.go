//go:build !portable

package runtime

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// cpuTime returns the CPU time that a compiler has used so far.
func cpuTime(c compilation) time.Duration { return processTime(c.pid) }

func processTime(pid int) time.Duration {
	const cpuClock = 2 // see clock_getcpuclockid(3)
	var used unix.Timespec
	if unix.ClockGettime(int32(^pid<<3|cpuClock), &used) != nil { // it has just ended
		return 0
	}
	return time.Duration(used.Nano())
}

// anonymousMemory returns the bytes of a process that no file backs, or 0 if it has ended.
func anonymousMemory(pid int) int64 {
	statm, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	var total, resident, shared int64 // pages
	if _, err := fmt.Sscan(string(statm), &total, &resident, &shared); err != nil {
		return 0
	}
	return (resident - shared) * int64(os.Getpagesize())
}
