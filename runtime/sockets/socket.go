package sockets

import (
	"cmp"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

const (
	// BufferSize is how many bytes a socket holds in each direction.
	BufferSize = 32 << 10
	// linger is how long a closed socket tries to send what the guest has written.
	linger = 5 * time.Second
)

// link is the permission for a connection, and ends the connection when it is closed.
type link interface {
	Done() <-chan struct{}
	Err() error
	Pass(size int) error
	Replied()
	Close()
}

// stream is an open connection.
type stream interface {
	io.ReadWriter
	CloseWrite() error
	SetWriteDeadline(at time.Time) error
}

// Socket is a TCP connection of a guest, or another stream that the guest uses in the same way.
type Socket struct {
	all    *Set
	link   link
	notify func()
	// They have a token when the guest has read all of in, and when it has changed out, shut or
	// closed.
	taken, given chan struct{}

	mu      sync.Mutex // guards the fields below
	conn    stream     // nil until it is connected
	dialErr error
	in      []byte // received, but not read
	inErr   error  // follows after in
	out     []byte // written, but not sent
	outErr  error
	deaf    bool // the guest reads no more
	shut    bool // the guest writes no more
	closed  bool
}

// run connects, and moves bytes until the link ends.
func (s *Socket) run(link *capability.Link) {
	conn, err := link.Dial()
	if err != nil {
		s.change(func() { s.dialErr = classify(err) })
		return
	}
	s.change(func() { s.conn = conn })
	s.move(conn, BufferSize)
}

// move moves bytes until the link ends. The buffer for reading begins with a size, and grows to
// [BufferSize] if it is filled.
func (s *Socket) move(conn stream, size int) {
	var receiving sync.WaitGroup
	receiving.Go(func() { s.receive(conn, size) })
	s.send(conn)
	s.link.Close()
	s.notify()
	receiving.Wait()
}

func (s *Socket) receive(conn stream, size int) {
	buffer := make([]byte, size)
	for {
		n, err := conn.Read(buffer)
		s.link.Replied()
		s.change(func() { s.in, s.inErr = buffer[:n], classify(err) })
		if err != nil || !s.await(s.taken) {
			return
		}
		if n == len(buffer) && n < BufferSize {
			buffer = make([]byte, BufferSize)
		}
	}
}

func (s *Socket) send(conn stream) {
	for s.await(s.given) {
		s.mu.Lock()
		out, shut, closed, err := s.out, s.shut, s.closed, s.outErr
		s.mu.Unlock()
		if s.link.Pass(len(out)) != nil { // the link or the guest has ended
			return
		}
		if len(out) > 0 && err == nil {
			err = s.write(conn, out)
			s.change(func() { s.out, s.outErr = s.out[len(out):], classify(err) })
		}
		if closed {
			return
		}
		if shut {
			_ = conn.CloseWrite() // if the connection is broken, reading reports that
		}
	}
}

// write sends bytes. A closed socket gets a new deadline, because it may have waited at the gate.
func (s *Socket) write(conn stream, b []byte) error {
	s.mu.Lock()
	closed := s.closed
	s.mu.Unlock()
	if closed {
		if err := conn.SetWriteDeadline(time.Now().Add(linger)); err != nil {
			return err
		}
	}
	_, err := conn.Write(b)
	return err
}

func (s *Socket) change(do func()) {
	s.mu.Lock()
	do()
	s.mu.Unlock()
	s.notify()
}

// await waits for a token, and returns false if the link ends first.
func (s *Socket) await(token <-chan struct{}) bool {
	select {
	case <-token:
		return true
	case <-s.link.Done():
		return false
	}
}

// Connected reports whether the connection has been made. It returns an error if that has failed,
// or if the permission was revoked.
func (s *Socket) Connected() (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conn != nil, s.errLocked()
}

func (s *Socket) errLocked() error { return cmp.Or(classify(s.link.Err()), s.dialErr) }

// Addrs returns the addresses of both ends. They are invalid until the socket is connected.
func (s *Socket) Addrs() (local, remote netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	conn, ok := s.conn.(*net.TCPConn)
	if !ok {
		return local, remote
	}
	return addrOf(conn.LocalAddr()), addrOf(conn.RemoteAddr())
}

func addrOf(a net.Addr) netip.AddrPort {
	tcp, _ := a.(*net.TCPAddr) // AddrPort accepts nil
	at := tcp.AddrPort()
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
}

// Readable reports whether Read would return bytes or an error.
func (s *Socket) Readable() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.in) > 0 || s.deaf || s.inErr != nil || s.errLocked() != nil
}

// Read returns what has arrived, which may be nothing.
func (s *Socket) Read(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch err := s.errLocked(); {
	case err != nil:
		return 0, err
	case s.deaf:
		return 0, io.EOF
	case len(s.in) == 0:
		return 0, s.inErr
	}
	n := copy(b, s.in)
	if s.in = s.in[n:]; len(s.in) == 0 {
		wake.Up(s.taken)
	}
	return n, nil
}

// Writable reports whether Write would accept bytes or return an error.
func (s *Socket) Writable() bool {
	n, err := s.Room()
	return n > 0 || err != nil
}

// Sent reports whether all bytes have been sent, and returns an error if they never will be.
func (s *Socket) Sent() (bool, error) {
	n, err := s.Room()
	return n == BufferSize, err
}

// Room returns how many bytes Write would accept.
func (s *Socket) Room() (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.roomLocked()
}

func (s *Socket) roomLocked() (int, error) {
	if err := cmp.Or(s.errLocked(), s.outErr); err != nil || s.conn == nil {
		return 0, err
	}
	if s.shut {
		return 0, ErrShutDown
	}
	return BufferSize - len(s.out), nil
}

// Write accepts as many bytes as there is room for, which may be none.
func (s *Socket) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, err := s.roomLocked()
	if n = min(n, len(b)); n > 0 {
		s.out = append(s.out, b[:n]...)
		wake.Up(s.given)
	}
	return n, err
}

// CloseRead makes Read return [io.EOF].
func (s *Socket) CloseRead() { s.change(func() { s.deaf = true }) }

// CloseWrite tells the other end, after all bytes, that no more will follow.
func (s *Socket) CloseWrite() {
	s.change(func() { s.shut = true })
	wake.Up(s.given)
}

// Close ends the connection, after it has sent what the guest has written.
func (s *Socket) Close() {
	delete(s.all.sockets, s)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shut, s.closed = true, true
	if len(s.out) == 0 || s.conn.SetWriteDeadline(time.Now().Add(linger)) != nil {
		s.link.Close()
	}
	wake.Up(s.given)
}
