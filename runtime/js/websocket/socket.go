package jswebsocket

import (
	"context"
	"sync/atomic"
	"unicode/utf8"

	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/internal/websocket"
	jshttp "github.com/wasmatrix/wasmatrix/runtime/js/http"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// Functions are the functions that client.ts declares.
var Functions = native.Functions{
	"websocketAccept": accept,
	"websocketSend":   withConn(send),
	"websocketClose":  withConn(closeConn),
	"websocketWait":   withConn(wait),
	"websocketNext":   withConn(next),
}

// conn is the WebSocket of a run.
type conn struct {
	socket  *sockets.Socket // nil until it is accepted
	changed chan struct{}   // has a token when the socket may be ready
	frames  websocket.Assembler
	out     []byte             // frames that wait for the client
	held    int                // bytes of both that count for the guest
	closed  *websocket.Closing // nil until the client's frames have ended
	more    bool               // frames may have another message

	waiting atomic.Bool // a call of wait
	backlog atomic.Bool // out is not empty
}

func withConn(f func(c *native.Call, ws *conn) (any, error)) native.Function {
	return func(c *native.Call) (any, error) {
		ws := native.State[conn](c.Run)
		if ws.socket == nil {
			return nil, native.TypeError("the WebSocket is closed, or belongs to an earlier request")
		}
		return f(c, ws)
	}
}

// accept answers the request with status 101 and a header.
func accept(c *native.Call) (any, error) {
	ws := native.State[conn](c.Run)
	if ws.socket != nil {
		return nil, native.TypeError("the request has been answered")
	}
	header, err := jshttp.SetHeader(c, 0)
	if err != nil {
		return nil, err
	}
	delete(header, websocket.ExtensionsHeader)
	if ws.changed == nil {
		ws.changed = make(chan struct{}, 1)
	}
	if c.Block(func() { ws.socket, err = c.Upgrade(ws.notify) }); err == nil {
		jshttp.Upgraded(c.Run)
	}
	return nil, err
}

func (ws *conn) notify() { wake.Up(ws.changed) }

// send sends a string as text, and bytes as a binary message.
func send(c *native.Call, ws *conn) (any, error) {
	if c.Has(0) {
		if text, ok := c.Args[0].(string); ok {
			return nil, ws.send(c.Run, websocket.OpText, []byte(text))
		}
	}
	return nil, ws.send(c.Run, websocket.OpBinary, c.Bytes(0))
}

// closeConn sends a close frame with a code and a reason. The code 1005 stands for none.
func closeConn(c *native.Call, ws *conn) (any, error) {
	why := websocket.Closing{Code: websocket.Code(min(max(c.Int(0), 0), 1<<16-1)), Reason: c.Text(1)}
	if !why.Code.MayBeSent() && why.Code != websocket.NoCode || len(why.Payload()) > websocket.MaxControl {
		return nil, native.TypeError("a WebSocket can't be closed with this code and reason")
	}
	return nil, ws.send(c.Run, websocket.OpClose, why.Payload())
}

func (ws *conn) send(r *native.Run, op websocket.Opcode, payload []byte) error {
	header := websocket.Header{Opcode: op, Final: true, Length: uint64(len(payload))}.Append(nil)
	if len(header)+len(payload) > r.MemoryLimit-r.Held() {
		return native.RangeError("the client takes its messages too slowly, and they fill the memory: send less, or raise --memory")
	}
	if err := r.Hold(len(header) + len(payload)); err != nil {
		return err
	}
	ws.held += len(header) + len(payload)
	ws.out = append(append(ws.out, header...), payload...)
	return ws.flush(r)
}

// flush gives the socket what it has room for, and counts the rest.
func (ws *conn) flush(r *native.Run) error {
	if len(ws.out) > 0 {
		n, err := ws.socket.Write(ws.out)
		if ws.out = ws.out[n:]; len(ws.out) == 0 || err != nil { // if the client is gone, reading says so
			ws.out = nil
		}
		if ws.backlog.Store(ws.out != nil); ws.out != nil {
			ws.notify() // wait may have missed the room
		}
	}
	size := len(ws.out) + ws.frames.Size()
	if err := r.Hold(size - ws.held); err != nil {
		return err
	}
	ws.held = size
	return nil
}

// wait returns a promise that is fulfilled when next has something to do.
func wait(_ *native.Call, ws *conn) (any, error) {
	if !ws.waiting.CompareAndSwap(false, true) {
		return nil, native.TypeError("the WebSocket is already being read")
	}
	ready, reads := ws.more, ws.closed == nil
	return native.Later(func(ctx context.Context) (any, error) {
		defer ws.waiting.Store(false)
		for !ready && !ws.ready(reads) {
			select {
			case <-ws.changed:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		return nil, nil
	}), nil
}

func (ws *conn) ready(reads bool) bool {
	if !ws.backlog.Load() {
		return !reads || ws.socket.Readable()
	}
	return reads && ws.socket.Readable() || ws.socket.Writable()
}

// next returns the client's next message, or undefined if there is none yet. When the connection
// has ended and everything is sent, it returns the code and the reason.
func next(c *native.Call, ws *conn) (any, error) {
	message, err := ws.receive(c.Run)
	ws.more = message != nil
	if err == nil {
		err = ws.flush(c.Run)
	}
	if message == nil && ws.closed != nil && ws.out == nil {
		return []any{int(ws.closed.Code), ws.closed.Reason}, err
	}
	return message, err
}

func (ws *conn) receive(r *native.Run) (message any, err error) {
	for ws.closed == nil && err == nil {
		r.Yield()
		switch op, payload, whole := ws.frames.Next(); {
		case !whole:
			if !ws.read() {
				return nil, nil
			}
			err = ws.flush(r)
		case op == websocket.OpBinary:
			return payload, nil
		case op == websocket.OpText && utf8.Valid(payload):
			return string(payload), nil
		case op == websocket.OpText:
			err = ws.end(r, websocket.Closing{Code: websocket.InvalidText, Reason: "a text is not UTF-8"})
		case op == websocket.OpPing:
			err = ws.send(r, websocket.OpPong, payload)
		case op == websocket.OpClose:
			err = ws.end(r, websocket.ParseClosing(payload))
		}
	}
	return nil, err
}

// read takes what the client has sent, and reports whether there was anything.
func (ws *conn) read() bool {
	var buffer [4 << 10]byte
	n, err := ws.socket.Read(buffer[:])
	if ws.frames.Add(buffer[:n]); err != nil {
		ws.closed = &websocket.Closing{Code: websocket.Abnormal}
	}
	return n > 0
}

// end sends the close frame that follows the client's last frame.
func (ws *conn) end(r *native.Run, why websocket.Closing) error {
	answer := why
	switch {
	case !utf8.ValidString(why.Reason):
		why = websocket.Closing{Code: websocket.InvalidText}
		answer = why
	case !why.Code.MayBeSent() && why.Code != websocket.NoCode:
		answer = websocket.Closing{Code: websocket.ProtocolError}
	}
	ws.closed = &why
	return ws.send(r, websocket.OpClose, answer.Payload())
}
