package freeport

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
)

// Outgoing connections get ports from 32768 on Linux, and from 49152 elsewhere. A free port in that
// range may be taken before the server starts.
const (
	first = 10_000
	count = 20_000
)

var (
	offset = rand.Uint32N(count)
	next   atomic.Uint32
)

// T is the part of [testing.TB] that the package uses.
type T interface {
	Helper()
	Fatal(args ...any)
}

// Addr returns a loopback address with a port that nothing else uses.
func Addr(tb T) string {
	tb.Helper()
	for range count {
		addr := fmt.Sprintf("127.0.0.1:%d", first+(offset+next.Add(1))%count)
		if ln, err := net.Listen("tcp", addr); err == nil {
			_ = ln.Close()
			return addr
		}
	}
	tb.Fatal("no port is free")
	return ""
}
