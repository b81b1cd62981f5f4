package process

import (
	"fmt"
	"os"
	"syscall"
	"unsafe"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/network"
	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/remark"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmprocess"
)

// Start runs before the program's packages are initialized.
func Start(running, due unsafe.Pointer) {
	network.SetPort()
	if err := wasmprocess.Start(wasmprocess.Config{Running: running, Due: due, Connected: connected,
		Terminate: terminate}); err != nil {
		fmt.Fprintln(os.Stderr, "wasmatrix:", err)
		os.Exit(1)
	}
	if running == nil {
		remark.Once("with this version of Go, a goroutine that computes keeps all others waiting; update wasmatrix")
	}
}

// Sync is what [syscall.Fsync] does. The node's log says why it has failed.
func Sync() error {
	if wasmprocess.Sync() != nil {
		return syscall.EIO
	}
	return nil
}
