package mesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/messaging"
)

const (
	// leastServers is how many nodes run a messaging server, even if fewer are voters.
	leastServers = 3
	// serverLinger is how long a server keeps running after its node should no longer have one.
	// Meanwhile, the other nodes learn of the change and connect elsewhere.
	serverLinger = 10 * time.Second
	// serverRetry is the delay before another attempt to start a server.
	serverRetry = time.Second
	// linkTimeout limits an attempt to connect to another node. Calls of guests wait for it.
	linkTimeout = time.Second
)

// Mesh connects the guests and NATS clients of this node to the cluster's messaging servers.
type Mesh struct {
	cfg     messaging.Config // of this node's server; without the cluster's name, which comes later
	cluster *cluster.Cluster
	links   *rpc.RaftStream // carries the connections between nodes
	log     *slog.Logger

	mu      sync.Mutex // guards the fields below
	server  *messaging.Server
	changed chan struct{}      // closed and replaced when server changes
	opened  map[*link]struct{} // links to servers of other nodes
}

// New returns a mesh with a server of this configuration. links carries the connections between
// nodes.
func New(cfg messaging.Config, c *cluster.Cluster, links *rpc.RaftStream, r prometheus.Registerer) (*Mesh, error) {
	m := &Mesh{
		cfg: cfg, cluster: c, links: links, log: cfg.Log, changed: make(chan struct{}), opened: map[*link]struct{}{},
	}
	return m, messaging.RegisterMetrics(r, func() *messaging.Server { server, _ := m.running(); return server })
}

// servingNodes returns the nodes that run a messaging server: the voters, and if these are too few,
// the nodes with the lowest ids. Each node decides this for itself, so guests can exchange messages
// even if the quorum is lost.
func servingNodes(members []cluster.Member) []cluster.Member {
	alive := slices.DeleteFunc(slices.Clone(members), func(m cluster.Member) bool { return m.State != "alive" || m.AgentOnly })
	slices.SortFunc(alive, func(a, b cluster.Member) int {
		switch {
		case a.Voter && !b.Voter:
			return -1
		case b.Voter && !a.Voter:
			return 1
		}
		return cmp.Compare(a.NodeID, b.NodeID)
	})
	n := 0
	for n < len(alive) && (alive[n].Voter || n < leastServers) {
		n++
	}
	return alive[:n]
}

// servers returns the nodes that run a server, and reports whether this node is one of them.
func (m *Mesh) servers() (nodes []cluster.Member, self bool) {
	nodes = servingNodes(m.cluster.Members())
	self = slices.ContainsFunc(nodes, func(n cluster.Member) bool { return n.Self })
	return nodes, self && m.cluster.ClusterID() != ""
}

// Run serves messages, or forwards NATS clients to a node that does, until ctx ends.
func (m *Mesh) Run(ctx context.Context) error {
	if err := m.checkPorts(ctx); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return m.acceptLinks(ctx) })
	g.Go(func() error { return m.closeOldLinks(ctx) })
	g.Go(func() error {
		for ctx.Err() == nil {
			role := m.forward
			if _, self := m.servers(); self {
				role = m.serve
			}
			if err := role(ctx); err != nil && ctx.Err() == nil {
				m.log.WarnContext(ctx, "messaging failed on this node; retrying", "err", err)
				retry.Pause(ctx, serverRetry)
			}
		}
		return nil
	})
	return g.Wait()
}

// checkPorts returns an error if a port is in use. Otherwise a node would notice that only when it
// has to run a server, perhaps after months.
func (m *Mesh) checkPorts(ctx context.Context) error {
	for flag, port := range map[string]int{"--nats-port": m.cfg.ClientPort, "--nats-route-port": m.cfg.RoutePort} {
		if port == 0 {
			continue
		}
		ln, err := m.listen(ctx, port)
		if err != nil {
			return fmt.Errorf("%s: %w", flag, err)
		}
		_ = ln.Close()
	}
	return nil
}

func (m *Mesh) listen(ctx context.Context, port int) (net.Listener, error) {
	return new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(m.cfg.Listen, strconv.Itoa(port)))
}

// serve runs a server until this node should no longer have one.
func (m *Mesh) serve(ctx context.Context) error {
	cfg := m.cfg
	cfg.ClusterName = m.cluster.ClusterID()
	server, err := messaging.NewServer(cfg)
	if err == nil {
		err = server.Start()
	}
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- server.Run(ctx) }()
	defer func() {
		stop()
		if err := <-ended; err != nil {
			m.log.WarnContext(ctx, "the messaging server failed", "err", err)
		}
	}()
	m.set(server)
	defer m.set(nil)

	wanted := time.Now()
	for {
		changed := m.cluster.Changed()
		nodes, self := m.servers()
		var routes []string
		for _, n := range nodes {
			if !n.Self {
				routes = append(routes, n.NATSRouteAddr)
			}
		}
		if err := server.SetRoutes(routes); err != nil {
			m.log.WarnContext(ctx, "could not connect the messaging servers; retrying when nodes change", "err", err)
		}
		var over <-chan time.Time
		if self {
			wanted = time.Now()
		} else if left := serverLinger - time.Since(wanted); left > 0 {
			over = time.After(left)
		} else {
			return nil
		}
		select {
		case <-changed:
		case <-over:
		case err := <-ended:
			ended <- nil
			return err
		}
	}
}

func (m *Mesh) set(server *messaging.Server) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.server = server
	close(m.changed)
	m.changed = make(chan struct{})
}

// running returns this node's server, or nil, and a channel that is closed when that changes.
func (m *Mesh) running() (*messaging.Server, <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.server, m.changed
}

// forward connects NATS clients to the server of another node, until this node runs one itself.
func (m *Mesh) forward(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	if m.cfg.ClientPort != 0 {
		ln, err := m.listen(ctx, m.cfg.ClientPort)
		if err != nil {
			return err
		}
		defer context.AfterFunc(ctx, func() { _ = ln.Close() })()
		g.Go(func() error { return m.forwardFrom(ctx, ln) })
	}
	g.Go(func() error {
		for {
			changed := m.cluster.Changed()
			if _, self := m.servers(); self {
				return errServes
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	})
	if err := g.Wait(); !errors.Is(err, errServes) {
		return err
	}
	return nil
}

// forwardFrom connects the NATS clients of a port until it closes.
func (m *Mesh) forwardFrom(ctx context.Context, ln net.Listener) error {
	var clients sync.WaitGroup
	defer clients.Wait()
	for {
		client, err := ln.Accept()
		if err != nil {
			return err
		}
		clients.Go(func() {
			defer context.AfterFunc(ctx, func() { _ = client.Close() })()
			server, err := m.Dial()
			if err != nil {
				m.log.WarnContext(ctx, "rejected a NATS client", "addr", client.RemoteAddr().String(), "err", err)
				_ = client.Close()
				return
			}
			rpc.Join(client, server)
		})
	}
}

// errServes ends forward when this node runs a server itself.
var errServes = errors.New("this node runs a messaging server")
