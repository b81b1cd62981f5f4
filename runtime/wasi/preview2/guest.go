package preview2

import (
	"context"
	_ "embed" // for the interfaces
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// Config configures a guest.
type Config struct {
	Args []string
	Env  [][2]string // names and values
	// Files is the guest's file system. It may be nil.
	Files *files.FS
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
	// Session provides the capabilities [HTTPCapability], [KeyValueCapability] and
	// [MessagingCapability], and databases. It may be nil.
	Session *capability.Session
	// Sockets holds the connections of capability [TCPCapability]. Its owner closes it.
	Sockets *sockets.Set
	// Request is the HTTP request that the guest answers, and Response receives the answer. Both are
	// nil for commands.
	Request  *http.Request
	Response http.ResponseWriter
	// Detach runs a function that sends the response, while the guest goes on. It doesn't wait for it.
	Detach func(send func() error)
	// Starting is called for each function that the guest calls, without its arguments. It may be nil.
	Starting func(function string, args []uint64)
}

// Guest is the state of a guest's WASI functions. It is the World of an [abi.Guest].
type Guest struct {
	Config

	buffer *[piece]byte  // for reading; nil until it is needed
	wake   chan struct{} // receives a value when the condition of a pollable may have changed
	typed  *pipe         // what has arrived from Stdin; nil until the guest reads it
	seed   *[2]uint64    // for hash maps; nil until it is needed

	bodies    int                    // of requests and responses that have not been sent
	exchanges map[*exchange]struct{} // requests whose response has not been received
	slots     chan struct{}          // holds a value for each request that is being made; nil before the first
	received  int                    // bytes of received responses that the guest has not released
	running   sync.WaitGroup         // their goroutines
	held      int                    // bytes of headers and messages
	answer    *Answer                // nil for commands
	sent      bool                   // the guest doesn't need to send more of it

	sql statements
}

// New returns the state of a new guest.
func New(cfg Config) *Guest {
	return &Guest{Config: cfg, wake: make(chan struct{}, 1), exchanges: map[*exchange]struct{}{}, answer: newAnswer(cfg)}
}

// Close ends all requests.
func (g *Guest) Close() {
	if g.Request != nil {
		_ = g.Request.Body.Close() // ends pending reads; nobody needs this error
	}
	if g.typed != nil {
		g.typed.abort(errClosed)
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
	g.Config, g.answer, g.sent, g.received = cfg, newAnswer(cfg), false, 0
	clear(g.exchanges)
}

// maxHeld limits the memory of the host for headers and messages that a guest holds.
const maxHeld = 8 << 20

// hold adds to that memory.
func (g *Guest) hold(bytes int) {
	if g.held += bytes; g.held > maxHeld {
		abi.Fail("the HTTP headers and messages of the guest have more than %d bytes", maxHeld)
	}
}

// notify wakes the guest if it waits.
func (g *Guest) notify() {
	select {
	case g.wake <- struct{}{}:
	default:
	}
}

// call is a call of a WASI function.
type call struct {
	*abi.Call
	*Guest

	ctx context.Context //nolint:containedctx // of this call only
}

//go:embed interfaces.wasm
var interfaces []byte

//go:embed interfaces3.wasm
var interfaces3 []byte

//go:embed spin.wasm
var spin []byte

// Host returns what components can import.
var Host = sync.OnceValues(func() (*component.Host, error) {
	all := map[string]abi.HostFunc{}
	for _, functions := range []map[string]func(call){
		cliFunctions, clockFunctions, randomFunctions, pollFunctions, streamFunctions, fileFunctions,
		socketFunctions, closedSocketFunctions(), lookupFunctions,
		socketProperties(tcpMethod, ""), socketProperties(tcpMethod3, "get-"),
		fieldFunctions, requestFunctions, optionFunctions(), responseFunctions, serverFunctions(), incomingFunctions,
		keyValueFunctions, configFunctions, messagingFunctions, sqliteFunctions, sqlServerFunctions(),
		stdioFunctions, timeFunctions, fileStreamFunctions, optionConstructor,
		cliFunctions3, fileFunctions3, socketFunctions3, httpFunctions3,
		partFunctions(outgoing, ""), partFunctions(httpTypes+"[method]request.", "get-"),
	} {
		for name, f := range functions {
			all[name] = func(ctx context.Context, c *abi.Call) {
				guest := c.Guest.World.(*Guest)
				if guest.Starting != nil {
					guest.Starting(name, nil)
				}
				f(call{c, guest, ctx})
			}
		}
	}
	host, err := component.NewHost(all, interfaces, interfaces3, spin)
	if err != nil {
		return nil, fmt.Errorf("provide WASI: %w", err)
	}
	return host, nil
})

// Idle suspends a guest whose functions all wait.
func (g *Guest) Idle(ctx context.Context, most time.Duration) { g.Sleep(ctx, most, g.wake) }

// errNoGrants is the answer to guests without a session.
var errNoGrants = capability.Errorf(capability.UnknownGrant, "this instance has no grants")

// ask calls a provider. Others may compute meanwhile.
func (c call) ask(do func(*capability.Session) error) error {
	if c.Session == nil {
		return errNoGrants
	}
	var err error
	c.Block(c.ctx, func() { err = do(c.Session) })
	return err
}
