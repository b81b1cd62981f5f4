package world

import (
	"context"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/tetratelabs/wazero/sys"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

const (
	// maxSockets limits the sockets that a process creates or accepts. Its clients leave it some.
	maxSockets = live.MaxClients + 2048
	// MoreHandles is enough for that many sockets, with their streams, futures and pollables.
	MoreHandles = 10 * maxSockets
	// socketMemory is roughly how many bytes of the host a socket takes with its handles.
	socketMemory = 2 << 10
	// terminated is the exit code of a program that doesn't handle SIGTERM.
	terminated = 128 + uint32(syscall.SIGTERM)
)

// Process connects a guest that runs as a process with its node. Only the guest's goroutine may use
// it, unless a method says otherwise.
type Process struct {
	*live.Guest

	// Resize sets how many bytes of the host count against the guest's memory limit, and reports
	// whether they fit.
	Resize func(bytes int) bool
	// Serving is called when the guest reads from a client or writes to one.
	Serving func()
	// AwaitFiles is described at [Guest.AwaitFiles].
	AwaitFiles func(context.Context) error

	guest    *Guest
	rung     atomic.Bool  // there may be events
	calls    atomic.Int32 // are in progress beside the guest
	mustExit bool
	hasRead  bool // from any client
	sockets  int
	clients  map[uint32]*client // that the guest has accepted, by their number

	ports
}

func (p *Process) begin(g *Guest) {
	p.guest, p.clients, p.bound = g, map[uint32]*client{}, map[uint16][]*Socket{}
	p.Open(func() {
		p.rung.Store(true)
		g.Notify()
	})
	p.rung.Store(true)
}

// TakeEvents notes what has happened to the clients, if the guest is a process.
func (g *Guest) TakeEvents() {
	if g.Process != nil {
		g.Process.takeEvents()
	}
}

// takeEvents is cheap if there are none.
func (p *Process) takeEvents() {
	if p.rung.Load() {
		p.takeAll()
	}
}

func (p *Process) takeAll() {
	const size = 8
	var events [64 * size]byte
	p.rung.Store(false)
	for n := len(events); n == len(events); {
		n = p.Take(events[:])
		for b := events[:n]; len(b) > 0; b = b[size:] {
			p.handle(live.Event(binary.LittleEndian.Uint32(b)), binary.LittleEndian.Uint32(b[4:]))
		}
	}
}

func (p *Process) handle(what live.Event, number uint32) {
	switch what {
	case live.Connected:
		p.enqueue(number)
	case live.Ready:
		if c := p.clients[number]; c != nil {
			c.silent = false
		}
	case live.Terminate:
		p.mustExit = true
	default:
	}
}

// beforeSleep returns how long the guest may sleep. WASI has no signals, so a guest that must stop
// ends here, when it has nothing else to do.
func (p *Process) beforeSleep(most time.Duration) time.Duration {
	p.takeEvents()
	if most <= 0 {
		return 0
	}
	if p.mustExit {
		panic(sys.NewExitError(terminated))
	}
	if p.calls.Load() == 0 {
		p.Sleep(most)
	}
	return most
}

// BeginCall notes that something is in progress beside the guest, so a process doesn't rest. Any
// goroutine may call end, also more than once. It wakes the guest.
func (g *Guest) BeginCall() (end func()) {
	p := g.Process
	if p == nil {
		return g.Notify
	}
	p.calls.Add(1)
	return sync.OnceFunc(func() {
		p.calls.Add(-1)
		g.Notify()
	})
}

// HoldBuffer counts bytes of the host against the memory limit of a process, or releases them if
// the number is negative. It traps if they don't fit. For other guests, it is [Guest.Hold].
func (g *Guest) HoldBuffer(bytes int) {
	if g.Process == nil {
		g.Hold(bytes)
		return
	}
	g.buffers += bytes
	if !g.Process.Resize(g.buffers) && bytes > 0 {
		abi.Fail("the memory has no room for the buffers of its sockets and streams")
	}
	g.noteHeld()
}

// mayCreateSocket reports whether a socket that the guest creates would leave it enough memory.
func (p *Process) mayCreateSocket() bool {
	switch {
	case p.sockets+len(p.backlog) >= maxSockets:
		p.guest.remark("the program can't open another socket: it has %d, which is the limit", maxSockets)
	case p.sockets-len(p.clients) >= live.FewClients && p.IsShort():
		p.guest.remark("the program can't open another socket, because it is short of memory; raise --memory")
	default:
		return true
	}
	return false
}

func (p *Process) countSockets(change int) {
	p.sockets += change
	p.guest.HoldBuffer(change * socketMemory)
}

func (g *Guest) remark(format string, args ...any) {
	if g.Remark != nil {
		g.Remark(format, args...)
	}
}
