package sockets

import (
	"io"
	"sync"
	"time"
)

// idleBuffer is the first size of the buffer for a client's bytes. Most clients send little.
const idleBuffer = 1 << 10

// Adopt returns a socket for the connection to the guest's client, and closes the connection with
// the socket. Close must not block. Other goroutines call notify when the socket has changed.
func (all *Set) Adopt(conn io.ReadWriteCloser, notify func()) *Socket {
	c := client{conn, newOwnLink(func() { _ = conn.Close() })} // nobody could handle the error
	s := all.add(c.link, notify)
	s.conn = c
	go s.move(c, idleBuffer) // see Connect
	return s
}

// client is the stream of a guest's client.
type client struct {
	io.ReadWriter

	link *ownLink
}

// CloseWrite does nothing: the frames of a WebSocket say when it ends.
func (client) CloseWrite() error { return nil }

// SetWriteDeadline closes the connection at that time. Only [Socket.Close] calls it.
func (c client) SetWriteDeadline(at time.Time) error {
	time.AfterFunc(time.Until(at), c.link.Close)
	return nil
}

// Bell returns a socket that has a byte to read after each call of ring. Several calls leave one
// byte. Any goroutine may call ring, which calls notify.
func (all *Set) Bell(notify func()) (s *Socket, ring func()) {
	s = all.add(newOwnLink(func() {}), notify)
	s.shut, s.outErr = true, ErrShutDown
	rung := []byte{1}
	return s, func() { s.change(func() { s.in = rung }) }
}

// ownLink is the link of a socket that needs no permission.
type ownLink struct {
	done  chan struct{}
	close func()
}

func newOwnLink(closed func()) *ownLink {
	done := make(chan struct{})
	return &ownLink{done, sync.OnceFunc(func() {
		close(done)
		closed()
	})}
}

func (l *ownLink) Done() <-chan struct{} { return l.done }
func (l *ownLink) Err() error            { return nil }
func (l *ownLink) Pass(int) error        { return nil }
func (l *ownLink) Replied()              {}
func (l *ownLink) Close()                { l.close() }
