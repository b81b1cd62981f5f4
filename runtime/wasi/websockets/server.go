package websockets

import (
	_ "embed" // for the types
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"golang.org/x/net/http/httpguts"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/websocket"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

//go:embed interfaces.wasm
var types []byte

// Interfaces returns the interface for WebSockets, for [world.NewHost].
func Interfaces() world.Interfaces {
	const server = "wasmatrix:websocket/server#"
	functions := world.Functions{
		server + "accept":    func(c world.Call) { done(c, accept(c)) },
		server + "subscribe": func(c world.Call) { done(c, subscribe(c)) },
		server + "receive":   receive,
		server + "send-text": func(c world.Call) {
			done(c, connOf(c).send(c, websocket.OpText, []byte(c.Arg(0).Text(websocket.MaxMessage))))
		},
		server + "send-binary": func(c world.Call) { done(c, connOf(c).send(c, websocket.OpBinary, c.Arg(0).Bytes())) },
		server + "close":       func(c world.Call) { done(c, closeConn(c)) },
	}
	for name, f := range functions { // they need no handle, so any part of the guest could call them
		functions[name] = func(c world.Call) {
			if c.IsRestricted() {
				done(c, world.ErrNoGrants)
				return
			}
			f(c)
		}
	}
	return world.Interfaces{Types: types, Functions: []world.Functions{functions}}
}

const (
	// provider is the id of the capability for messages, as in wasi:messaging.
	provider = "messaging"
	// maxHeader limits the header of the response in bytes.
	maxHeader = 64 << 10
)

// The cases of the type event.
const (
	textEvent = iota
	binaryEvent
	messageEvent
	timeoutEvent
	closedEvent
)

var errNotAccepted = errors.New("there is no WebSocket: call accept first")

// conn is the WebSocket of a guest. A guest that has had one is not reused.
type conn struct {
	socket *sockets.Socket // nil until it is accepted
	frames websocket.Assembler
	held   int                // bytes of frames that count for the guest
	closed *websocket.Closing // nil until the client's frames have ended

	arrived      atomic.Bool // a message of the provider may wait
	messageFirst bool        // the provider and the client take turns
}

func connOf(c world.Call) *conn { return world.State[conn](c.Guest) }

func setError(to abi.Slot, err error) { to.SetText(strings.ToValidUTF8(err.Error(), "\uFFFD")) }

func done(c world.Call, err error) { c.Return(err, setError, nil) }

func accept(c world.Call) error {
	header, size, fields := http.Header{}, 0, c.Arg(0).Items()
	for n := range fields.Len() {
		name, value := fields.At(n).Field(0).Text(world.MaxText), fields.At(n).Field(1).Text(world.MaxText)
		switch size += len(name) + len(value); {
		case !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value):
			return fmt.Errorf("%.60q is not a valid header field", name+": "+value)
		case strings.EqualFold(name, websocket.ExtensionsHeader):
			return errors.New("components can't use extensions: leave out the header Sec-WebSocket-Extensions")
		case size > maxHeader:
			return fmt.Errorf("the header has more than %d bytes", maxHeader)
		}
		header.Add(name, value)
	}
	socket, err := c.AcceptWebSocket(c.Context, header)
	if err == nil {
		connOf(c).socket = socket
	}
	return err //nolint:wrapcheck // it is the whole reason
}

func subscribe(c world.Call) error {
	subject, ws, guest := c.Arg(0).Text(world.MaxText), connOf(c), c.Guest
	return c.Ask(func(s *capability.Session) error { //nolint:wrapcheck // it is the whole reason
		s.WatchMessages(func() {
			ws.arrived.Store(true)
			guest.Notify()
		})
		_, err := s.Subscribe(c.Context, provider, subject, true)
		return err
	})
}

func receive(c world.Call) {
	ws, began, timeout := connOf(c), time.Now(), abi.Forever
	if which, ms := c.Arg(0).Case(); which == abi.Some {
		timeout = time.Duration(ms.Uint()) * time.Millisecond
	}
	if ws.socket == nil {
		done(c, errNotAccepted)
		return
	}
	ws.messageFirst = !ws.messageFirst
	for {
		if ws.messageFirst && ws.fromProvider(c) || ws.fromClient(c) || ws.fromProvider(c) {
			return
		}
		left := timeout - time.Since(began)
		if left <= 0 {
			setEvent(c, timeoutEvent)
			return
		}
		c.Idle(c.Context, left)
	}
}

