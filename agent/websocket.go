package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/websocket"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

const (
	// afterWebSocket is how long a guest may go on after its WebSocket has ended.
	afterWebSocket = 5 * time.Second
	// lastWebSockets is the longest time over which a stopped instance closes its WebSockets.
	// Releases wait for that.
	lastWebSockets = 5 * time.Second
	// spinCheck is the shortest time between two checks whether a guest with a WebSocket spins.
	spinCheck = 100 * time.Millisecond
)

var (
	errAfterWebSocket = fmt.Errorf("the guest has not ended within %s after its WebSocket", afterWebSocket)
	errNoWebSockets   = errors.New("this request can't become a WebSocket")

	instanceStops = websocket.Closing{Code: websocket.Restart, Reason: "the service is being replaced or stopped"}
	shortOfMemory = websocket.Closing{Code: websocket.TryAgainLater, Reason: "the service is short of memory"}
)

// Upgrade implements [wasm.Upgrader]. If it fails, it ends the guest, so that the client gets the
// reason and not whatever the guest's library makes of it.
func (x *exchange) Upgrade() (*websocket.Conn, error) {
	conn, err := x.upgrade()
	if err != nil {
		x.cancel(err)
		return nil, err
	}
	x.began = time.Now()
	x.answered.Store(true)
	x.among.keep(x, conn)
	return conn, nil
}

// HandOver is like Upgrade, for a connection that outlasts the guest and its instance.
func (x *exchange) HandOver() (*websocket.Conn, error) {
	to, ok := x.ResponseWriter.(wasm.Upgrader)
	if !ok {
		return nil, errNoWebSockets
	}
	conn, err := to.Upgrade()
	if err != nil {
		x.cancel(err)
		return nil, err //nolint:wrapcheck // it has the whole reason
	}
	x.among.mu.Lock()
	defer x.among.mu.Unlock()
	x.left = true
	return conn, nil
}

// Accept implements [live.Response].
func (x *exchange) Accept() (io.ReadWriteCloser, error) { return x.Upgrade() }

func (x *exchange) upgrade() (*websocket.Conn, error) {
	to, ok := x.ResponseWriter.(wasm.Upgrader)
	if !ok {
		return nil, errNoWebSockets
	}
	// After these errors, another instance gets the request. A handshake with GET is safe to repeat.
	if !x.among.isOpen() && x.request.Method == http.MethodGet {
		return nil, rpc.Errorf(rpc.InstanceNotFound, "the instance is stopping, and takes no more WebSockets")
	}
	if x.claim != nil { // a process has memory of its own
		if err := x.claim.Stay(); err != nil {
			return nil, err //nolint:wrapcheck // it has its code and the whole reason
		}
	}
	return to.Upgrade() //nolint:wrapcheck // likewise
}

func (r *requests) isOpen() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.open
}

// keep remembers the WebSocket of an exchange, and ends the guest some time after it.
func (r *requests) keep(x *exchange, conn *websocket.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if x.webSocket = conn; !r.open {
		conn.End(instanceStops)
	}
	r.timeLocked()
	context.AfterFunc(conn.Context(), func() {
		if err := conn.Violation(); err != nil {
			x.remark("the WebSocket was closed: " + err.Error())
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		if _, active := r.active[x]; active {
			x.last = time.AfterFunc(afterWebSocket, func() { x.cancel(errAfterWebSocket) })
		}
	})
}

// closeWebSockets closes the WebSockets gradually, in a third of the time that requests have.
func (r *requests) closeWebSockets(within time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []*websocket.Conn
	for x := range r.active {
		if x.webSocket != nil {
			all = append(all, x.webSocket)
		}
	}
	websocket.SendAway(all, min(within/3, lastWebSockets), instanceStops)
}

// interruptSpinningLocked interrupts a guest with a WebSocket if it has computed for the time limit
// without waiting. It returns when to check again.
func (x *exchange) interruptSpinningLocked(limit time.Duration) (again time.Duration) {
	left := limit - x.guest.Load().Busy()
	if left <= 0 {
		x.interruptLocked(rpc.Errorf(rpc.Timeout, "the guest has computed for %s without waiting (--run-timeout)", limit))
		return limit
	}
	return max(left, spinCheck)
}

// closingFor returns what a client is told if its guest is interrupted.
func closingFor(cause error) websocket.Closing {
	switch {
	case errors.Is(cause, errClosed):
		return instanceStops
	case rpc.FromError(cause).Details[rpc.ShortOfMemory] != "":
		return shortOfMemory
	}
	return websocket.Closing{Code: websocket.InternalError, Reason: "the service failed; its log says why"}
}
