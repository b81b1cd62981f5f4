package mesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"net"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/messaging"
)

// link is a connection to the server of another node.
type link struct {
	net.Conn

	to   string // node id
	mesh *Mesh
}

// Close closes the connection.
func (l *link) Close() error {
	l.mesh.mu.Lock()
	delete(l.mesh.opened, l)
	l.mesh.mu.Unlock()
	return l.Conn.Close()
}

// Dial connects to a server: to the one of this node if it runs one, otherwise to any.
func (m *Mesh) Dial() (net.Conn, error) {
	if server, _ := m.running(); server != nil {
		return server.Dial()
	}
	err := errors.New("no node that runs a messaging server is known yet")
	for _, n := range m.preferredServers() {
		if n.Self {
			continue
		}
		var conn net.Conn
		if conn, err = m.links.Dial(raft.ServerAddress(n.RPCAddr), linkTimeout); err != nil {
			err = fmt.Errorf("connect to the messaging server of node %q: %w", n.Name, err)
			continue
		}
		l := &link{Conn: conn, to: n.NodeID, mesh: m}
		m.mu.Lock()
		m.opened[l] = struct{}{}
		m.mu.Unlock()
		return l, nil
	}
	return nil, err
}

// preference gives each node its own order of the servers.
var preference = maphash.MakeSeed()

// preferredServers sorts the servers so that all apps of this node use the same one. Another server
// may not know yet of a subscription that one of the apps has just made.
func (m *Mesh) preferredServers() []cluster.Member {
	nodes, _ := m.servers()
	links := map[string]int{}
	m.mu.Lock()
	defer m.mu.Unlock()
	for l := range m.opened {
		links[l.to]++
	}
	slices.SortFunc(nodes, func(a, b cluster.Member) int {
		return cmp.Or(links[b.NodeID]-links[a.NodeID],
			cmp.Compare(maphash.String(preference, a.NodeID), maphash.String(preference, b.NodeID)))
	})
	return nodes
}

// acceptLinks serves the clients of other nodes.
func (m *Mesh) acceptLinks(ctx context.Context) error {
	var served sync.WaitGroup
	defer served.Wait()
	defer context.AfterFunc(ctx, func() { _ = m.links.Close() })()
	for {
		conn, err := m.links.Accept()
		if err != nil {
			return ctx.Err()
		}
		server, _ := m.running()
		if server == nil { // the other node knows older members; it tries again
			_ = conn.Close()
			continue
		}
		inside, err := server.Dial()
		if err != nil { // it has just been closed
			_ = conn.Close()
			continue
		}
		served.Go(func() { rpc.Join(conn, inside) })
	}
}

// closeOldLinks closes the links to nodes that should no longer run a server, or are dead. Their
// users then connect to another one. NATS alone would notice a lost host after ten seconds.
func (m *Mesh) closeOldLinks(ctx context.Context) error {
	for {
		changed := m.cluster.Changed()
		m.mu.Lock()
		links := slices.Collect(maps.Keys(m.opened))
		m.mu.Unlock()
		if len(links) > 0 {
			nodes, _ := m.servers()
			for _, l := range links {
				if !slices.ContainsFunc(nodes, func(n cluster.Member) bool { return n.NodeID == l.to }) {
					_ = l.Close()
				}
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// OfNode waits until this node runs a server, and returns a connection to it for the node itself.
func (m *Mesh) OfNode(ctx context.Context) (*messaging.Conn, error) {
	for {
		server, changed := m.running()
		if server != nil {
			return messaging.Open(ctx, messaging.ConnConfig{Dial: m.dialOwn, OfNode: true, Log: m.log})
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func (m *Mesh) dialOwn() (net.Conn, error) {
	if server, _ := m.running(); server != nil {
		return server.Dial()
	}
	return nil, errors.New("this node doesn't run a messaging server")
}
