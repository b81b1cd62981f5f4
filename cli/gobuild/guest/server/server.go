package server

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/gobuild/guest/network"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmhttp"
)

const (
	// settle is how long a server on another port than PORT waits for more servers.
	settle = 5 * time.Millisecond
	// patience is how long main may run without a server before the log says so.
	patience = 5 * time.Second
)

// Main is the program's main function.
var Main func()

var (
	begin   sync.Once
	started = make(chan struct{}) // closed by the first server

	mu      sync.Mutex
	servers []*server // the first one gets the requests
)

// server is an [http.Server] that is serving.
type server struct {
	*http.Server

	port string
	base context.Context // has the values that the contexts of its requests get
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

// Serve is called first by [http.Server.Serve].
func Serve(s *http.Server, l net.Listener) {
	added := &server{Server: s, base: baseContext(s, l)}
	_, added.port, _ = net.SplitHostPort(l.Addr().String()) // Unix sockets have none
	mu.Lock()
	defer mu.Unlock()
	if servers = append(servers, added); len(servers) == 1 {
		close(started)
		return
	}
	slices.SortStableFunc(servers, func(a, b *server) int { return cmp.Compare(a.rank(), b.rank()) })
	if servers[0].rank() != network.Chosen && servers[1].rank() != network.Profiler {
		remark("the program has several servers, and the one on port %s gets the requests; set PORT to choose another",
			servers[0].port)
	}
}

func (s *server) rank() int { return network.Rank(s.port) }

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
	if r.Method == http.MethodOptions && r.RequestURI == "*" { // the node asks whether the server starts
		return
	}
	s := chosen()
	ctx, cancel := context.WithCancel(s.base)
	defer cancel()
	handler := s.Handler
	if handler == nil {
		handler = http.DefaultServeMux
	}
	handler.ServeHTTP(w, r.WithContext(ctx))
}

func chosen() *server {
	mu.Lock()
	defer mu.Unlock()
	return servers[0]
}

// start runs main until it has a server.
func start() {
	time.AfterFunc(100*365*24*time.Hour, func() {}) // without a timer, Go takes a quiet event stream for a deadlock
	go func() {
		Main()
		remark("main has returned; a program with a route must keep its http.Server running")
		os.Exit(1)
	}()
	slow := time.AfterFunc(patience, func() {
		remark("main has not started an http.Server within %s; servers without net/http, such as fasthttp, need --process", patience)
	})
	defer slow.Stop()
	if <-started; chosen().rank() > 0 {
		<-time.After(settle)
	}
}

func remark(format string, args ...any) { fmt.Fprintf(os.Stderr, "wasmatrix: "+format+"\n", args...) }
