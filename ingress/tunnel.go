package ingress

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// If the link between two nodes is broken or slow, a third node carries their connections: it
// answers "CONNECT NODE-ID" like a proxy. The two ends use TLS inside of that tunnel, so the third
// node can neither read requests nor lend them its own rights.

// tunnelApp stands for all tunnels when connections are divided among apps. It is no valid name.
const tunnelApp = "other nodes"

// detours returns the nodes through which to try the peer: the current one, and a random one.
func (p *peer) detours() (through []Node) {
	if p.cfg.Nodes == nil || !p.cfg.Alive(p.ID) {
		return nil
	}
	current, others := p.way(), p.cfg.Nodes()
	if slices.Contains(others, current) {
		through = append(through, current)
	}
	others = slices.DeleteFunc(others, func(n Node) bool { return n == current || n.ID == p.ID || n.ID == p.cfg.NodeID })
	if len(others) > 0 {
		through = append(through, others[rand.IntN(len(others))]) //nolint:gosec // it only spreads load
	}
	return through
}

// dial connects to the peer through another node, or directly if via is zero.
func (p *peer) dial(via Node, silence time.Duration) (net.Conn, error) {
	if via == (Node{}) {
		return p.cfg.Links.DialNode(p.ID, p.Addr, silence)
	}
	conn, err := p.cfg.Links.DialNode(via.ID, via.Addr, silence)
	if err != nil {
		return nil, err
	}
	if err := askForTunnel(conn, p.ID); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("connect to %s through %s: %w", p.Addr, via.Addr, err)
	}
	return p.cfg.Links.GreetNode(p.ID, conn)
}

func askForTunnel(conn net.Conn, nodeID string) error {
	if err := conn.SetDeadline(time.Now().Add(nodeSilence)); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(conn, "CONNECT %s HTTP/1.1\r\nHost: %[1]s\r\n\r\n", nodeID); err != nil {
		return err
	}
	// The buffer takes nothing from the tunnel, because the other end doesn't speak first.
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxHead)), nil) //nolint:bodyclose // it is the tunnel
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", resp.StatusCode)
	}
	return conn.SetDeadline(time.Time{})
}

// tunnel connects another node to the RPC port of a third one, until either of them hangs up.
func (s *Server) tunnel(w http.ResponseWriter, r *http.Request) error {
	to, err := s.tunnelTarget(r)
	if err != nil {
		return err
	}
	leave, err := takeConn(&s.shares.requests, to, tunnelApp)
	if err != nil {
		return err
	}
	defer leave()
	far, err := rpc.DialPort(to.addr, guestPause)
	if err != nil {
		return err
	}
	if far = s.peers.requests.Hold(far); far == nil {
		return errManyClients
	}
	defer func() { _ = far.Close() }() // here and below, the two ends notice all errors
	near, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return err
	}
	rpc.Uncount(near) // WebSockets must not take the places of Raft and gRPC
	_, _ = io.WriteString(near, "HTTP/1.1 200 OK\r\n\r\n")
	carry := func(to, from net.Conn) {
		_, _ = io.CopyBuffer(to, from, make([]byte, relayed))
		_ = to.Close()
	}
	var sending sync.WaitGroup
	sending.Go(func() { carry(far, near) })
	carry(near, far)
	sending.Wait()
	return nil
}

// tunnelTarget returns the node that a tunnel may lead to. A node that can't vote gets no tunnel:
// it could announce any address as its own, and so reach whatever this host can reach.
func (s *Server) tunnelTarget(r *http.Request) (*target, error) {
	if from, ok := r.Context().Value(connKey{}).(rpc.FromNode); ok {
		if peer, known := from.Peer(); known && peer.Role != identity.Voter {
			return nil, &statusError{http.StatusForbidden, "only nodes that may vote get tunnels"}
		}
	}
	if s.cfg.Nodes != nil {
		for _, n := range s.cfg.Nodes() {
			if n.ID == r.Host {
				return &target{nodeID: n.ID, addr: n.Addr}, nil
			}
		}
	}
	return nil, &statusError{http.StatusNotFound, "no live node has this id"}
}
