package sockets

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

type suspendedLink struct{ *ownLink }

func (suspendedLink) Pass(int) error {
	time.Sleep(2 * linger)
	return nil
}

type pipeStream struct{ net.Conn }

func (p pipeStream) CloseWrite() error { return p.Close() }

func TestClosedSocketSendsItsLastBytesAfterASuspension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		s := &Socket{
			all: &Set{}, link: suspendedLink{newOwnLink(func() { _ = near.Close() })}, conn: pipeStream{near},
			notify: func() {}, given: make(chan struct{}, 1),
		}
		go s.move(s.conn, BufferSize)
		if _, err := s.Write([]byte("last")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		s.Close()
		if got, err := io.ReadAll(far); string(got) != "last" {
			t.Errorf("the server got %q, %v", got, err)
		}
	})
}
