package data

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

var errRefused = errors.New("connection refused")

// network connects the hosts in memory. Like TCP, a link that is cut delays data and loses none.
type network struct {
	tls    bool                                                 // the caller learns which node has answered
	delay  time.Duration                                        // of each link; 0 unless the schedule has loans
	onLine func(r *route, sender io.Closer, data []byte) []byte // passes the bytes of lines then
	calm   bool                                                 // no random delays
	pumps  sync.WaitGroup

	mu      sync.Mutex // guards the fields below, and those of all streams
	streams map[port]*stream
	cuts    map[link]int  // how many faults cut each link
	changed chan struct{} // closed when cuts changes
}

// port is where one group listens on a host.
type port struct{ host, group string }

func (port) Network() string  { return "memory" }
func (p port) String() string { return p.host }

// link joins two hosts, in both directions.
type link [2]string

func between(a, b string) link { return link{min(a, b), max(a, b)} }

func newNetwork(tls bool) *network {
	return &network{
		tls: tls, onLine: disturb, streams: map[port]*stream{}, cuts: map[link]int{}, changed: make(chan struct{}),
	}
}

// cut cuts links until restore is called.
func (n *network) cut(links ...link) (restore func()) {
	count := func(by int) {
		n.mu.Lock()
		defer n.mu.Unlock()
		for _, l := range links {
			n.cuts[l] += by
		}
		close(n.changed)
		n.changed = make(chan struct{})
	}
	count(1)
	return func() { count(-1) }
}

// await waits until a link works, and reports whether the caller still waits for that.
func (n *network) await(l link, timeout <-chan time.Time, closed <-chan struct{}) bool {
	for {
		n.mu.Lock()
		works, changed := n.cuts[l] == 0, n.changed
		n.mu.Unlock()
		if works {
			return true
		}
		select {
		case <-changed:
		case <-timeout:
			return false
		case <-closed:
			return false
		}
	}
}

// pump carries one direction of a connection, and then its end.
func (n *network) pump(r *route, from, to net.Conn) {
	defer from.Close()
	defer to.Close()
	defer r.awaitLate()
	buffer := make([]byte, 16<<10)
	for {
		count, err := from.Read(buffer)
		if count > 0 && !r.begun.Swap(true) {
			r.isLine.Store(buffer[count-1] == forLine)
		}
		if n.delay > 0 {
			count = copy(buffer, n.hold(r, from, buffer[:count]))
		}
		if !n.calm && rand.IntN(16) == 0 {
			<-time.After(rand.N(second / 20))
		}
		if n.await(r.link, nil, nil); err != nil {
			return
		}
		if _, err := to.Write(buffer[:count]); err != nil {
			return
		}
	}
}

// stream is the stream layer of one group on one node.
type stream struct {
	net      *network
	at       port
	nodeID   string
	accepted chan net.Conn
	done     chan struct{}

	conns       map[*conn]bool
	cut, closed bool
}

// listen returns a new stream for a port, and closes the previous one.
func (n *network) listen(at port, nodeID string) *stream {
	s := &stream{
		net: n, at: at, nodeID: nodeID, accepted: make(chan net.Conn, 64), done: make(chan struct{}), conns: map[*conn]bool{},
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if old := n.streams[at]; old != nil {
		old.closeLocked()
	}
	n.streams[at] = s
	return s
}

// unplug closes the streams of a host.
func (n *network) unplug(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for at, s := range n.streams {
		if at.host == host {
			s.closeLocked()
		}
	}
}

func (s *stream) Addr() net.Addr { return s.at }

func (s *stream) Accept() (net.Conn, error) {
	select {
	case c := <-s.accepted:
		return c, nil
	case <-s.done:
		return nil, net.ErrClosed
	}
}

func (s *stream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	n, l := s.net, between(s.at.host, string(address))
	if !n.await(l, time.After(timeout), s.done) {
		return nil, os.ErrDeadlineExceeded
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	peer := n.streams[port{string(address), s.at.group}]
	if s.cut || s.closed || peer == nil || peer.cut || peer.closed || len(peer.accepted) == cap(peer.accepted) {
		return nil, errRefused
	}
	ours, near := s.openLocked(peer)
	theirs, far := peer.openLocked(s)
	r := &route{link: l}
	ours.route, theirs.route = r, r
	n.pumps.Go(func() { n.pump(r, near, far) })
	n.pumps.Go(func() { n.pump(r, far, near) })
	peer.accepted <- theirs
	return ours, nil
}

// openLocked returns a new connection of this stream, and its other end for the pumps.
func (s *stream) openLocked(peer *stream) (*conn, net.Conn) {
	inner, outer := net.Pipe()
	c := &conn{Conn: inner, stream: s}
	if s.net.tls {
		c.reached = peer.nodeID
	}
	s.conns[c] = true
	return c, outer
}

func (s *stream) Cut() {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	s.cut = true
	s.hangUpLocked()
}

func (s *stream) Restore() {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	s.cut = false
}

func (s *stream) Close() error {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	s.closeLocked()
	return nil
}

func (s *stream) closeLocked() {
	if !s.closed {
		s.closed = true
		close(s.done)
		s.hangUpLocked()
	}
}

func (s *stream) hangUpLocked() {
	for c := range s.conns {
		_ = c.Conn.Close() // never fails
	}
	clear(s.conns)
}

// conn is one end of a connection.
type conn struct {
	net.Conn

	stream  *stream
	route   *route
	reached string
}

// Reached returns the id of the node at the other end, or "" without TLS.
func (c *conn) Reached() string { return c.reached }

func (c *conn) Close() error {
	c.stream.net.mu.Lock()
	defer c.stream.net.mu.Unlock()
	delete(c.stream.conns, c)
	return c.Conn.Close()
}
