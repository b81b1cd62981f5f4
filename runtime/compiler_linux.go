package runtime

import (
	"os/exec"
	"syscall"
)

// endWithNode makes the kernel kill an isolated child when the thread that starts it ends. So
// nothing writes to the data directory of a node that was killed.
func endWithNode(child *exec.Cmd) { child.SysProcAttr.Pdeathsig = syscall.SIGKILL }
