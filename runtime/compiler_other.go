//go:build !linux || portable

package runtime

import (
	"fmt"
	"os"
	"os/exec"
)

// ThisProgram returns the path of the running program.
func ThisProgram() (string, error) {
	path, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("find this program: %w", err)
	}
	return path, nil
}

// limitCompilerMemory does nothing: only Linux applies a limit to mapped memory.
func limitCompilerMemory(uint64) error { return nil }

// endWithNode does nothing: the child ends when it notices that its input is closed.
func endWithNode(*exec.Cmd) {}

// useIdleCPU does nothing: only Linux has a policy for that.
func useIdleCPU() error { return nil }

// spareNode does nothing: a stopped child would outlive a node that is killed.
func spareNode(*os.Process, <-chan struct{}) {}
