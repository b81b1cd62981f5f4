//go:build unix

package runtime

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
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
	err = errors.Join(err, unix.Setrlimit(unix.RLIMIT_CPU, &unix.Rlimit{Cur: seconds, Max: seconds}))
	statm, unread := os.ReadFile("/proc/self/statm")
	if errors.Is(unread, fs.ErrNotExist) { // only Linux can limit the memory
		return err
	}
	var total, resident, shared, text, library, data uint64 // pages
	_, malformed := fmt.Sscan(string(statm), &total, &resident, &shared, &text, &library, &data)
	memory += data * uint64(os.Getpagesize()) // the race detector maps terabytes at the start
	return errors.Join(err, unread, malformed,
		unix.Setrlimit(unix.RLIMIT_DATA, &unix.Rlimit{Cur: memory, Max: memory}),
		os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0)) // if memory runs out, end this process before the node
}
