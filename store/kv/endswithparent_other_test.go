//go:build !linux

package kv

import "syscall"

func endsWithParent() *syscall.SysProcAttr { return nil }
