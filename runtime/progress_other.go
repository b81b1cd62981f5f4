//go:build !linux || portable

package runtime

import "time"

// cpuTime returns the CPU time that a compiler has used so far, as if it had all cores that it can
// use.
func cpuTime(c compilation) time.Duration {
	return time.Since(c.began) * time.Duration(foreground.workers)
}

// anonymousMemory returns 0: only Linux shows the memory of another process in a file.
func anonymousMemory(int) int64 { return 0 }
