package live

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/listeners"
)

// Event is what a guest is told. The numbers are part of the guest ABI.
type Event uint32

// The events. The first three come with the number of a connection or a call.
const (
	Connected Event = 1 + iota
	Ready           // a read or a write that had to wait may go on
	Finished
	Message // one may have arrived for a subscription
	Terminate
	probe   // shows whether the guest takes its events
	Changed // only for scripts: a child has ended, or a pipe or a signal may be ready
)

// eventSize is the size of an event with its number.
const eventSize = 8

var (
	// ErrPending tells the guest to wait for an event.
	ErrPending = errors.New("the call is pending")
	// ErrClosed means that the other end has closed a connection, or that the guest has ended.
	ErrClosed = errors.New("the connection is closed")
)

// Guest is one run of a live guest. It is safe for concurrent use.
type Guest struct {
	// Gate holds the guest and its output back. It may be nil, and is set before the guest runs.
	Gate *capability.Gate
	// Progress counts what shows that the guest works, such as its calls.
	Progress atomic.Uint64
	// AwaitingFiles is how many of its guests wait for a volume that others may use, too.
	AwaitingFiles atomic.Int32
	// Memory limits the connections. It may be nil, and is set before the guest listens.
	Memory Memory
	// Remark writes to the log of the guest. It may be nil, and is set before the guest runs.
	Remark func(format string, args ...any)

	created     time.Time
	sleepsUntil atomic.Int64 // counts from created; 0 while the guest is awake, or has a call in progress

	// turns counts how often it or a child has taken events or bytes. While it is busy, busyAt is one
	// more.
	turns, busyAt atomic.Uint64

	main      *Guest // nil unless it is a child
	listening chan struct{}
	listen    sync.Once

	mu     sync.Mutex // guards the fields below, and the state of all connections
	ring   func()     // wakes the guest
	events []event
	queued map[event]bool
	conns  map[uint32]*Conn // that the guest has not closed; nil after its end
	last   uint32
	idle   []*client // the last one was used last
	// buffered counts the bytes of all connections, and peak the most connections so far.
	buffered, peak int
	connsFor       [forCheck + 1]int
	// awaited is the highest mark of the gate for which a response has begun to wait.
	awaited uint64
	serving

	// The lock of the main process guards these, and is taken before that of a child.
	children []*Guest
	offered  []listeners.Listener
	probed   *Guest // has got the last probe; may be nil
}

type event struct {
	Event

	number uint32
}

// New returns a guest that has not begun.
func New() *Guest {
	return &Guest{
		created: time.Now(), listening: make(chan struct{}), ring: func() {}, queued: map[event]bool{}, conns: map[uint32]*Conn{},
	}
}

// Open sets the function that wakes the guest when it has events.
func (g *Guest) Open(ring func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.ring = ring
}

// Listen notes that the guest accepts connections.
func (g *Guest) Listen() { g.listen.Do(func() { close(g.listening) }) }

// Listening returns a channel that is closed when the guest accepts connections.
func (g *Guest) Listening() <-chan struct{} { return g.listening }

// Post adds an event, unless an equal one is in the queue.
func (g *Guest) Post(what Event, number uint32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.postLocked(what, number)
}

func (g *Guest) postLocked(what Event, number uint32) {
	e := event{what, number}
	if g.queued[e] {
		return
	}
	g.queued[e] = true
	if g.events = append(g.events, e); len(g.events) == 1 {
		g.ring()
	}
}

// Take moves events into a buffer, and returns their size. The guest must repeat that until the
// buffer isn't filled.
func (g *Guest) Take(to []byte) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	n := min(len(g.events), len(to)/eventSize)
	if n > 0 {
		g.Main().turns.Add(1)
	}
	for at, e := range g.events[:n] {
		binary.LittleEndian.PutUint64(to[at*eventSize:], uint64(e.number)<<32|uint64(e.Event))
		delete(g.queued, e)
	}
	g.events = append(g.events[:0], g.events[n:]...)
	return n * eventSize
}

// Waiting returns how many events the guest has not taken.
func (g *Guest) Waiting() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.events)
}

// Probe sends an event that asks nothing to the guest, or to its child if that gets the requests.
func (g *Guest) Probe() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Contains(g.servers, g.probed) || g.respondsLocked() { // a worker that hangs stays under watch
		g.probed = g.serverLocked()
	}
	g.postToLocked(g.probed, probe, 0)
}

// Responds reports whether the guest has taken the last probe.
func (g *Guest) Responds() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.respondsLocked()
}

func (g *Guest) respondsLocked() bool {
	probed := cmp.Or(g.probed, g)
	if probed != g {
		probed.mu.Lock()
		defer probed.mu.Unlock()
	}
	return !probed.queued[event{Event: probe}]
}

// dial opens a connection for the client at an address.
func (g *Guest) dial(peer string, p purpose) (*Conn, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.conns == nil {
		return nil, ErrUnseen
	}
	if err := g.admitLocked(p, len(g.conns)); err != nil {
		return nil, err
	}
	for taken := true; taken; taken = g.conns[g.last] != nil {
		g.last = g.last%math.MaxInt32 + 1
	}
	c := &Conn{guest: g, server: g.serverLocked(), number: g.last, Peer: peer, Port: g.choice.Port, changed: sync.Cond{L: &g.mu}}
	g.conns[c.number], c.purpose, c.admittedAt = c, p, g.pressureLocked()
	g.next++
	g.connsFor[p]++
	g.postToLocked(c.server, Connected, c.number)
	return c, nil
}

// Conn returns the connection with a number, or nil if the guest has closed it or never had it.
func (g *Guest) Conn(number uint32) *Conn {
	main := g.Main()
	main.mu.Lock()
	defer main.mu.Unlock()
	if c := main.conns[number]; c != nil && c.server == g {
		return c
	}
	return nil
}

// Close notes that the guest has ended. Clients still get what it has written.
func (g *Guest) Close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range g.conns {
		c.shutLocked(true)
	}
	g.conns, g.idle = nil, nil
}