func setEvent(c world.Call, which int) abi.Slot { return c.Result().SetCase(abi.OK).SetCase(which) }

// fromProvider sets the result to a message or its error, and reports whether there is one.
func (ws *conn) fromProvider(c world.Call) bool {
	if ws.closed != nil || !ws.arrived.Swap(false) {
		return false
	}
	var m capability.Message
	err := c.Ask(func(s *capability.Session) (err error) {
		_, m, err = s.Receive(c.Context, 0, 0)
		return err
	})
	if err == nil {
		ws.arrived.Store(true) // there may be more
		to := setEvent(c, messageEvent)
		to.Field(0).SetText(strings.ToValidUTF8(m.Subject, "\uFFFD"))
		to.Field(1).SetBytes(m.Data)
		return true
	}
	if status := capability.FromError(err).Status; status == capability.Timeout || status == capability.InvalidRequest {
		return false // there is no message, or no subscription
	}
	ws.arrived.Store(true)
	done(c, err)
	return true
}

// fromClient sets the result to the client's next message or its end, and reports whether it did.
func (ws *conn) fromClient(c world.Call) bool {
	for ws.closed == nil {
		c.Yield(c.Context)
		op, payload, whole := ws.frames.Next()
		c.Hold(ws.frames.Size() - ws.held)
		ws.held = ws.frames.Size()
		switch {
		case !whole:
			if !ws.read(c) {
				return false
			}
		case op == websocket.OpBinary:
			setEvent(c, binaryEvent).SetBytes(payload)
			return true
		case op == websocket.OpText && utf8.Valid(payload):
			setEvent(c, textEvent).SetText(string(payload))
			return true
		case op == websocket.OpText:
			ws.end(c, websocket.Closing{Code: websocket.InvalidText, Reason: "a text is not UTF-8"})
		case op == websocket.OpPing:
			_ = ws.send(c, websocket.OpPong, payload) // if the client is gone, reading says so
		case op == websocket.OpClose:
			ws.end(c, websocket.ParseClosing(payload))
		}
	}
	to := setEvent(c, closedEvent)
	to.Field(0).SetUint(uint64(ws.closed.Code))
	to.Field(1).SetText(strings.ToValidUTF8(ws.closed.Reason, "\uFFFD"))
	return true
}

// read takes what the client has sent, and reports whether there was anything, or the end.
func (ws *conn) read(c world.Call) bool {
	b := c.Buffer(world.Piece)
	n, err := ws.socket.Read(b)
	if ws.frames.Add(b[:n]); err != nil {
		ws.closed = &websocket.Closing{Code: websocket.Abnormal}
	}
	return n > 0 || err != nil
}

// end sends the close frame that follows the client's last frame.
func (ws *conn) end(c world.Call, why websocket.Closing) {
	ws.closed = &why
	answer := websocket.Closing{Code: why.Code}
	if !why.Code.MayBeSent() && why.Code != websocket.NoCode {
		answer.Code = websocket.ProtocolError
	}
	_ = ws.send(c, websocket.OpClose, answer.Payload()) // the client may be gone
}

// send sends a frame. It waits while the client is slow.
func (ws *conn) send(c world.Call, op websocket.Opcode, payload []byte) error {
	if ws.socket == nil {
		return errNotAccepted
	}
	header := websocket.Header{Opcode: op, Final: true, Length: uint64(len(payload))}
	first := min(len(payload), world.Piece)
	for _, b := range [][]byte{append(header.Append(nil), payload[:first]...), payload[first:]} {
		for len(b) > 0 {
			c.Yield(c.Context)
			n, err := ws.socket.Write(b)
			if err != nil {
				return fmt.Errorf("the connection has ended: %w", err)
			}
			if b = b[n:]; n == 0 {
				c.Idle(c.Context, abi.Forever)
			}
		}
	}
	return nil
}

func closeConn(c world.Call) error {
	why := websocket.Closing{Code: websocket.Code(c.Arg(0).Uint()), Reason: c.Arg(1).Text(world.MaxText)}
	switch {
	case !why.Code.MayBeSent():
		return fmt.Errorf("close code %d: want 1000 to 1003, 1007 to 1014, or 3000 to 4999", why.Code)
	case len(why.Payload()) > websocket.MaxControl:
		return fmt.Errorf("the reason has %d bytes; the limit is %d", len(why.Reason), websocket.MaxControl-2)
	}
	return connOf(c).send(c, websocket.OpClose, why.Payload())
}
