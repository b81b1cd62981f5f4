//go:build unix

package runtime

import (
	"errors"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// isolate gives the child a process group of its own, to which its priority applies. Signals from a
// terminal don't reach it.
func isolate(child *exec.Cmd) { child.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// restrict limits this process to a number of bytes of memory, and sets its priority.
func restrict(memory uint64, nice int) error {
	seconds := uint64(compilerTime / time.Second)
	err := unix.Setpriority(unix.PRIO_PGRP, 0, nice) // PRIO_PROCESS applies to one thread on Linux
	if errors.Is(err, unix.EACCES) {                 // the node's own priority is even lower
		err = nil
	}
	return errors.Join(err, unix.Setrlimit(unix.RLIMIT_CPU, &unix.Rlimit{Cur: seconds, Max: seconds}), limitCompilerMemory(memory))
}
