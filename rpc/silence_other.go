//go:build !linux || portable

package rpc

import (
	"syscall"
	"time"
)

// limitSilence does nothing: other systems have no such limit, or another one.
func limitSilence(time.Duration) func(network, address string, conn syscall.RawConn) error {
	return nil
}
