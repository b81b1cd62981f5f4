//go:build unix

package statuspage

import "syscall"

// ownSession starts a process in its own session, so that it doesn't receive signals from the
// terminal.
func ownSession() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }
