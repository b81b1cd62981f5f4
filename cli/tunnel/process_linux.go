//go:build !portable

package tunnel

import "syscall"

// endWithParent makes the kernel end ssh if this process is killed.
func endWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} }
