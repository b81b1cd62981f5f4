package mesh

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/messaging"
)

const (
	// Limits of open connections of NATS clients.
	maxClientsPerAddr = 256
	maxClients        = 4096
)

// Users decides which NATS clients may sign in.
type Users interface {
	// VoterAddr returns the address of a voter that can check tokens, or "" if this node can.
	VoterAddr() string
	// ForClients returns the configuration for clients that have connected to a node, at the given
	// address if it is known.
	ForClients(nodeID string, dialed netip.Addr) *tls.Config
	// MessageSession checks a token. The context ends when the token does.
	MessageSession(ctx context.Context, token string) (context.Context, error)
	// Denied records that a client was rejected.
	Denied(ctx context.Context, call rpc.Audited)
}

// Clients serves NATS clients in a cluster with authentication. They sign in with the token of a
// user who may run instances. Only voters can check tokens, so the other nodes pass their clients
// on without opening the connection.
type Clients struct {
	nodeID string // of this node
	mesh   *Mesh
	users  Users
	passed *rpc.RaftStream // from other nodes, and to them
	limit  rpc.Limit
	log    *slog.Logger
}

// NewClients returns the clients of a mesh. passed carries those that other nodes pass on.
func NewClients(m *Mesh, users Users, passed *rpc.RaftStream) *Clients {
	return &Clients{
		nodeID: m.cfg.ServerName, mesh: m, users: users, passed: passed, log: m.log,
		limit: rpc.Limit{PerAddr: maxClientsPerAddr, Total: maxClients},
	}
}

// Run serves clients until ctx ends: those of other nodes, and on the given port unless it is 0.
func (c *Clients) Run(ctx context.Context, bind string, port int) error {
	var ln net.Listener
	if port != 0 {
		tcp, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(bind, strconv.Itoa(port)))
		if err != nil {
			return fmt.Errorf("--nats-port: %w", err)
		}
		ln = rpc.LimitConns(tcp, &c.limit, c.log)
	}
	var work sync.WaitGroup
	defer work.Wait()
	defer c.passed.Close() // ends Accept, which work waits for
	work.Go(func() {
		for {
			conn, err := c.passed.Accept()
			if err != nil {
				return
			}
			work.Go(func() { c.serve(ctx, conn, passedBy(conn), netip.Addr{}) })
		}
	})
	if ln != nil {
		defer ln.Close()
		work.Go(func() { c.accept(ctx, &work, ln) })
	}
	<-ctx.Done()
	return nil
}

// accept serves the clients of this node's port, or passes them on to a voter.
func (c *Clients) accept(ctx context.Context, work *sync.WaitGroup, ln net.Listener) {
	for {
		conn, err := ln.Accept()
		if ctx.Err() != nil {
			return
		}
		if err != nil { // too few file descriptors, for example
			c.log.WarnContext(ctx, "could not accept a NATS client; retrying", "err", err)
			retry.Pause(ctx, time.Second)
			continue
		}
		work.Go(func() {
			voter := c.users.VoterAddr()
			if voter == "" {
				dialed, _ := netip.ParseAddrPort(conn.LocalAddr().String())
				c.serve(ctx, conn, c.nodeID, dialed.Addr().Unmap())
				return
			}
			to, err := c.passed.Dial(raft.ServerAddress(voter), linkTimeout)
			if err != nil {
				c.log.DebugContext(ctx, "could not pass a NATS client on to a voter", "addr", voter, "err", err)
				_ = conn.Close()
				return
			}
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			rpc.Join(conn, to)
		})
	}
}

// passedBy returns the id of the node that passes a client on, or "".
func passedBy(conn net.Conn) string {
	if from, ok := conn.(rpc.FromNode); ok {
		node, _ := from.Peer()
		return node.ID
	}
	return ""
}

// serve checks the token of a client and connects it to a messaging server. The client has
// connected to the node with the given id, at the given address if it is known.
func (c *Clients) serve(ctx context.Context, conn net.Conn, nodeID string, dialed netip.Addr) {
	defer conn.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	hangUp := func() { _ = conn.Close() }
	context.AfterFunc(ctx, hangUp)
	user := ""
	client, began, err := messaging.Greet(conn, c.users.ForClients(nodeID, dialed), func(token string) error {
		user = token
		session, err := c.users.MessageSession(ctx, token)
		if err == nil {
			context.AfterFunc(session, hangUp)
		}
		return err
	})
	if err != nil {
		c.log.DebugContext(ctx, "rejected a NATS client", "addr", conn.RemoteAddr().String(), "err", err)
		if code := rpc.CodeOf(err); user != "" && (code == rpc.Unauthenticated || code == rpc.PermissionDenied) {
			c.users.Denied(ctx, rpc.Audited{Method: "NATS", Addr: conn.RemoteAddr().String(), Err: err})
		}
		return
	}
	server, err := c.mesh.dialOwn() // others don't know that this is a user
	if err == nil {
		if err = messaging.Admit(server, began); err != nil {
			_ = server.Close()
		}
	}
	if err != nil {
		c.log.WarnContext(ctx, "could not connect a NATS client to a messaging server", "err", err)
		return
	}
	rpc.Join(client, server)
}
