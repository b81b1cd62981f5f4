//go:build !portable

package runtime

import (
	"errors"
	"fmt"
	"os"
	goruntime "runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// useIdleCPU lets this process compute only while nothing else does. Even with the lowest priority,
// a compiler would delay requests. Threads pass the policy on to those that they create.
func useIdleCPU() error {
	changed := map[string]bool{}
	for {
		threads, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return fmt.Errorf("list the threads of the compiler: %w", err)
		}
		before := len(changed)
		for _, t := range threads {
			if changed[t.Name()] {
				continue
			}
			id, err := strconv.Atoi(t.Name())
			if err == nil {
				err = unix.SchedSetAttr(id, &unix.SchedAttr{Policy: unix.SCHED_IDLE, Nice: int32(background.nice)}, 0)
			}
			if errors.Is(err, unix.EPERM) || errors.Is(err, unix.ENOSYS) {
				return nil // a container may forbid it; the lowest priority remains
			}
			if err != nil && !errors.Is(err, unix.ESRCH) { // it has ended
				return fmt.Errorf("lower the compiler's priority: %w", err)
			}
			changed[t.Name()] = true
		}
		if len(changed) == before { // no thread was created meanwhile
			return nil
		}
	}
}

const (
	// While the node is busy, a compiler in the background runs in one of busySlices slices of time.
	timeSlice, busySlices = 50 * time.Millisecond, 10
	// A node is busy if it uses more than this share of the host's cores.
	busyShare = 0.25
)

// spareNode holds a compiler back while the node is busy, until ended is closed. Idle CPU time is
// not free: a compiler that uses all of it costs a busy node a sixth of its requests.
func spareNode(compiler *os.Process, ended <-chan struct{}) {
	at, used := time.Now(), processTime(os.Getpid())
	holdBack(compiler, func() bool {
		since, before := at, used
		at, used = time.Now(), processTime(os.Getpid())
		return float64(used-before)/float64(at.Sub(since)) > busyShare*float64(goruntime.NumCPU())
	}, ended)
}

// holdBack stops a process for most of the time in which busy returns true.
func holdBack(p *os.Process, busy func() bool, ended <-chan struct{}) {
	tick := time.NewTicker(timeSlice)
	defer tick.Stop()
	for n := 1; ; n++ {
		select {
		case <-tick.C:
		case <-ended:
			return
		}
		signal := unix.SIGCONT
		if busy() && n%busySlices != 0 {
			signal = unix.SIGSTOP
		}
		if p.Signal(signal) != nil { // it has just ended
			return
		}
	}
}
