//go:build !linux || portable

package tunnel

import "syscall"

// endWithParent returns nil. If this process is killed, ssh exits at the end of its input.
func endWithParent() *syscall.SysProcAttr { return nil }
