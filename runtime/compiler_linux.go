//go:build !portable

package runtime

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// ThisProgram returns the path of the running program. That path still works if the file was
// replaced by a newer version, whose code this process could not use.
func ThisProgram() (string, error) { return "/proc/self/exe", nil }

// endWithNode makes the kernel kill an isolated child when the thread that starts it ends. So
// nothing writes to the data directory of a node that was killed.
func endWithNode(child *exec.Cmd) { child.SysProcAttr.Pdeathsig = syscall.SIGKILL }

// limitCompilerMemory lets this process allocate a number of further bytes.
func limitCompilerMemory(memory uint64) error {
	statm, unread := os.ReadFile("/proc/self/statm")
	var total, resident, shared, text, library, data uint64 // pages
	_, malformed := fmt.Sscan(string(statm), &total, &resident, &shared, &text, &library, &data)
	memory += data * uint64(os.Getpagesize()) // the race detector maps terabytes at the start
	return errors.Join(unread, malformed,
		unix.Setrlimit(unix.RLIMIT_DATA, &unix.Rlimit{Cur: memory, Max: memory}),
		os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0)) // if memory runs out, end this process before the node
}
