package world

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
	"github.com/wasmatrix/wasmatrix/store/blob/stream"
)

// Config configures a guest.
type Config struct {
	// Granted is not embedded, so that functions use the one of their [Call].
	Granted Access
	// Stdin is the guest's input. It may be nil. Its Read may block: if the guest ends meanwhile, it
	// continues, and its result is lost.
	Stdin io.Reader
	// Stdout and Stderr receive the guest's output. They may be nil.
	Stdout, Stderr io.Writer
	// Yield lets other guests compute, and Sleep suspends the guest. Both panic if its run is over.
	Yield func(context.Context)
	Sleep func(ctx context.Context, d time.Duration, wake <-chan struct{})
	// Block runs a function that may take long. It panics if the guest's run is over then.
	Block func(context.Context, func())
	// Charge counts time that a provider has computed against the guest's share. It may wait like
	// Yield.
	Charge func(context.Context, time.Duration)
	// Sockets holds the guest's TCP connections. Its owner closes it.
	Sockets *sockets.Set
	// Process is nil unless the guest runs as one.
	Process *Process
	// Remark tells the guest's owner what an error code doesn't say. It may be nil.
	Remark func(format string, args ...any)
	// Blobs holds the blobs that the guest reads and writes. Its owner closes them.
	Blobs *stream.Table
	// Request is the HTTP request that the guest answers, and Response receives the answer. Both are
	// nil for commands.
	Request  *http.Request
	Response http.ResponseWriter
	// Detach runs a function that sends the response, while the guest goes on. It doesn't wait for it.
	Detach func(send func() error)
	// Upgrade answers the request with status 101, and returns its WebSocket. Other goroutines call
	// notify when that has changed.
	Upgrade func(notify func()) (*sockets.Socket, error)
	// Holding is told how many bytes of headers, messages and buffers the guest holds. It may be nil.
	Holding func(bytes int)
	// Starting is called for each function that the guest calls, without its arguments. It may be nil.
	Starting func(function string, args []uint64)
}

// Guest is the state of a guest's WASI functions. It is the World of an [abi.Guest].
type Guest struct {
	Config

	buffer *[Piece]byte  // for reading; nil until it is needed
	wake   chan struct{} // receives a value when the condition of a pollable may have changed
	typed  *Pipe         // what has arrived from Stdin; nil until the guest reads it
	seed   *[2]uint64    // for hash maps; nil until it is needed

	bodies    int                    // of requests and responses that have not been sent
	exchanges map[*Exchange]struct{} // requests whose response has not been received
	slots     chan struct{}          // holds a value for each request that is being made; nil before the first
	received  int                    // bytes of received responses that the guest has not released
	running   sync.WaitGroup         // their goroutines
	held      int                    // bytes of headers and messages
	buffers   int                    // bytes of the sockets and the waiting calls of a process
	answer    *Answer                // nil for commands

	states []any // of other packages; see State
}

// New returns the state of a new guest.
func New(cfg Config) *Guest {
	g := &Guest{Config: cfg, wake: make(chan struct{}, 1), exchanges: map[*Exchange]struct{}{}, answer: newAnswer(cfg)}
	if g.Process != nil {
		g.Process.begin(g)
	}
	return g
}

// State returns what another package keeps for a guest. T is a type of that package. The value is
// zero at first, and lasts as long as the guest, even if that is reused.
func State[T any](g *Guest) *T {
	for _, s := range g.states {
		if t, found := s.(*T); found {
			return t
		}
	}
	t := new(T)
	g.states = append(g.states, t)
	return t
}

// Close ends all requests.
func (g *Guest) Close() {
	if g.Request != nil {
		_ = g.Request.Body.Close() // ends pending reads; nobody needs this error
	}
	if g.typed != nil {
		g.typed.abort(ErrClosed)
		g.typed = nil
	}
	for x := range g.exchanges {
		x.cancel()
	}
	g.running.Wait()
	if g.buffer != nil {
		buffers.Put(g.buffer)
		g.buffer = nil
	}
}

// Reusable reports whether the guest may answer another request after Close. A guest that doesn't
// release what it no longer needs would reach a limit soon.
func (g *Guest) Reusable() bool { return g.bodies == 0 && g.held <= maxHeld/2 }

// Reuse prepares the guest for another request. It can no longer read earlier ones.
func (g *Guest) Reuse(cfg Config) {
	g.Config, g.answer, g.received = cfg, newAnswer(cfg), 0
	clear(g.exchanges)
}

// maxHeld limits the memory of the host for headers and messages that a guest holds.
const maxHeld = 8 << 20

// Hold counts memory of the host that the guest holds, or releases it if bytes is negative. It
// traps if the guest holds too much.
func (g *Guest) Hold(bytes int) {
	if g.held += bytes; g.held > maxHeld {
		abi.Fail("the HTTP headers and messages of the guest have more than %d bytes", maxHeld)
	}
	g.noteHeld()
}

func (g *Guest) noteHeld() {
	if g.Holding != nil {
		g.Holding(g.held + g.buffers)
	}
}

// Notify wakes the guest if it waits.
func (g *Guest) Notify() { wake.Up(g.wake) }

// Idle suspends a guest whose functions all wait.
func (g *Guest) Idle(ctx context.Context, most time.Duration) {
	if g.Process != nil {
		most = g.Process.beforeSleep(most)
	}
	g.Sleep(ctx, most, g.wake)
}
