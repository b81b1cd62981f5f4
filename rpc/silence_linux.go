//go:build !portable

package rpc

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// limitSilence breaks a connection if sent data isn't acknowledged in time, or if the other side
// takes no more. Otherwise, Linux would try for a quarter of an hour to reach a lost host.
func limitSilence(most time.Duration) func(network, address string, conn syscall.RawConn) error {
	return func(_, _ string, conn syscall.RawConn) error {
		return conn.Control(func(fd uintptr) {
			// Where this fails, requests to a lost node only take longer.
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(most.Milliseconds()))
		})
	}
}
