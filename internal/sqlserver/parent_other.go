//go:build !linux

package sqlserver

import "syscall"

func endWithParent(*syscall.SysProcAttr, syscall.Signal) {}
