package process

import (
	"net"
	"slices"
	"strings"
	"sync"
	"time"
	"unsafe"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/network"
	"github.com/wasmatrix/wasmatrix/internal/listeners"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmprocess"
)

// control is the connection on which the node learns the listeners, and says which one it has
// chosen. A node of version 0.7 lacks it, and would refuse a module with a new import.
const control = 0

//go:wasmimport wasmatrix conn_write
func connWrite(number uint32, at unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix conn_peer
func connPeer(number uint32, at unsafe.Pointer, size uint32) int32

var (
	mu      sync.Mutex
	servers []*server // the oldest first
)

type server struct {
	listeners.Listener

	give func(net.Conn) (open bool)
}

// Accepts is called when a listener first waits for a connection, and closed when it closes.
func Accepts(at net.Addr, give func(net.Conn) bool) (closed func()) {
	added := &server{network.Describe(at), give}
	mu.Lock()
	defer mu.Unlock()
	servers = append(servers, added)
	offer()
	return func() {
		mu.Lock()
		defer mu.Unlock()
		servers = slices.DeleteFunc(servers, func(s *server) bool { return s == added })
		offer()
	}
}

func offer() {
	var words []string
	for _, s := range servers {
		words = append(words, s.String())
	}
	text := strings.Join(words, " ")
	if connWrite(control, unsafe.Pointer(unsafe.StringData(text)), uint32(len(text))) >= 0 {
		return
	}
	if choice, ok := network.Chooser.Choose(open()); ok {
		time.AfterFunc(choice.Timers, wasmprocess.Listen)
	}
}

func open() (all []listeners.Listener) {
	for _, s := range servers {
		all = append(all, s.Listener)
	}
	return all
}

func connected(c net.Conn) {
	mu.Lock()
	defer mu.Unlock()
	port := chosenPort()
	for _, s := range servers {
		if s.Port == port && s.give(c) {
			return
		}
	}
	_ = c.Close() // the ingress tries again
}

func chosenPort() string {
	var port [len("65535")]byte
	if n := connPeer(control, unsafe.Pointer(&port), uint32(len(port))); n >= 0 {
		return string(port[:n])
	}
	choice, _ := network.Chooser.Serve(open())
	return choice.Port
}
