//go:build !linux || portable

package stall

import "net"

// askKernel returns zeros, so only reads, writes and reports count as progress.
func askKernel(*net.TCPConn) traffic { return traffic{} }
