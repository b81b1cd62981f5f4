package freeport

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"sync"
)

// Outgoing connections get ports from 32768 on Linux, and from 49152 elsewhere. A free port in that
// range may be taken before the server starts.
const (
	first = 10_000
	count = 20_000
)

// Tests of several packages run at once, and a port looks free until its server has started. So a
// process takes ports only from its own blocks. It claims a block by listening on its first port.
const blockSize, mostBlocks = 100, 50

var own struct {
	sync.Mutex

	claims []net.Listener // the block in use is the last one
	used   int            // ports of that block
}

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
	own.Lock()
	defer own.Unlock()
	for range count {
		if (own.claims == nil || own.used+ports > blockSize) && !nextBlock() {
			break
		}
		from, found := own.claims[len(own.claims)-1].Addr().(*net.TCPAddr).Port+own.used, 0
		own.used += ports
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

// nextBlock claims another block, or else uses the oldest one again. It reports whether it has one.
func nextBlock() bool {
	own.used = 1
	for _, block := range rand.Perm(count / blockSize) {
		if len(own.claims) == mostBlocks {
			break
		}
		if claim, err := net.Listen("tcp", loopback(first+block*blockSize)); err == nil {
			own.claims = append(own.claims, claim)
			return true
		}
	}
	if own.claims != nil {
		own.claims = append(own.claims[1:], own.claims[0])
	}
	return own.claims != nil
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
