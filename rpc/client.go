package rpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	grpcbackoff "google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

const (
	// maxRequest is the maximum size of a message to a server. It limits how much memory a caller can
	// make a node use. Modules and reports are sent in several messages.
	maxRequest = 4 << 20
	// maxResponse is the maximum size of a message from a server. Long lists are sent in several
	// messages, see [Parts].
	maxResponse = 64 << 20
	// streamWindow and connWindow limit the bytes in flight to a receiver. Without fixed limits, gRPC
	// measures the connection: both sides send a ping with almost every short call.
	streamWindow = 512 << 10
	connWindow   = 16 << 20

	// reconnectMax is the longest delay between two attempts to connect, so that a restarted node
	// is found quickly.
	reconnectMax = 500 * time.Millisecond
	// connectTimeout limits one attempt to connect. It allows for one lost SYN, which is sent again
	// after 1 s. Calls wait for it, so it also limits how long an unreachable host delays them.
	// Between nodes, the handshakes have a limit of their own: see patientTLS.
	connectTimeout = 2 * time.Second
	// clientKeepalive is how long a connection may be idle before the client pings. gRPC's minimum
	// is 10 s.
	clientKeepalive = 10 * time.Second
	// keepaliveTimeout limits how long the answer to a ping may take. It is longer than the pauses
	// of a busy 2-core host. For clients it also limits how long sent data may be unacknowledged
	// (TCP_USER_TIMEOUT).
	keepaliveTimeout = 5 * time.Second
	// clientIdle is when connections without calls are closed. Until then, gRPC redials a dead peer
	// twice a second, and after the loss of a voter, all nodes do that.
	clientIdle = 15 * time.Second

	// The delays of Retry: they double from retryStart and vary by half, so the longest is 500 ms.
	retryStart  = 50 * time.Millisecond
	retryMax    = 333 * time.Millisecond
	retryJitter = 0.5
)

// Dial returns a client connection to a node, given by HOST:PORT or the path of its socket after
// [SocketScheme]. It connects at the first call, and reconnects when necessary. Without a token, it
// doesn't use TLS.
//
// others are the addresses of further nodes of the same cluster. If a node doesn't answer, the
// connection uses the next one.
func Dial(addr string, token *identity.UserToken, others ...string) (*grpc.ClientConn, error) {
	if token == nil || strings.HasPrefix(addr, SocketScheme) {
		return dialAs(userAgent, addr, insecure.NewCredentials())
	}
	nodes := resolver.State{Addresses: []resolver.Address{{Addr: addr}}}
	for _, other := range others {
		nodes.Addresses = append(nodes.Addresses, resolver.Address{Addr: other})
	}
	fixed := manual.NewBuilderWithScheme("passthrough")
	fixed.InitialState(nodes)
	return dialAs(userAgent, addr, credentials.NewTLS(identity.ToCluster(token.Authority, http2)),
		grpc.WithPerRPCCredentials(bearer(token.Reveal())), grpc.WithResolvers(fixed))
}

func dialAs(agent, addr string, security credentials.TransportCredentials, more ...grpc.DialOption) (*grpc.ClientConn, error) {
	options := append(dialOptions(agent), grpc.WithTransportCredentials(security))
	options = append(options, more...)
	if strings.HasPrefix(addr, SocketScheme) {
		options = append(options, grpc.WithContextDialer(dialSocket), grpc.WithAuthority("localhost"))
		target := url.URL{Scheme: "passthrough", Path: "/" + addr} // a directory may have # or % in its name
		return grpc.NewClient(target.String(), options...)
	}
	if err := CheckAddr(addr); err != nil {
		return nil, err
	}
	// With passthrough, the dialer resolves the name again for each connection.
	conn, err := grpc.NewClient("passthrough:///"+addr, append(options, sharingOptions()...)...)
	if err != nil {
		return nil, fmt.Errorf("node address %q: %w", addr, err)
	}
	return conn, nil
}

// CheckAddr returns an error unless addr has the form that [Dial] expects.
func CheckAddr(addr string) error {
	if strings.HasPrefix(addr, SocketScheme) {
		return nil
	}
	_, port, err := net.SplitHostPort(addr)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return Errorf(InvalidRequest, "%q is not a node address: want HOST:PORT", addr)
	}
	return nil
}

