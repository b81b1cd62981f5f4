package identity

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
)

// maxHello limits how much is read before the server name of a connection is known.
const maxHello = 32 << 10

// errRead ends a handshake whose beginning was only read.
var errRead = errors.New("the hello was read")

// ServerName returns the server name that a TLS client asks for, without answering it. The returned
// connection still has everything that the client sent.
func ServerName(conn net.Conn) (name string, unread net.Conn, err error) {
	seen := &bytes.Buffer{}
	reader := readOnly{Conn: conn, r: io.TeeReader(io.LimitReader(conn, maxHello), seen)}
	err = tls.Server(reader, &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			name = hello.ServerName
			return nil, errRead
		},
	}).Handshake()
	if !errors.Is(err, errRead) {
		return "", nil, errors.Join(errors.New("this is not a TLS handshake"), err)
	}
	return name, Unread(conn, seen.Bytes()), nil
}

// readOnly is a connection that discards what is written, such as the alert after errRead.
type readOnly struct {
	net.Conn

	r io.Reader
}

func (c readOnly) Read(b []byte) (int, error)  { return c.r.Read(b) }
func (c readOnly) Write(b []byte) (int, error) { return len(b), nil }

// Unread returns a connection from which first is read before the rest.
func Unread(conn net.Conn, first []byte) net.Conn {
	return &unread{Conn: conn, first: first}
}

type unread struct {
	net.Conn

	first []byte // without a lock, since a connection has one reader at a time
}

// Read reads what was unread, and then from the connection.
func (c *unread) Read(b []byte) (int, error) {
	if len(c.first) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.first)
	c.first = c.first[n:]
	return n, nil
}

// NetConn returns the wrapped connection.
func (c *unread) NetConn() net.Conn { return c.Conn }
