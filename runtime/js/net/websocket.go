package jsnet

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/coder/websocket"

	frames "github.com/wasmatrix/wasmatrix/internal/websocket"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// upgrade asks the server of an open connection for a WebSocket, with a URL, protocols and headers.
// It returns the status and the headers of the response, and the start of its body.
func upgrade(call *native.Call, c *conn) native.Later {
	url, options := call.Text(1), &websocket.DialOptions{Subprotocols: call.Texts(2), HTTPHeader: http.Header{}}
	for list := call.Texts(3); len(list) >= 2; list = list[2:] {
		options.HTTPHeader.Add(list[0], list[1])
	}
	options.HTTPHeader.Del(frames.ExtensionsHeader)
	return c.using(&c.writing, func(ctx context.Context, stream net.Conn) (any, error) {
		dial := func(context.Context, string, string) (net.Conn, error) { return stream, nil }
		options.HTTPClient = &http.Client{
			Transport:     &http.Transport{DialContext: dial, DialTLSContext: dial, MaxResponseHeaderBytes: readBytes},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
			Timeout:       handshakeTime,
		}
		socket, response, err := websocket.Dial(ctx, url, options) //nolint:bodyclose // the library does
		var body []byte
		switch {
		case err == nil:
			socket.SetReadLimit(frames.MaxMessage)
			c.set(stream, socket)
		case response == nil || response.StatusCode == http.StatusSwitchingProtocols:
			return nil, err
		default:
			body, err = io.ReadAll(response.Body) // the library keeps 1 KiB
		}
		var list []string
		for name, values := range response.Header {
			for _, value := range values {
				list = append(list, strings.ToLower(name), strings.ToValidUTF8(value, "\uFFFD"))
			}
		}
		return []any{response.StatusCode, list, body}, err
	})
}

// messaging returns an operation that needs the WebSocket.
func (c *conn) messaging(do func(context.Context, *websocket.Conn) (any, error)) native.Later {
	return func(ctx context.Context) (any, error) {
		if _, socket := c.current(); socket != nil {
			return do(ctx, socket)
		}
		return nil, errState
	}
}

func sendMessage(call *native.Call, c *conn) native.Later {
	data, kind := slices.Concat(call.Chunks(1)...), websocket.MessageBinary
	if call.Bool(2) {
		kind = websocket.MessageText
	}
	return c.messaging(func(ctx context.Context, socket *websocket.Conn) (any, error) {
		return nil, socket.Write(ctx, kind, data)
	})
}

// receiveMessage returns text, bytes, or the code and the reason of a close frame.
func receiveMessage(_ *native.Call, c *conn) native.Later {
	return c.messaging(func(ctx context.Context, socket *websocket.Conn) (any, error) {
		c.reading.Lock()
		defer c.reading.Unlock()
		kind, data, err := socket.Read(ctx)
		if closing, ok := errors.AsType[websocket.CloseError](err); ok {
			return []any{int(closing.Code), strings.ToValidUTF8(closing.Reason, "\uFFFD")}, nil
		}
		if kind == websocket.MessageText {
			return strings.ToValidUTF8(string(data), "\uFFFD"), err
		}
		return data, err
	})
}

// sayGoodbye sends a close frame, and waits up to five seconds for the server's.
func sayGoodbye(call *native.Call, c *conn) native.Later {
	code, reason := websocket.StatusCode(call.Int(1)), call.Text(2)
	return c.messaging(func(_ context.Context, socket *websocket.Conn) (any, error) { return nil, socket.Close(code, reason) })
}
