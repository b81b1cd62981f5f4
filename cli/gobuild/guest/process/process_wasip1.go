package process

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"github.com/wasmatrix/wasmatrix/cli/gobuild/guest/network"
	"github.com/wasmatrix/wasmatrix/cli/gobuild/guest/remark"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmprocess"
)

// settle is how long a listener on another port than PORT waits for more listeners.
const settle = 50 * time.Millisecond

// mostNamed limits the notes about ports, since a program may keep opening new ones.
const mostNamed = 8

var (
	mu        sync.Mutex
	listeners []*listener // the first one gets the requests
)

type listener struct {
	port string
	give func(net.Conn) (open bool)
}

// Start runs before the program's packages are initialized.
func Start(running, due unsafe.Pointer) {
	network.SetPort()
	if zone, err := time.LoadLocation(os.Getenv("TZ")); err != nil {
		remark.Once("the local time is UTC, because of TZ: %s", err)
	} else if zone != time.UTC {
		time.Local = zone //nolint:reassign // Go ignores TZ on wasip1
	}
	if err := wasmprocess.Start(wasmprocess.Config{Running: running, Due: due, Connected: connected,
		Terminate: terminate}); err != nil {
		fmt.Fprintln(os.Stderr, "wasmatrix:", err)
		os.Exit(1)
	}
	if running == nil {
		remark.Once("with this version of Go, a goroutine that computes keeps all others waiting; update wasmatrix")
	}
}

// Accepts is called when a listener first waits for a connection.
func Accepts(port int, give func(net.Conn) bool) {
	mu.Lock()
	defer mu.Unlock()
	listeners = append(listeners, &listener{strconv.Itoa(port), give})
	slices.SortStableFunc(listeners, func(a, b *listener) int { return cmp.Compare(network.Rank(a.port), network.Rank(b.port)) })
	switch first := listeners[0].port; network.Rank(first) {
	case network.Chosen:
		wasmprocess.Listen()
		for _, l := range listeners[:min(len(listeners), mostNamed)] {
			if network.Rank(l.port) == network.Other {
				remark.Once("only the program itself can reach its port %s; requests go to PORT, which is %s", l.port, first)
			}
		}
	case network.Other:
		if len(listeners) > 1 && listeners[1].port != first && network.Rank(listeners[1].port) == network.Other {
			remark.Once("the program has several servers, and the one on port %s gets the requests; set PORT to choose another", first)
		}
		time.AfterFunc(settle, wasmprocess.Listen)
	}
}

func connected(c net.Conn) {
	mu.Lock()
	defer mu.Unlock()
	for ; len(listeners) > 0 && network.Rank(listeners[0].port) != network.Profiler; listeners = listeners[1:] {
		if listeners[0].give(c) {
			return
		}
	}
	_ = c.Close() // the ingress tries again
}

// Sync is what [syscall.Fsync] does. The node's log says why it has failed.
func Sync() error {
	if wasmprocess.Sync() != nil {
		return syscall.EIO
	}
	return nil
}
