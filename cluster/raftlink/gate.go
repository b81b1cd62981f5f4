package raftlink

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/internal/stall"
)

// StreamLayer carries Raft's connections and can cut them all.
type StreamLayer interface {
	raft.StreamLayer
	// Cut closes all connections and refuses new ones until Restore.
	Cut()
	Restore()
}

// Founding identifies one founding of a Raft group. A group that lost its quorum is founded again,
// with the next generation.
//
// Traffic must not pass between foundings. Otherwise two returning voters of an abandoned one could
// elect a leader, and the new founding's leader would step down for its higher term.
type Founding struct {
	Generation uint64 `json:"generation"`
	Founder    string `json:"founder"` // a node id
}

const (
	// helloTimeout is how long a peer may take to send its hello.
	helloTimeout = 5 * time.Second
	// maxGreeting limits the accepted connections whose hello is still missing. Further ones wait.
	maxGreeting = 256
)

// What a connection is for.
const (
	forRaft      byte = 'R'
	forQuestions byte = 'A' // the caller asks repeatedly for the other node's standing
	forCalls     byte = 'C' // the caller sends one request to the other node's Handler
	forLine      byte = 'L' // the other node's LineHandler takes the connection
)

// hello returns what the dialing node sends first.
func (f Founding) hello(purpose byte) []byte {
	raw := binary.BigEndian.AppendUint64(nil, f.Generation)
	raw = append(raw, byte(len(f.Founder)))
	raw = append(raw, f.Founder...)
	return append(raw, purpose)
}

// Gate is a stream layer that connects only nodes of the same founding.
type Gate struct {
	StreamLayer

	founding Founding
	raft     atomic.Pointer[StandingSource] // answers questions; nil until Raft runs
	handler  atomic.Pointer[Handler]        // answers calls; nil for none
	lines    atomic.Pointer[LineHandler]    // nil for none
	log      *slog.Logger

	conns    chan net.Conn // unbuffered: Raft's
	done     chan struct{}
	greeting chan struct{} // a slot for each connection before its hello
	work     sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	asking map[net.Conn]struct{}
	closed bool
}

// NewGate returns a gate that accepts connections from stream until it is closed.
func NewGate(stream StreamLayer, founding Founding, log *slog.Logger) *Gate {
	g := &Gate{
		StreamLayer: stream, founding: founding, log: log,
		conns: make(chan net.Conn), done: make(chan struct{}),
		greeting: make(chan struct{}, maxGreeting), asking: map[net.Conn]struct{}{},
	}
	g.work.Go(g.accept)
	return g
}

// Answer makes the gate answer questions with the standing of r.
func (g *Gate) Answer(r StandingSource) { g.raft.Store(&r) }

// Dial connects to a peer's Raft.
func (g *Gate) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := g.dial(string(address), forRaft, timeout)
	if err != nil {
		return nil, err
	}
	return &patientConn{stall.Conn{Conn: conn}}, nil
}

// Address returns the address at which a gate dials a node, or "" if addr is empty. The gate
// accepts only that node there.
//
// Hosts may swap their addresses. Without the id, Raft would count the vote of one node as that of
// another one, and a node could even elect itself.
func Address(nodeID, addr string) raft.ServerAddress {
	if addr == "" {
		return ""
	}
	return raft.ServerAddress(nodeID + idEnd + addr)
}

// idEnd separates the id in the result of Address.
const idEnd = "@"

func (g *Gate) dial(address string, purpose byte, timeout time.Duration) (net.Conn, error) {
	nodeID, at, found := strings.Cut(address, idEnd)
	if !found {
		nodeID, at = "", address
	}
	conn, err := g.StreamLayer.Dial(raft.ServerAddress(at), timeout)
	if err != nil {
		return nil, err
	}
	if known, ok := conn.(interface{ Reached() string }); ok && nodeID != "" {
		if reached := known.Reached(); reached != "" && reached != nodeID { // it is empty without TLS
			return nil, errors.Join(fmt.Errorf("node %s answers at %s instead of node %s", reached, at, nodeID), conn.Close())
		}
	}
	err = conn.SetWriteDeadline(time.Now().Add(timeout))
	if err == nil {
		_, err = conn.Write(g.founding.hello(purpose))
	}
	if err == nil {
		err = conn.SetWriteDeadline(time.Time{})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("send hello to %s: %w", address, err), conn.Close())
	}
	return conn, nil
}

// Accept waits for the next connection from a peer's Raft.
func (g *Gate) Accept() (net.Conn, error) {
	select {
	case conn := <-g.conns:
		return conn, nil
	case <-g.done:
		return nil, net.ErrClosed
	}
}

// Close ends all connections. A second call does nothing.
func (g *Gate) Close() error {
	g.mu.Lock()
	if g.closed {
		g.mu.Unlock()
		return nil
	}
	g.closed = true
	for conn := range g.asking {
		_ = conn.Close() // its reader returns
	}
	g.mu.Unlock()
	close(g.done)
	err := g.StreamLayer.Close()
	g.work.Wait()
	return err
}

func (g *Gate) accept() {
	for {
		conn, err := g.StreamLayer.Accept()
		if err != nil {
			return // only Close makes Accept fail
		}
		select {
		case g.greeting <- struct{}{}:
		case <-g.done:
			_ = conn.Close()
			return
		}
		g.work.Go(func() { g.greet(conn) })
	}
}

// greet reads a peer's hello and hands the connection to Raft or answers its questions.
func (g *Gate) greet(conn net.Conn) {
	purpose, err := g.readHello(conn)
	<-g.greeting
	switch {
	case err != nil:
		g.log.Debug("rejected a raft connection", "addr", conn.RemoteAddr().String(), "err", err)
	case purpose == forQuestions:
		g.serve(conn)
	case !mayVote(conn):
		g.log.Warn("rejected a raft connection of a node that may not vote", "addr", conn.RemoteAddr().String())
	case purpose == forCalls:
		g.takeCall(conn)
	case purpose == forLine:
		g.takeLine(conn)
	case purpose == forRaft:
		select {
		case g.conns <- conn:
			return
		case <-g.done:
		}
	}
	_ = conn.Close()
}

// mayVote reports whether the node at the other end may take part in Raft. Other nodes may only ask
// questions.
func mayVote(conn net.Conn) bool {
	known, ok := conn.(interface{ IsVoter() bool })
	return !ok || known.IsVoter()
}

func (g *Gate) readHello(conn net.Conn) (purpose byte, err error) {
	if err := conn.SetReadDeadline(time.Now().Add(helloTimeout)); err != nil {
		return 0, err
	}
	ours := g.founding.hello(0)
	theirs := make([]byte, len(ours))
	const founderAt = 8 + 1 // after the generation and the founder's length
	if _, err := io.ReadFull(conn, theirs[:founderAt]); err != nil {
		return 0, err
	}
	if string(theirs[:founderAt]) != string(ours[:founderAt]) {
		return 0, fmt.Errorf("peer belongs to another founding (hello %x), this node to %+v", theirs[:founderAt], g.founding)
	}
	if _, err := io.ReadFull(conn, theirs[founderAt:]); err != nil {
		return 0, err
	}
	last := len(theirs) - 1
	if string(theirs[:last]) != string(ours[:last]) {
		return 0, fmt.Errorf("peer's group was founded by %q, this node's is %+v", theirs[founderAt:last], g.founding)
	}
	return theirs[last], conn.SetReadDeadline(time.Time{})
}
