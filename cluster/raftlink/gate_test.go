package raftlink

import (
	"context"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/rpc"
)

// listen returns a port that serves until the test ends.
func listen(t *testing.T) *rpc.Port {
	t.Helper()
	port, err := rpc.Listen("127.0.0.1:0", nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- port.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		_ = port.Close()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return port
}

func gate(t *testing.T, port *rpc.Port, founding Founding) *Gate {
	t.Helper()
	g := NewGate(port.RaftStream(port.Addr().String()), founding, slog.New(slog.DiscardHandler))
	t.Cleanup(func() { _ = g.Close() })
	return g
}

func TestConnectionsPassOnlyWithinAFounding(t *testing.T) {
	foundings := []Founding{{}, {1, "a"}, {1, "b"}, {1, "longer"}, {2, "a"}}
	dialer, listener := listen(t), listen(t)
	addr := raft.ServerAddress(listener.Addr().String())
	for _, to := range foundings {
		server := gate(t, listener, to)
		go echo(server)
		// A peer that sends no hello must not delay the others.
		silent, err := dialer.RaftStream("silent").Dial(addr, time.Second)
		if err != nil {
			t.Fatal(err)
		}
		for _, from := range foundings {
			conn, err := gate(t, dialer, from).Dial(addr, time.Second)
			if err != nil {
				t.Fatal(err)
			}
			var got [4]byte
			err = conn.SetDeadline(time.Now().Add(helloTimeout / 2))
			if err == nil {
				_, err = conn.Write([]byte("ping"))
			}
			if err == nil {
				_, err = io.ReadFull(conn, got[:])
			}
			if passed := err == nil && string(got[:]) == "ping"; passed != (from == to) {
				t.Errorf("from %+v to %+v: %q, %v", from, to, got, err)
			}
			_ = conn.Close()
		}
		_ = silent.Close()
	}
}

// echo sends back what peers say, until the gate is closed.
func echo(g *Gate) {
	for {
		conn, err := g.Accept()
		if err != nil {
			return
		}
		go func() {
			_, _ = io.Copy(conn, conn) // ends with the connection
			_ = conn.Close()
		}()
	}
}

// certified is a stream layer whose connections know their peer, as with TLS.
type certified struct {
	StreamLayer

	peer certifiedConn
}

func (s certified) Dial(to raft.ServerAddress, timeout time.Duration) (_ net.Conn, err error) {
	conn := s.peer
	conn.Conn, err = s.StreamLayer.Dial(to, timeout)
	return conn, err
}

func (s certified) Accept() (_ net.Conn, err error) {
	conn := s.peer
	conn.Conn, err = s.StreamLayer.Accept()
	return conn, err
}

type certifiedConn struct {
	net.Conn

	nodeID string
	voter  bool
}

func (c certifiedConn) Reached() string { return c.nodeID }
func (c certifiedConn) IsVoter() bool   { return c.voter }

func TestCallsPassOnlyFromAVoterToTheNamedNode(t *testing.T) {
	for peer, want := range map[certifiedConn]bool{
		{nodeID: "b", voter: true}: true, {nodeID: "c", voter: true}: false, {nodeID: "b"}: false,
	} {
		port := listen(t)
		addr := port.Addr().String()
		g := NewGate(certified{port.RaftStream(addr), peer}, Founding{}, slog.New(slog.DiscardHandler))
		var handled atomic.Bool
		g.Handle(func(context.Context, []byte) []byte {
			handled.Store(true)
			return nil
		})
		_, err := g.Call(t.Context(), string(Address("b", addr)), time.Minute, nil)
		must(t, g.Close())
		if (err == nil) != want || handled.Load() != want {
			t.Errorf("%+v: the call returns %v; handled: %t", peer, err, handled.Load())
		}
	}
}
