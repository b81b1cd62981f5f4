package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

const (
	// grpcByte is the first byte of HTTP/2's preface.
	grpcByte = 'P'
	// raftByte starts a Raft connection. Raft's own first byte is a small number (its RPC type), so
	// a connection without raftByte is rejected and not misread.
	raftByte = 'R'
	// replicaByte starts a connection of the Raft group of the replicated keys. That group shares
	// only the port with the Raft group of the metadata.
	replicaByte = 'K'
	// databasesByte does the same for the replicated databases.
	databasesByte = 'D'
	// messagesByte starts a connection to the messaging server of the node.
	messagesByte = 'M'
	// requestsByte starts a connection for HTTP requests that another node passes on.
	requestsByte = 'H'
	// passedByte precedes the TLS connection of a user that another node passes on. This node must
	// serve it: if both believed that only the other votes, they would pass it back and forth.
	passedByte = 0x01
	// clientsByte starts the connection of a NATS client that another node passes on.
	clientsByte = 'C'

	// firstByteTimeout is how long a caller may send nothing. In both protocols the caller speaks
	// first, so this only has to allow for a lost packet or a paused host.
	firstByteTimeout = 5 * time.Second
	// maxConnsPerAddr and maxConns limit open connections, including those of Raft. Many agents may
	// share an address: package bench simulates 1,000 on one host, with a connection each. The
	// ingress of one node opens up to 2,688.
	maxConnsPerAddr = 3072
	maxConns        = 16384
	// acceptBackoff is the delay after a failed accept, for example without free file descriptors.
	// It doubles up to acceptBackoffMax, as in net/http.
	acceptBackoff    = 5 * time.Millisecond
	acceptBackoffMax = time.Second
)

// Port is the TCP port that gRPC and the Raft groups share. The first byte of a connection selects
// the protocol.
type Port struct {
	log  *slog.Logger
	ln   net.Listener
	grpc *inlet

	identity *identity.Keeper  // nil without TLS
	voter    func() string     // see PassUsersTo
	foreign  func(addr string) // see OnForeignNode

	work sync.WaitGroup

	mu      sync.Mutex            // guards all below
	streams map[byte]*RaftStream  // by the first byte of their connections
	conns   map[net.Conn]struct{} // connections that wait for their first byte
	callers map[*trackedConn]struct{}
	closed  bool
}

// Listen opens the port. It accepts connections only during Run, and only over TLS unless id is
// nil.
func Listen(addr string, id *identity.Keeper, log *slog.Logger) (*Port, error) {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("listen on the rpc port: %w", err)
	}
	return newPort(ln, id, log), nil
}

func newPort(ln net.Listener, id *identity.Keeper, log *slog.Logger) *Port {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	p := &Port{
		log: log, identity: id, voter: func() string { return "" }, foreign: func(string) {},
		ln:      LimitConns(ln, &Limit{PerAddr: maxConnsPerAddr, Total: maxConns}, log),
		grpc:    newInlet(ln.Addr()),
		streams: make(map[byte]*RaftStream),
		conns:   make(map[net.Conn]struct{}),
		callers: make(map[*trackedConn]struct{}),
	}
	if id != nil {
		id.OnRevoke(p.dropRevoked)
	}
	return p
}

// PassUsersTo makes the port pass the connections of users on to another node, at the address that
// voter returns, unless it is empty. A node that doesn't vote can't check a user's token, and must
// not see it. Call it before Run.
func (p *Port) PassUsersTo(voter func() string) { p.voter = voter }

// OnForeignNode makes the port report the address of each node of another cluster whose TLS
// handshake fails. Call it before Run.
func (p *Port) OnForeignNode(report func(addr string)) { p.foreign = report }

// GRPC returns the listener for gRPC connections. It closes with the port.
func (p *Port) GRPC() net.Listener { return p.grpc }

// RaftStream returns the transport for the Raft group of the metadata. Peers dial it at advertise
// (host:port). Each call closes the previous transport. Before the first call, Raft connections are
// rejected.
func (p *Port) RaftStream(advertise string) *RaftStream { return p.openStream(raftByte, advertise) }

// ReplicaStream does the same for the Raft group of the replicated keys.
func (p *Port) ReplicaStream(advertise string) *RaftStream {
	return p.openStream(replicaByte, advertise)
}

// DatabaseStream does the same for the Raft group of the replicated databases.
func (p *Port) DatabaseStream(advertise string) *RaftStream {
	return p.openStream(databasesByte, advertise)
}

// MessageStream carries connections to messaging servers in the same way.
func (p *Port) MessageStream(advertise string) *RaftStream {
	return p.openStream(messagesByte, advertise)
}

