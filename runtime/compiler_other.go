//go:build !linux

package runtime

import (
	"os"
	"os/exec"
)

// endWithNode does nothing: the child ends when it notices that its input is closed.
func endWithNode(*exec.Cmd) {}

// useIdleCPU does nothing: only Linux has a policy for that.
func useIdleCPU() error { return nil }

// spareNode does nothing: a stopped child would outlive a node that is killed.
func spareNode(*os.Process, <-chan struct{}) {}
