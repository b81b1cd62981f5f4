package raftlink

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Standing is a node's position in its Raft group.
type Standing struct {
	Term, LastIndex uint64
	Leads           bool // in that term
}

// StandingSource is the part of [raft.Raft] that knows a node's standing.
type StandingSource interface {
	CurrentTerm() uint64
	LastIndex() uint64
	State() raft.RaftState
}

// standingOf returns the current standing of r.
func standingOf(r StandingSource) Standing {
	s := Standing{Term: r.CurrentTerm(), LastIndex: r.LastIndex(), Leads: r.State() == raft.Leader}
	s.Leads = s.Leads && r.CurrentTerm() == s.Term
	return s
}

// A question is one byte. The answer is the term, the last index, and 1 if the node leads.
const (
	question   = '?'
	answerSize = 17
)

func (s Standing) answer() []byte {
	raw := binary.BigEndian.AppendUint64(make([]byte, 0, answerSize), s.Term)
	raw = binary.BigEndian.AppendUint64(raw, s.LastIndex)
	if s.Leads {
		return append(raw, 1)
	}
	return append(raw, 0)
}

// Ask asks a node that may belong to another founding for its standing. The node answers only if
// it belongs to the given one.
func (g *Gate) Ask(f Founding, address string, timeout time.Duration) (Standing, error) {
	var once Asker
	defer once.Close()
	return once.Ask(&Gate{StreamLayer: g.StreamLayer, founding: f}, address, timeout)
}

// serve answers a peer's questions until it disconnects.
func (g *Gate) serve(conn net.Conn) {
	g.mu.Lock()
	if g.closed {
		g.mu.Unlock()
		return
	}
	g.asking[conn] = struct{}{}
	g.mu.Unlock()
	defer func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.asking, conn)
	}()
	var asked [1]byte
	for {
		if _, err := io.ReadFull(conn, asked[:]); err != nil || asked[0] != question {
			return
		}
		r := g.raft.Load()
		if r == nil {
			return
		}
		if _, err := conn.Write(standingOf(*r).answer()); err != nil {
			return
		}
	}
}

// Asker asks a peer for its standing and keeps the connection for the next question to that peer.
// The zero value is ready to use.
type Asker struct {
	mu    sync.Mutex // held during a question: each answer belongs to the question before it
	conn  net.Conn
	peer  string    // the address that conn leads to
	tried time.Time // of the last failed attempt to connect
}

// redialRest is the minimum time between attempts to connect to an unreachable peer.
const redialRest = 20 * time.Millisecond

// ErrBusy is returned by Ask while another question is in flight.
var ErrBusy = errors.New("another question is in flight")

// Ask returns a peer's current standing. It never waits for another caller.
func (a *Asker) Ask(g *Gate, address string, timeout time.Duration) (Standing, error) {
	if !a.mu.TryLock() {
		return Standing{}, ErrBusy
	}
	defer a.mu.Unlock()
	if address != a.peer {
		a.closeLocked()
		a.peer = address
	}
	kept := a.conn != nil
	s, err := a.askLocked(g, address, timeout)
	if err != nil && kept && !isTimeout(err) { // the peer may have restarted since the last question
		s, err = a.askLocked(g, address, timeout)
	}
	return s, err
}

func isTimeout(err error) bool {
	timeout, ok := errors.AsType[net.Error](err)
	return ok && timeout.Timeout()
}

func (a *Asker) askLocked(g *Gate, address string, timeout time.Duration) (s Standing, err error) {
	deadline := time.Now().Add(timeout)
	if a.conn == nil {
		switch {
		case address == "":
			return s, errors.New("the peer's address is not known")
		case time.Since(a.tried) < redialRest:
			return s, errors.New("the peer was unreachable a moment ago")
		}
		if a.conn, err = g.dial(address, forQuestions, timeout); err != nil {
			a.conn, a.tried = nil, time.Now()
			return s, err
		}
	}
	// After an error the connection is closed: a late answer would be taken for the next
	// question's.
	defer func() {
		if err != nil {
			a.closeLocked()
		}
	}()
	if err := a.conn.SetDeadline(deadline); err != nil {
		return s, err
	}
	if _, err := a.conn.Write([]byte{question}); err != nil {
		return s, err
	}
	var raw [answerSize]byte
	if _, err := io.ReadFull(a.conn, raw[:]); err != nil {
		return s, err
	}
	return Standing{
		Term: binary.BigEndian.Uint64(raw[:]), LastIndex: binary.BigEndian.Uint64(raw[8:]), Leads: raw[16] == 1,
	}, nil
}

// Close closes the connection, if there is one.
func (a *Asker) Close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closeLocked()
}

func (a *Asker) closeLocked() {
	if a.conn != nil {
		_ = a.conn.Close()
		a.conn = nil
	}
}
