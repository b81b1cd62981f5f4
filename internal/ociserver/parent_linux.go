package ociserver

import "syscall"

// withParent ends a process when the thread that started it ends, even if the test is killed.
func withParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
