package sqlserver

import "syscall"

// endWithParent keeps a server from outliving a test that is killed.
func endWithParent(attr *syscall.SysProcAttr, signal syscall.Signal) { attr.Pdeathsig = signal }
