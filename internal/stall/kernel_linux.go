//go:build !portable

package stall

import (
	"net"

	"golang.org/x/sys/unix"
)

// askKernel returns zeros if the connection is closed.
func askKernel(conn *net.TCPConn) (t traffic) {
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
				t = traffic{received: info.Bytes_received, delivered: info.Bytes_acked, backlog: info.Notsent_bytes > 0 || info.Unacked > 1}
			}
		})
	}
	return t
}
