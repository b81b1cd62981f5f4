package websocket

import (
	"net"
	"net/http"
	"regexp"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// notOpaque matches a list of protocols with WebSocket, or with one that carries further requests.
// Those would bypass the routes and their passwords.
var notOpaque = regexp.MustCompile(`(?i)(^|,)\s*(websocket|h2c?|http|tls)\s*($|[/,])`)

// AskedOpaque returns the protocols other than WebSocket that a request asks for, or "".
func AskedOpaque(r *http.Request) string {
	protocols := strings.Join(r.Header["Upgrade"], ", ")
	if protocols == "" || r.ProtoMajor != 1 || r.ProtoMinor < 1 || notOpaque.MatchString(protocols) ||
		!httpguts.HeaderValuesContainsToken(r.Header["Connection"], "upgrade") {
		return ""
	}
	return protocols
}

// NewOpaque is like [NewConn], for another protocol than WebSocket. All bytes pass unchanged. There
// are no pings, and the end of the stream takes the place of a close frame.
func NewOpaque(raw net.Conn, early []byte) *Conn {
	c := NewConn(raw, early, false)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.opaque = true
	c.timer.Stop()
	return c
}

// readOpaque is Read without frames. The caller holds the lock for reading.
func (c *Conn) readOpaque(p []byte) (int, error) {
	n, err := c.from.Read(p)
	if n == 0 {
		c.checkRead(err)
	}
	return n, c.readErr
}

// writeOpaque is Write without frames. The caller holds the lock for writing.
func (c *Conn) writeOpaque(p []byte) (int, error) {
	if err := c.send(p); err != nil {
		return 0, err
	}
	return len(p), nil
}

// endOpaque ends the stream to the client. Closing the connection with unread bytes would reset it,
// and the client might lose the guest's last bytes.
func (c *Conn) endOpaque() {
	if half, ok := c.raw.(interface{ CloseWrite() error }); !ok || half.CloseWrite() != nil {
		c.cut()
	}
}
