//go:build !linux

package ociserver

import "syscall"

func withParent() *syscall.SysProcAttr { return nil }
