package ingress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// heardFor is how long an answer of a node proves that the node is there.
	heardFor = 100 * time.Millisecond
	// pingWithin is how long a ping may take before a new connection is tried.
	pingWithin = time.Second
	// directAgain is how often a broken link is tried while requests go through a third node.
	directAgain = 10 * time.Second
)

// Node identifies a node of the cluster, and its RPC port.
type Node struct{ ID, Addr string }

// peers holds the nodes to which this node has passed requests.
type peers struct {
	requests, calls *rpc.Limit

	mu  sync.Mutex
	all map[Node]*peer
}

// peer holds the connections to one node, and knows how to reach that node.
type peer struct {
	Node

	cfg *Config
	// short is for requests whose whole body is known, and long for others and for WebSockets. A
	// guest may pause before it reads more of those, which looks like a lost node.
	short, long *http.Transport
	// calls is for objects and entrypoints. Slow ones must leave connections for requests.
	calls  *http.Transport
	checks singleflight.Group // each ends by its own time limits

	mu       sync.Mutex // guards the fields below
	heard    time.Time  // when the node last answered
	failed   bool       // a connection to the node has failed since
	via      Node       // carries new connections; zero while the direct link works
	searched time.Time  // when via was chosen
}

// peerOf returns the node of an instance.
func (s *Server) peerOf(to *target) *peer {
	node := Node{to.nodeID, to.addr}
	s.peers.mu.Lock()
	defer s.peers.mu.Unlock()
	p := s.peers.all[node]
	if p == nil {
		maps.DeleteFunc(s.peers.all, func(_ Node, old *peer) bool { return old.isForgotten() })
		p = &peer{Node: node, cfg: &s.cfg, searched: time.Now()}
		p.short = p.newTransport(s.peers.requests, nodeSilence, func() { p.long.CloseIdleConnections() })
		p.long = p.newTransport(s.peers.requests, guestPause, p.short.CloseIdleConnections)
		p.calls = p.newTransport(s.peers.calls, guestPause, func() {})
		s.peers.all[node] = p
	}
	return p
}

// isForgotten reports whether the node has not been needed for a long time.
func (p *peer) isForgotten() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return min(time.Since(p.heard), time.Since(p.searched)) > time.Hour
}

// newTransport returns a transport whose connections count in a limit. makeRoom closes the idle
// connections of other transports with the same limit.
func (p *peer) newTransport(open *rpc.Limit, silence time.Duration, makeRoom func()) *http.Transport {
	return &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			for range 2 {
				via := p.way()
				conn, err := p.dial(via, silence)
				if err != nil {
					p.noteFailure()
					return nil, fmt.Errorf("%w: %w", errUnsent, err)
				}
				addr := conn.RemoteAddr().String()
				if via != (Node{}) {
					addr = p.Addr // the apps on the third node keep their places
				}
				if conn = open.HoldFor(addr, conn); conn != nil {
					return conn, nil
				}
				makeRoom()
			}
			return nil, rpc.Errorf(rpc.ResourceExhausted, "the node at %s already has %d requests from this one", p.Addr, open.PerAddr)
		},
		DisableCompression: true, MaxIdleConnsPerHost: nodeConns, IdleConnTimeout: nodeConnIdle,
	}
}

// confirm returns errUnsent unless a request can be sent to the node. A host without power closes
// no connection, and nobody can tell whether it has seen a request that was written into one. So a
// request that can't be repeated needs a recent answer. Concurrent requests share one check.
func (p *peer) confirm(ctx context.Context, repeatable bool) error {
	p.mu.Lock()
	trusted := !p.failed && (repeatable || time.Since(p.heard) < heardFor)
	if waited := time.Since(p.searched); p.via != (Node{}) && waited > directAgain ||
		p.via == (Node{}) && waited > pingWithin && p.hasSlowLink() {
		p.searched = time.Now()
		p.checks.DoChan("search", p.search)
	}
	p.mu.Unlock()
	if trusted || p.ID == p.cfg.NodeID {
		return nil
	}
	select {
	case checked := <-p.check():
		return checked.Err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", errUnsent, context.Cause(ctx))
	}
}

// check starts to find out whether the node can be reached, unless that is under way.
func (p *peer) check() <-chan singleflight.Result {
	return p.checks.DoChan("check", func() (any, error) {
		p.mu.Lock()
		failed, heard := p.failed, p.heard
		p.mu.Unlock()
		if !failed && time.Since(heard) < heardFor || p.ping() {
			return p, nil
		}
		p.noteFailure()
		p.closeIdle() // a new connection proves nothing about them
		found := <-p.checks.DoChan("search", p.search)
		return p, found.Err
	})
}

// ping reports whether the node answers "OPTIONS *". Package net/http does that in every version.
func (p *peer) ping() bool {
	ctx, cancel := context.WithTimeout(context.Background(), pingWithin)
	defer cancel()
	r := &http.Request{Method: http.MethodOptions, URL: &url.URL{Scheme: "http", Host: p.Addr, Opaque: "*"}, Header: http.Header{}}
	resp, err := p.short.RoundTrip(r.WithContext(ctx))
	if err != nil {
		return false
	}
	_ = resp.Body.Close() // it is empty
	p.noteAnswer()
	return true
}

// search chooses the way to the node: the direct link if it works, or else a third node.
func (p *peer) search() (any, error) {
	via, conn, err := p.connect()
	if err != nil {
		return p, fmt.Errorf("%w: %w", errUnsent, err)
	}
	_ = conn.Close() // it has carried nothing
	p.mu.Lock()
	changed := via != p.via
	p.via, p.searched = via, time.Now()
	p.mu.Unlock()
	if changed {
		p.closeIdle()
		p.cfg.Log.Info("HTTP requests reach a node through another address", "peer_id", p.ID, "addr", cmp.Or(via.Addr, p.Addr))
	}
	p.noteAnswer()
	return p, nil
}

// connect returns a connection by the best way that works.
func (p *peer) connect() (via Node, conn net.Conn, err error) {
	var detours []Node
	if p.hasSlowLink() {
		detours = p.detours()
	}
	for _, via = range detours {
		if p.cfg.SlowLink(p.cfg.NodeID, via.ID) || p.cfg.SlowLink(via.ID, p.ID) {
			continue
		}
		if conn, err = p.dial(via, nodeSilence); err == nil {
			return via, conn, nil
		}
	}
	conn, err = p.dial(Node{}, nodeSilence)
	// A node that is slow or frozen still has its connections accepted, and a detour wouldn't help.
	if failure, ok := errors.AsType[*net.OpError](err); ok && failure.Op == "dial" {
		for _, via = range p.detours() {
			if conn, err = p.dial(via, nodeSilence); err == nil {
				return via, conn, nil
			}
		}
	}
	return Node{}, conn, err
}

// hasSlowLink reports whether the direct link is slow, and not the node itself.
func (p *peer) hasSlowLink() bool {
	return p.cfg.SlowLink != nil && p.cfg.SlowLink(p.cfg.NodeID, p.ID) && (p.cfg.Sick == nil || !p.cfg.Sick(p.ID))
}

func (p *peer) way() Node {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.via
}

func (p *peer) noteAnswer() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.heard, p.failed = time.Now(), false
}

func (p *peer) noteFailure() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failed = true
}

func (p *peer) closeIdle() {
	p.short.CloseIdleConnections()
	p.long.CloseIdleConnections()
	p.calls.CloseIdleConnections()
}
