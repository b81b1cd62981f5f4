package server

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/network"
	"github.com/wasmatrix/wasmatrix/internal/listeners"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmhttp"
)

const (
	// settle is how long an uncertain server waits before main is checked for having started.
	settle = 5 * time.Millisecond
	// patience is how long main may run without a server before the log says so.
	patience = 5 * time.Second
)

// Main is the program's main function.
var Main func()

var (
	begin   sync.Once
	started = make(chan struct{}) // closed by the first server that may get requests

	mu      sync.Mutex
	servers []*server // the oldest first
	choice  listeners.Choice
	current *server // of the choice

	guarded sync.Map // the addresses of the listeners whose handshake may reject a client
)

// server is an [http.Server] that is serving.
type server struct {
	*http.Server

	at   listeners.Listener
	base context.Context // has the values that the contexts of its requests get

	checksClients bool // with TLS, which the node does in its place
}

// reuse is never called. Its export tells the node that guests of this module are reused.
//
//go:wasmexport wasmatrix_http_server
func reuse() {}

var _ = reuse

// Prepare makes the guest answer requests. It runs before the program's packages are initialized.
func Prepare() {
	network.SetPort()
	wasmhttp.Handle(http.HandlerFunc(serveHTTP))
}

// Secure is called first by [tls.NewListener].
func Secure(l net.Listener, c *tls.Config) {
	if l != nil && c != nil && (c.ClientAuth != tls.NoClientCert || c.VerifyConnection != nil || c.GetConfigForClient != nil) {
		guarded.Store(l.Addr().String(), true)
	}
}

// Serve is called first by [http.Server.Serve].
func Serve(s *http.Server, l net.Listener) {
	added := &server{Server: s, at: network.Describe(l.Addr()), base: baseContext(s, l)}
	_, added.checksClients = guarded.Load(l.Addr().String())
	mu.Lock()
	defer mu.Unlock()
	servers = append(servers, added)
	var open []listeners.Listener
	for _, one := range servers {
		open = append(open, one.at)
	}
	next, ok := network.Chooser.Choose(open)
	if !ok {
		return
	}
	if current == nil {
		close(started)
	}
	choice, current = next, servers[slices.Index(open, next.Listener)]
}

// baseContext returns the context that net/http would give to a connection.
func baseContext(s *http.Server, l net.Listener) context.Context {
	ctx := context.Background()
	if s.BaseContext != nil {
		ctx = s.BaseContext(l)
	}
	ctx = context.WithValue(context.WithValue(ctx, http.ServerContextKey, s), http.LocalAddrContextKey, l.Addr())
	if s.ConnContext != nil {
		conn, _ := net.Pipe()
		ctx = s.ConnContext(ctx, conn)
	}
	return ctx
}

func serveHTTP(w http.ResponseWriter, r *http.Request) {
	begin.Do(start)
	s, _ := chosen()
	if s.checksClients {
		remark("the server on port %s sets ClientAuth, VerifyConnection or GetConfigForClient, but the node does TLS, "+
			"and would let all clients in; check them in the handler instead", s.at.Port)
		os.Exit(1)
	}
	if r.Method == http.MethodOptions && r.RequestURI == "*" { // the node asks whether the server starts
		return
	}
	ctx, cancel := context.WithCancel(s.base)
	defer cancel()
	handler := s.Handler
	if handler == nil {
		handler = http.DefaultServeMux
	}
	handler.ServeHTTP(w, r.WithContext(ctx))
}

func chosen() (*server, listeners.Choice) {
	mu.Lock()
	defer mu.Unlock()
	return current, choice
}

// start runs main until it has a server.
func start() {
	time.AfterFunc(100*365*24*time.Hour, func() {}) // without a timer, Go takes a quiet event stream for a deadlock
	go runMain()
	slow := time.AfterFunc(patience, func() {
		remark("main has not started an http.Server within %s; servers without net/http, such as fasthttp, need --process", patience)
	})
	<-started
	slow.Stop()
	if err := awaitBetterServer(); err != nil {
		remark("%s", err)
		os.Exit(1)
	}
}

func runMain() {
	Main()
	remark("main has returned; a program with a route must keep its http.Server running")
	os.Exit(1)
}

// awaitBetterServer lets main finish its start. It returns an error if the choice is unclear then.
func awaitBetterServer() error {
	began := time.Now()
	_, c := chosen()
	for time.Since(began) < c.Timers {
		<-time.After(settle)
		starting := c.Local && isMainStarting() // first, because main may go on meanwhile
		if _, c = chosen(); !starting {
			break
		}
	}
	return c.Doubt
}

// isMainStarting reports whether main sleeps or connects, or any goroutine is about to run. Each
// guest of a pool starts while a request waits, so a fixed time would delay many requests.
func isMainStarting() bool {
	has := func(text []byte, words ...string) bool {
		return slices.ContainsFunc(words, func(word string) bool { return bytes.Contains(text, []byte(word)) })
	}
	stacks := make([]byte, 256<<10)
	for stack := range bytes.SplitSeq(stacks[:runtime.Stack(stacks, true)], []byte("\n\n")) {
		waits := has(stack, " [sleep", " [IO wait", "database/sql.", "net/http.(*Client).", "net.(*Dialer).")
		if has(stack, " [runnable") || waits && has(stack, "/server.runMain(") {
			return true
		}
	}
	return false
}

func remark(format string, args ...any) { fmt.Fprintf(os.Stderr, "wasmatrix: "+format+"\n", args...) }
