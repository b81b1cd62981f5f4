package jsobjects

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/internal/websocket"
	jshttp "github.com/wasmatrix/wasmatrix/runtime/js/http"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
)

// mostLinks limits the sockets of replies that a run has.
const mostLinks = 1024

var errManyLinks = native.RangeError("%d WebSockets or streams of calls are open, which is the limit: close some", mostLinks)

// link is the socket of a reply, on the caller's side.
type link struct {
	objects.Socket

	frames chan objects.Frame // nil until the script has accepted it

	received, sent atomic.Bool // a close frame
}

type links struct{ native.Handles[*link] }

// Close ends the sockets that are left.
func (all *links) Close() {
	for _, l := range all.All {
		if l.frames == nil {
			objects.Abandon(l)
		} else {
			go l.Send(objects.CloseFrame(websocket.Abnormal, "")) // see Abandon
		}
	}
}

func addLink(r *native.Run, s objects.Socket) (int, error) {
	if s == nil {
		return 0, nil
	}
	all := native.State[links](r)
	maps.DeleteFunc(all.All, func(_ int, l *link) bool { return l.received.Load() && l.sent.Load() })
	if len(all.All) >= mostLinks {
		objects.Abandon(s)
		return 0, errManyLinks
	}
	return all.Add(&link{Socket: s}), nil
}

// takeLink returns a socket that the script passes on.
func takeLink(r *native.Run, number int) (objects.Socket, error) {
	all := native.State[links](r)
	l, err := all.Get(number)
	if err != nil || l.frames != nil {
		return nil, native.TypeError("the webSocket of the response has been accepted or returned before")
	}
	delete(all.All, number)
	return l.Socket, nil
}

func linkReceive(c *native.Call) (any, error) {
	l, err := native.State[links](c.Run).Get(c.Int(0))
	if err != nil {
		return nil, err
	}
	if over := c.Ctx.Done(); l.frames == nil {
		l.frames = make(chan objects.Frame)
		l.Listen(func(f objects.Frame) {
			select {
			case l.frames <- f:
				l.received.Store(f.Op == websocket.OpClose)
			case <-over:
			}
		})
	}
	return native.Later(func(ctx context.Context) (any, error) {
		select {
		case f := <-l.frames:
			return valueOf(f), nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}), nil
}

func linkSend(c *native.Call) (any, error) {
	l := native.State[links](c.Run).All[c.Int(0)]
	f, err := frameOf(c, 1)
	if l == nil || err != nil || l.sent.Load() {
		return nil, err
	}
	return native.Later(func(ctx context.Context) (any, error) {
		taken := make(chan struct{})
		go func() { // it ends when the object takes the frame, or is reset
			defer close(taken)
			l.Send(f)
			l.sent.Store(f.Op == websocket.OpClose)
		}()
		select {
		case <-taken:
		case <-ctx.Done():
		}
		return nil, nil
	}), nil
}

// handOver is a response whose connection can become a WebSocket that needs no guest.
type handOver interface {
	HandOver() (*websocket.Conn, error)
}

// linkHandOver answers the run's request with status 101, and joins its client with a socket.
func linkHandOver(c *native.Call) (any, error) {
	header, err := jshttp.SetHeader(c, 1)
	to, ok := c.Response.(handOver)
	if err != nil || !ok {
		return nil, cmp.Or[error](err, native.TypeError("this request can't become a WebSocket"))
	}
	s, err := takeLink(c.Run, c.Int(0))
	if err != nil {
		return nil, err
	}
	delete(header, websocket.ExtensionsHeader)
	c.Block(func() {
		var conn *websocket.Conn
		if conn, err = to.HandOver(); err == nil {
			objects.Join(objects.Connected(conn), s)
		} else {
			objects.Abandon(s)
		}
	})
	if err == nil {
		jshttp.Upgraded(c.Run)
	}
	return nil, err
}

// frameOf returns an argument that is a Frame of websocket/socket.ts.
func frameOf(c *native.Call, n int) (objects.Frame, error) {
	if c.Has(n) {
		switch data := c.Args[n].(type) {
		case string:
			return objects.Frame{Op: websocket.OpText, Data: []byte(data)}, nil
		case []byte:
			return objects.Frame{Op: websocket.OpBinary, Data: bytes.Clone(data)}, nil
		}
	}
	closing := &native.Call{Args: c.List(n)}
	code := websocket.Code(min(max(closing.Int(0), 0), 1<<16-1))
	f := objects.CloseFrame(code, closing.Text(1))
	if !code.MayBeSent() && code != websocket.NoCode && code != websocket.Abnormal || len(f.Data) > websocket.MaxControl {
		return f, native.TypeError("a WebSocket can't be closed with this code and reason")
	}
	return f, nil
}

// valueOf is the inverse of frameOf.
func valueOf(f objects.Frame) any {
	switch f.Op {
	case websocket.OpText:
		return string(f.Data)
	case websocket.OpClose:
		why := websocket.ParseClosing(f.Data)
		return []any{int(why.Code), why.Reason}
	default:
		return f.Data
	}
}
