package kv

import "syscall"

// endsWithParent makes a process end with the test that started it, even if that is killed.
func endsWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