// RequestStream carries HTTP requests that nodes pass on.
func (p *Port) RequestStream(advertise string) *RaftStream {
	return p.openStream(requestsByte, advertise)
}

// ClientStream carries the connections of NATS clients to a voter, which checks their tokens.
func (p *Port) ClientStream(advertise string) *RaftStream {
	return p.openStream(clientsByte, advertise)
}

func (p *Port) openStream(first byte, advertise string) *RaftStream {
	s := newRaftStream(first, advertise, p.identity)
	p.mu.Lock()
	old, closed := p.streams[first], p.closed
	p.streams[first] = s
	p.mu.Unlock()
	if old != nil {
		_ = old.Close()
	}
	if closed {
		_ = s.Close()
	}
	return s
}

// Addr returns the address on which the port listens.
func (p *Port) Addr() net.Addr { return p.ln.Addr() }

// Run accepts connections until ctx ends or the port is closed. When it returns, the port is closed
// and all its goroutines have ended.
func (p *Port) Run(ctx context.Context) error {
	defer p.work.Wait()
	defer p.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = p.Close() })()
	if p.identity != nil {
		p.work.Go(func() { p.dropUsers(ctx) })
	}

	again := retry.Backoff{First: acceptBackoff, Most: acceptBackoffMax}
	for {
		conn, err := p.ln.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			// Accept fails because of a single connection, or a lack of file descriptors or memory.
			// Both are temporary.
			backoff := again.Next()
			p.log.WarnContext(ctx, "could not accept a connection on the rpc port; retrying",
				"addr", p.Addr().String(), "err", err, "retry_in", backoff)
			select {
			case <-time.After(backoff):
			case <-p.grpc.done:
			}
			continue
		}
		again.Reset()
		p.work.Go(func() { p.decide(conn) })
	}
}

// Close closes the port, its listeners, and the connections that were not accepted yet. It also
// closes Raft connections. Accepted gRPC connections belong to their server.
func (p *Port) Close() error {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return nil
	}
	p.closed = true
	streams := slices.Collect(maps.Values(p.streams))
	for conn := range p.conns {
		_ = conn.Close()
	}
	p.mu.Unlock()

	err := p.ln.Close()
	_ = p.grpc.Close()
	for _, s := range streams {
		_ = s.Close()
	}
	return err
}

// Take serves a connection that another port of the node has accepted.
func (p *Port) Take(conn net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		_ = conn.Close()
		return
	}
	p.work.Go(func() { p.decide(conn) })
}

// decide reads the first byte of a connection and passes the connection to its protocol.
func (p *Port) decide(conn net.Conn) {
	if !p.hold(conn) {
		_ = conn.Close()
		return
	}
	open, first, err := p.open(conn)
	stream := p.release(conn, first)
	switch {
	case err != nil:
		p.log.Debug("closed an rpc connection before its first request", "addr", conn.RemoteAddr().String(), "err", err)
		_ = conn.Close()
	case open == nil: // it was passed on
	case first == grpcByte:
		p.grpc.put(open.unread(first))
	case stream != nil && open.isNode():
		stream.take(open)
	default:
		p.log.Debug("closed an rpc connection that is neither gRPC nor Raft of a node", "addr", conn.RemoteAddr().String(),
			"first_byte", first)
		_ = open.Close()
	}
}

// hold registers a waiting connection, so that Close can close it. It returns false if the port is
// closed.
func (p *Port) hold(conn net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	p.conns[conn] = struct{}{}
	return true
}

// release removes a waiting connection. It returns the Raft transport for its first byte, or nil.
func (p *Port) release(conn net.Conn, first byte) *RaftStream {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, conn)
	return p.streams[first]
}

// inlet is a listener that gets its connections from the port.
type inlet struct {
	addr  net.Addr
	conns chan net.Conn // unbuffered: a sender waits for an Accept
	done  chan struct{}
	close sync.Once
}

var _ net.Listener = (*inlet)(nil)

func newInlet(addr net.Addr) *inlet {
	return &inlet{addr: addr, conns: make(chan net.Conn), done: make(chan struct{})}
}

// put passes a connection to the next Accept, or closes it if the inlet is closed.
func (l *inlet) put(conn net.Conn) {
	select {
	case l.conns <- conn:
	case <-l.done:
		_ = conn.Close()
	}
}

// Accept waits for the next connection.
func (l *inlet) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.done:
		return nil, &net.OpError{Op: "accept", Net: l.addr.Network(), Addr: l.addr, Err: net.ErrClosed}
	}
}

// Close ends Accept. Accepted connections stay open.
func (l *inlet) Close() error {
	l.close.Do(func() { close(l.done) })
	return nil
}

// Addr returns the address that peers dial.
func (l *inlet) Addr() net.Addr { return l.addr }
