//go:build !unix

package statuspage

import "syscall"

func ownSession() *syscall.SysProcAttr { return nil }
