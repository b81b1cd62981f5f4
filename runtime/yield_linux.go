//go:build !portable

package runtime

import "syscall"

// yieldCore lets another thread run on this core if one is ready, in this process or another.
// Otherwise Linux would let it wait for a whole time slice, which is 4 ms at 250 ticks per second.
// Go knows about this system call, so garbage collection doesn't wait for the thread meanwhile.
func yieldCore() { _, _, _ = syscall.Syscall(syscall.SYS_SCHED_YIELD, 0, 0, 0) } // never fails
