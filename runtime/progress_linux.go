//go:build !portable

package runtime

import (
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
