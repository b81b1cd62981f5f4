package ingress

import (
	"context"
	"io"
	"math"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// The requests of one app can keep this many connections of clients busy. All clients of a proxy
// have its address.
const clientConns, clientConnsPerAddr = 16_384, 4096

// ConnLimit returns the limit for the listener of [Server.Run]. It has room for the spare places.
func ConnLimit() *rpc.Limit {
	return &rpc.Limit{PerAddr: share.WithSpare(clientConnsPerAddr).Total(), Total: share.WithSpare(clientConns).Total()}
}

// shares divides the connections of a node among the apps. A connection belongs to an app while it
// carries a request, which a stream can do for days.
type shares struct {
	clients         share.Pool
	addresses       share.Pools // by the IP address of a client
	requests, calls share.Pools // by the id of the node that gets them
}

func newShares() *shares {
	return &shares{
		clients:   share.Pool{Limits: share.WithSpare(clientConns)},
		addresses: share.Pools{Limits: share.WithSpare(clientConnsPerAddr)},
		requests:  share.Pools{Limits: share.WithSpare(nodeConns)},
		calls:     share.Pools{Limits: share.WithSpare(callConns)},
	}
}

// newNodeLimit returns a limit for the open connections to each node, including idle ones. It has
// room for the spare places.
func newNodeLimit(size int) *rpc.Limit {
	return &rpc.Limit{PerAddr: share.WithSpare(size).Total(), Total: math.MaxInt}
}

var errManyClients = &statusError{http.StatusServiceUnavailable, "the service has too many open requests; try again"}

// clientPlace is the place of a request among the connections of clients. The zero value is none.
type clientPlace struct {
	of      *shares
	ip, app string
}

// admitClient counts the connection from an address for the app of a request. With HTTP/2, a
// request has no connection of its own.
func (s *shares) admitClient(r *http.Request, addr, app string) (clientPlace, error) {
	if r.ProtoMajor > 1 {
		return clientPlace{}, nil
	}
	ip, _, _ := net.SplitHostPort(addr) // it comes from a listener
	if !s.addresses.TryTake(ip, app) {
		return clientPlace{}, errManyClients
	}
	if !s.clients.TryTake(app, 1) {
		s.addresses.Give(ip, app)
		return clientPlace{}, errManyClients
	}
	return clientPlace{s, ip, app}, nil
}

// leave gives the place back. It may be called again.
func (p *clientPlace) leave() {
	if p.of != nil {
		p.of.clients.Give(p.app, 1)
		p.of.addresses.Give(p.ip, p.app)
		p.of = nil
	}
}

// takeConn counts a connection to the node of an instance for an app, until the first call of
// leave.
func takeConn(conns *share.Pools, to *target, app string) (leave func(), _ error) {
	if !conns.TryTake(to.nodeID, app) {
		return nil, rpc.Errorf(rpc.ResourceExhausted, "the requests and streams of %s use its whole share of the connections to "+
			"the node at %s, which is at most %d; end some streams, or use WebSockets", app, to.addr, conns.Size)
	}
	var left atomic.Bool // sync.OnceFunc allocates more
	return func() {
		if !left.Swap(true) {
			conns.Give(to.nodeID, app)
		}
	}, nil
}

// leaveAfter calls leave when a response doesn't need its connection any more.
func leaveAfter(ctx context.Context, resp *http.Response, leave func()) {
	if resp == nil || resp.Body == http.NoBody || resp.StatusCode == http.StatusSwitchingProtocols {
		leave()
		return
	}
	stop := context.AfterFunc(ctx, leave)
	resp.Body = &countedBody{resp.Body, func() { stop(); leave() }}
}

// countedBody is a body that holds a place until its end.
type countedBody struct {
	io.ReadCloser

	leave func()
}

// Read implements [io.Reader].
func (b *countedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil {
		b.leave()
	}
	return n, err
}

// Close implements [io.Closer].
func (b *countedBody) Close() error {
	defer b.leave()
	return b.ReadCloser.Close()
}
