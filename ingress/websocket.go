package ingress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/internal/websocket"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// A node carries up to maxWebSockets of one app, and maxClientWebSockets of one client. They
	// don't count against the limits for other connections.
	maxWebSockets, maxClientWebSockets = 10_000, 2048
	// lastWebSockets is the time over which a node that stops closes its WebSockets.
	lastWebSockets = 2 * time.Second
	// upgradeHeader tells another node that the client has asked for a WebSocket.
	upgradeHeader = "Wasmatrix-Upgrade"
	// relayed is how many bytes of a WebSocket are read at once, for another node or from it.
	relayed = 16 << 10
)

var (
	errNoUpgrade = &statusError{
		http.StatusUpgradeRequired, "a WebSocket needs a GET request of HTTP/1.1 with the headers Upgrade and Connection; " +
			"if the client has sent them, a proxy has removed them",
	}
	errBadHandshake = &statusError{
		http.StatusBadRequest, "a WebSocket needs a valid Sec-WebSocket-Key, and Sec-WebSocket-Version: " + websocket.Version,
	}
	errManyWebSockets = &statusError{
		http.StatusServiceUnavailable,
		fmt.Sprintf("a node takes %d WebSockets, and %d from one client; try again", maxWebSockets, maxClientWebSockets),
	}
	errStopping = &statusError{http.StatusServiceUnavailable, "the node is stopping; try again"}
)

// refusesWebSocket reports whether err is one of the errors above.
func refusesWebSocket(err error) bool {
	known, _ := errors.AsType[*statusError](err)
	return known == errNoUpgrade || known == errBadHandshake || known == errManyWebSockets || known == errStopping
}

// upgrade is the part of a response that may turn its connection into a WebSocket.
type upgrade struct {
	asked bool   // the client wants a WebSocket
	other string // or one of these protocols, from a process
	app   string // that gets the request

	// Only the node that has received the request sets these three.
	place clientPlace
	route *route
	began time.Time

	conn *websocket.Conn // nil until a guest has accepted
}

// offer lets the guest of a request switch to one of the protocols, if there are any. The body must
// be short, so that all of it is read before the switch.
func (u *upgrade) offer(r *http.Request, protocols string) {
	if protocols != "" && r.ContentLength >= 0 && r.ContentLength <= shortBody {
		u.other = protocols
		r.Header.Set("Connection", "Upgrade")
		r.Header.Set("Upgrade", protocols)
	}
}

// wanted reports whether the connection may switch to any protocol.
func (u *upgrade) wanted() bool { return u.asked || u.other != "" }

// Upgrade sends status 101 with the header, and returns the connection. The caller must close it.
// After an error, the response has not begun.
func (w *response) Upgrade() (*websocket.Conn, error) {
	switch {
	case w.upgrade.other != "":
	case !w.upgrade.asked:
		return nil, errNoUpgrade
	case !websocket.Valid(w.request.Header):
		return nil, errBadHandshake
	}
	all := &w.server.webSockets
	release, err := all.admit(w.request.RemoteAddr, w.upgrade.app)
	if err != nil {
		return nil, err
	}
	acceptance := w.acceptance()
	raw, buffered, err := w.control.Hijack()
	if err != nil {
		release()
		return nil, fmt.Errorf("take over the connection: %w", err)
	}
	rpc.Uncount(raw)
	w.upgrade.place.leave()
	_ = raw.SetWriteDeadline(time.Now().Add(maxPause)) // every connection has deadlines
	if _, err := raw.Write(acceptance); err != nil {
		_ = raw.Close() // the guest learns from its first read that the client is gone
	}
	early, _ := buffered.Peek(buffered.Reader.Buffered()) // can't fail
	var conn *websocket.Conn
	if w.upgrade.asked {
		conn = websocket.NewConn(raw, early, w.Header().Get(websocket.ExtensionsHeader) != "")
	} else {
		conn = websocket.NewOpaque(raw, early)
	}
	w.begun, w.status, w.upgrade.conn = true, http.StatusSwitchingProtocols, conn
	all.keep(conn, w.upgrade.app, release)
	if to := w.upgrade.route; to != nil {
		w.server.count(to, w.status, time.Since(w.upgrade.began), false)
		w.server.countWebSocket(to, conn, w.upgrade.asked)
	}
	return conn, nil
}

