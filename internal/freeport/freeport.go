package freeport

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"sync"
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
	return loopback(consecutive(tb, 1))
}

// OneAddress reports whether 127.0.0.1 is the only loopback address, as on macOS. Linux has all of
// 127.0.0.0/8, but `make PORTABLE=1` does without them.
var OneAddress = sync.OnceValue(func() bool { return os.Getenv("PORTABLE") != "" || !canListen("127.0.0.2:0") })

// Host returns the address of a node, and the first of six consecutive ports for it. These are ip
// and the default ports, unless there is only one address.
func Host(tb T, ip string) (_ string, port int) {
	tb.Helper()
	if !OneAddress() {
		return ip, 7400
	}
	return "127.0.0.1", consecutive(tb, 6)
}

// consecutive returns the first of some ports that nothing else uses.
func consecutive(tb T, ports int) int {
	tb.Helper()
	for range count {
		from, found := int(first+(offset+next.Add(uint32(ports))-uint32(ports))%count), 0
		for found < ports && free(loopback(from+found)) {
			found++
		}
		if found == ports {
			return from
		}
	}
	tb.Fatal("no port is free")
	return 0
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

// free reports whether a server can listen on addr. If another goroutine starts a program during
// the probe, the child keeps a copy of the listener open for a moment.
func free(addr string) bool { return canListen(addr) && !answers(addr) }

func answers(addr string) bool {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}

func canListen(addr string) bool {
	ln, err := net.Listen("tcp", addr)
	return err == nil && ln.Close() == nil
}