func dialOptions(agent string) []grpc.DialOption {
	return []grpc.DialOption{
		grpc.WithUserAgent(agent),
		grpc.WithNoProxy(), // HTTP proxies are not meant for cluster traffic
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponse), grpc.MaxCallSendMsgSize(maxRequest)),
		connectWithin(connectTimeout),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: clientKeepalive, Timeout: keepaliveTimeout}),
		grpc.WithIdleTimeout(clientIdle),
		grpc.WithStaticStreamWindowSize(streamWindow),
		grpc.WithStaticConnWindowSize(connWindow),
		grpc.WithChainUnaryInterceptor(carryUnary),
		grpc.WithChainStreamInterceptor(carryStream),
	}
}

// connectWithin limits each attempt to connect, with its handshakes.
func connectWithin(limit time.Duration) grpc.DialOption {
	return grpc.WithConnectParams(grpc.ConnectParams{
		Backoff:           grpcbackoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: reconnectMax},
		MinConnectTimeout: limit,
	})
}

// Retry repeats op with backoff and jitter while its error is retryable and ctx has not ended. So
// op must be safe to repeat. If a busy server says when to call again, Retry waits until then. When
// ctx ends, Retry returns the last error of op, such as NO_LEADER. It returns a timeout only if
// there is no other error.
func Retry(ctx context.Context, op func(context.Context) error) error {
	var last error
	wait, attempts := retry.Backoff{First: retryStart, Most: retryMax, Jitter: retryJitter}, 0
	for again := true; again; attempts++ {
		err := op(ctx)
		if err == nil {
			return nil
		}
		if last == nil || !ranOut(ctx, err) {
			last = err
		}
		delay := wait.Next()
		if asked := RetryAfter(err); asked > 0 {
			wait.Reset()
			delay = asked
		}
		again = Retryable(err) && retry.Pause(ctx, delay)
	}
	if attempts == 1 {
		return FromError(last)
	}
	return FromError(last).With("attempts", strconv.Itoa(attempts))
}

// Ask makes an idempotent call, and retries it within a timeout if that may help.
func Ask[Request, Response any](
	ctx context.Context, timeout time.Duration, call func(context.Context, Request, ...grpc.CallOption) (Response, error),
	req Request,
) (resp Response, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err = Retry(ctx, func(ctx context.Context) error {
		resp, err = call(ctx, req)
		return err
	})
	return resp, err
}

// longAttempts is how often Persist begins again after an attempt longer than the timeout.
const longAttempts = 3

// Persist is like [Ask], for calls that take as long as their data needs. It gives up after an
// outage of the timeout.
func Persist(ctx context.Context, timeout time.Duration, attempt func(context.Context) error) error {
	for long, well := 0, time.Now(); ; retry.Pause(ctx, 50*time.Millisecond) {
		began := time.Now()
		err := attempt(ctx)
		if time.Since(began) > timeout {
			long, well = long+1, time.Now()
		}
		if !Retryable(err) || ctx.Err() != nil || long == longAttempts || time.Since(well) > timeout {
			return err
		}
	}
}

// ranOut reports whether err only says that ctx has ended.
func ranOut(ctx context.Context, err error) bool {
	if status.Code(err) == codes.Canceled || errors.Is(err, context.Canceled) {
		return ctx.Err() != nil
	}
	// A server knows the call's deadline too, and may report it shortly before it passes here.
	deadline, ok := ctx.Deadline()
	return CodeOf(err) == Timeout && ok && time.Until(deadline) < retryStart
}

// Conn is a connection to a node.
type Conn interface {
	grpc.ClientConnInterface
	Close() error
}

// peerKept is how long an unused connection is kept. A node's address may change with each start,
// and each connection takes some kilobytes.
const peerKept = time.Hour

// peersChecked is how often unused connections are looked for. With thousands of nodes, that takes
// longer than opening a connection.
const peersChecked = time.Minute

// Peers keeps one client connection per node, address and lane for calls between nodes.
type Peers struct {
	dial func(peerKey) (Conn, error)

	mu      sync.Mutex // guards all below
	conns   map[peerKey]*peerConn
	checked time.Time // when unused connections were last looked for
	closed  bool

	unanswered map[string]struct{} // by node id
}