// acceptance returns the response with status 101.
func (w *response) acceptance() []byte {
	chosen := cmp.Or(w.Header().Get("Upgrade"), w.upgrade.other)
	removeHop(w.Header())
	w.addOwnHeaders()
	if w.upgrade.asked {
		return websocket.Acceptance(w.request.Header, w.Header())
	}
	return websocket.Switch(chosen, w.Header())
}

// countWebSocket counts a connection for its route while it is open, and then its close code.
func (s *Server) countWebSocket(to *route, conn *websocket.Conn, hasCode bool) {
	open := s.metrics.webSockets.WithLabelValues(to.text)
	open.Inc()
	to.traffic.webSockets.Add(1)
	context.AfterFunc(conn.Context(), func() {
		open.Dec()
		to.traffic.webSockets.Add(-1)
		if hasCode && s.table.Load().routes[to.text] != nil { // the metrics of removed routes are forgotten
			s.metrics.countClosed(to.text, conn.Code())
		}
	})
}

// awaitEnd returns when the WebSocket has ended. The guest must be done with it.
func (w *response) awaitEnd() {
	conn := w.upgrade.conn
	<-conn.Context().Done()
	w.written = conn.Sent()
}

// relay passes the frames of a WebSocket between the client and the node of its guest. link is the
// connection to that node.
func relay(w *response, resp *http.Response, link net.Conn) error {
	guest, ok := resp.Body.(io.ReadWriteCloser)
	if !ok {
		return rpc.Errorf(rpc.Internal, "the other node has sent status 101 without a protocol")
	}
	maps.Copy(w.Header(), resp.Header)
	client, err := w.Upgrade()
	if err != nil {
		return err
	}
	rpc.Uncount(link)
	var sending sync.WaitGroup
	defer sending.Wait()
	defer client.Close()
	context.AfterFunc(client.Context(), func() { _ = guest.Close() }) // the guest learns that the client is gone
	// Either side may end at any time, and the close frames say why.
	sending.Go(func() { _, _ = io.CopyBuffer(guest, client, make([]byte, relayed)) })
	_, _ = io.CopyBuffer(client, guest, make([]byte, relayed))
	return nil
}

// webSockets are the WebSockets that pass through a node, or end at its guests.
type webSockets struct {
	limit  rpc.Limit // by client
	places share.Pool
	ended  sync.WaitGroup

	mu          sync.Mutex                 // guards the fields below
	open        map[*websocket.Conn]string // with their apps
	maintenance map[string]bool            // by app
	stopping    bool
}

// admit takes a place for a client's WebSocket.
func (all *webSockets) admit(client, app string) (release func(), err error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.stopping {
		return nil, errStopping
	}
	giveBack, ok := all.limit.Take(client)
	if !ok {
		return nil, errManyWebSockets
	}
	if !all.places.TryTake(app, 1) {
		giveBack()
		return nil, errManyWebSockets
	}
	all.ended.Add(1)
	return func() {
		all.places.Give(app, 1)
		giveBack()
		all.ended.Done()
	}, nil
}

var (
	nodeStops     = websocket.Closing{Code: websocket.Restart, Reason: "the node is stopping"}
	inMaintenance = websocket.Closing{Code: websocket.TryAgainLater, Reason: errMaintenance.text}
)

// keep remembers a connection until it ends, and releases its place then.
func (all *webSockets) keep(conn *websocket.Conn, app string, release func()) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.stopping {
		conn.End(nodeStops)
	}
	if all.maintenance[app] { // it has begun during the handshake
		conn.Dismiss(inMaintenance)
	}
	all.open[conn] = app
	context.AfterFunc(conn.Context(), func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		delete(all.open, conn)
		release()
	})
}

// dismiss closes the connections of the apps that are in maintenance.
func (all *webSockets) dismiss(maintenance map[string]bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.maintenance = maintenance
	for conn, app := range all.open {
		if maintenance[app] {
			conn.Dismiss(inMaintenance)
		}
	}
}

// close refuses further connections, closes the others gradually, and waits for their end.
func (all *webSockets) close() {
	all.mu.Lock()
	all.stopping = true
	websocket.SendAway(slices.Collect(maps.Keys(all.open)), lastWebSockets, nodeStops)
	all.mu.Unlock()
	all.ended.Wait()
}

// whyClosed describes what went wrong with a WebSocket, or returns "". err is the guest's failure.
func (u *upgrade) whyClosed(err error) string {
	if err = cmp.Or(err, u.conn.Violation()); err != nil {
		return err.Error()
	}
	return ""
}
