//go:build !wasip1

package wasmatrixtest

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/served"
)

// URL returns the address of a server on loopback that calls [Env.ServeHTTP], such as
// http://127.0.0.1:40123. Clients can open WebSockets to it. It closes them when the test ends.
func (e *Env) URL() string {
	e.started.Do(func() {
		e.server = httptest.NewServer(e)
		e.t.Cleanup(e.server.Close)
	})
	return e.server.URL
}

// webSockets counts the handlers and connections of WebSockets. Env.serving guards it.
type webSockets struct {
	open int
	// lastSubscription is the guest's last subscription before the first of them.
	lastSubscription uint32
}

// serveWebSocket calls the handler beside other requests, as a node would start another guest.
func (e *Env) serveWebSocket(w http.ResponseWriter, r *http.Request) {
	defer e.holdOpen()()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	served.Handler.ServeHTTP(hijacker{w, e}, r.WithContext(ctx))
}

// holdOpen keeps requests from ending subscriptions and connections until release is called. Calls
// of the SDK don't tell for which request they are.
func (e *Env) holdOpen() (release func()) {
	e.serving.Lock()
	defer e.serving.Unlock()
	if e.webSockets.open++; e.webSockets.open == 1 {
		e.webSockets.lastSubscription = e.host.guest.LastSubscription()
	}
	return sync.OnceFunc(func() {
		e.serving.Lock()
		defer e.serving.Unlock()
		if e.webSockets.open--; e.webSockets.open == 0 {
			e.host.endRequest(e.webSockets.lastSubscription)
		}
	})
}

// hijacker is the response to a request for a WebSocket.
type hijacker struct {
	http.ResponseWriter

	env *Env
}

// Unwrap is for [http.ResponseController].
func (h hijacker) Unwrap() http.ResponseWriter { return h.ResponseWriter }

// Hijack implements [http.Hijacker]. The connection may outlast the handler.
func (h hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffered, err := http.NewResponseController(h.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err //nolint:wrapcheck // libraries explain it
	}
	context.AfterFunc(h.env.host.life, func() { _ = conn.Close() }) // the handler may have closed it
	return hijacked{conn, h.env.holdOpen()}, buffered, nil
}

type hijacked struct {
	net.Conn

	release func()
}

// Close implements [net.Conn].
func (c hijacked) Close() error {
	defer func() { go c.release() }() // a request that holds the lock may be closing the connection
	return c.Conn.Close()             //nolint:wrapcheck // net.Conn
}