// peerKey is a lane to a node at an address.
type peerKey struct {
	nodeID, addr string
	lane         pb.Lane
}

// peerConn is a connection with the time of its last use.
type peerConn struct {
	Conn

	used time.Time
}

// NewPeers returns an empty cache of TCP connections. They use TLS unless id is nil.
func NewPeers(id *identity.Keeper) *Peers {
	p := &Peers{conns: make(map[peerKey]*peerConn), dial: func(to peerKey) (Conn, error) {
		security, limit := insecure.NewCredentials(), connectTimeout
		if id != nil {
			security = &patientTLS{TransportCredentials: credentials.NewTLS(id.Client(to.nodeID, http2))}
			limit += handshakePatience.Most + connectTimeout
		}
		if to.lane == pb.Lane_LANE_BULK {
			return dialAs(nodeAgent, to.addr, security, connectWithin(limit), grpc.WithIdleTimeout(bulkIdle))
		}
		return dialAs(nodeAgent, to.addr, security, connectWithin(limit))
	}}
	if id != nil {
		id.OnRevoke(func() { p.dropRevoked(id) })
	}
	return p
}

// NewPeersOver returns an empty cache of connections that dial creates, for example in a simulated
// network.
func NewPeersOver(dial func(nodeID, addr string) (Conn, error)) *Peers {
	return &Peers{dial: func(to peerKey) (Conn, error) { return dial(to.nodeID, to.addr) }, conns: make(map[peerKey]*peerConn)}
}

// Conn returns the connection to the node with this id at addr. If another node answers there,
// calls fail. The connection opens at its first call, and can be used until the Peers are closed.
func (p *Peers) Conn(nodeID, addr string) grpc.ClientConnInterface {
	return sharedConn{p, peerKey{nodeID: nodeID, addr: addr}}
}

// conn returns the connection to a node for a call that starts now.
func (p *Peers) conn(to peerKey) (Conn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, Errorf(CommunicationFailure, "connection to %s: this node is shutting down", to.addr)
	}
	if conn, ok := p.conns[to]; ok {
		conn.used = time.Now()
		return conn.Conn, nil
	}
	p.forgetLocked()
	conn, err := p.dial(to)
	if err != nil { // such as an unknown address, which must not pass for an answer of the node
		return nil, Errorf(CommunicationFailure, "connection to node %s: %s", to.nodeID, FromError(err).Message)
	}
	p.conns[to] = &peerConn{conn, time.Now()}
	return conn, nil
}

// forgetLocked closes connections that were not used for an hour.
func (p *Peers) forgetLocked() {
	if time.Since(p.checked) < peersChecked {
		return
	}
	p.checked = time.Now()
	for to, conn := range p.conns {
		state, known := conn.Conn.(interface{ GetState() connectivity.State })
		if known && state.GetState() == connectivity.Idle && time.Since(conn.used) > peerKept {
			delete(p.conns, to)
			_ = conn.Close() // it has no calls
		}
	}
}

// sharedConn is a connection that looks up the current one in Peers for each call.
type sharedConn struct {
	peers *Peers
	to    peerKey
}

var _ grpc.ClientConnInterface = sharedConn{}

// Invoke implements grpc.ClientConnInterface.
func (s sharedConn) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	conn, err := s.peers.onLane(s.to, laneOf(method, opts))
	if err != nil {
		return err
	}
	err = conn.Invoke(ctx, method, args, reply, opts...)
	s.peers.noteResult(s.to.nodeID, err)
	return err
}

// NewStream implements grpc.ClientConnInterface.
func (s sharedConn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string,
	opts ...grpc.CallOption) (grpc.ClientStream, error) {
	conn, err := s.peers.onLane(s.to, laneOf(method, opts))
	if err != nil {
		return nil, err
	}
	stream, err := conn.NewStream(ctx, desc, method, opts...)
	s.peers.noteResult(s.to.nodeID, err)
	return stream, err
}

// Close closes all connections. Calls on them fail.
func (p *Peers) Close() error {
	p.mu.Lock()
	conns := p.conns
	p.conns, p.closed = nil, true
	p.mu.Unlock()
	var errs []error
	for _, conn := range conns {
		errs = append(errs, conn.Close())
	}
	return errors.Join(errs...)
}
