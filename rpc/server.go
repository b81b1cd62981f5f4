package rpc

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"
)

// LeaderFinder returns the leader that this node knows.
//
// If it also has a method NoLeader() error, that returns the error for calls while there is none.
type LeaderFinder interface {
	// Leader returns the leader's id and gRPC address, and whether it is this node. ok is false if no
	// leader is known.
	Leader() (nodeID, addr string, self, ok bool)
	// CopyHolder returns the node that answers queries from its copy of the records while there is no
	// leader. ok is false if there is one, or may soon be.
	CopyHolder() (nodeID, addr string, self, ok bool)
}

// ServerConfig configures a server.
type ServerConfig struct {
	Log *slog.Logger // nil for none
	// Leader decides whether a call is forwarded. If it is nil, this server serves all calls
	// itself.
	Leader LeaderFinder
	// Peers has the connections for forwarded calls; required with Leader.
	Peers *Peers
	// LinkFault returns what is known to be wrong with the link to a node, or "". The error of a
	// forwarded call then says so. May be nil.
	LinkFault func(nodeID string) string
	// Ready returns an error while this node can't serve the control plane, for the health service.
	// If it is nil, the node is always ready.
	Ready func(context.Context) error
	// Access decides who may call this server; nil for everybody.
	Access *Access
	// Registerer receives the request metrics; nil for none.
	Registerer prometheus.Registerer
	// Tracer creates the spans of calls; nil for none.
	Tracer trace.Tracer
}

const (
	// serverKeepalive is how long a connection may be idle before the server pings. Together with
	// keepaliveTimeout, a stream to an unreachable host breaks after 10 s. Gossip detects such
	// hosts sooner.
	serverKeepalive = 5 * time.Second
	// minClientKeepalive is how often clients may ping. Our clients ping every clientKeepalive;
	// half of that tolerates inaccurate clocks and other clients.
	minClientKeepalive = clientKeepalive / 2
	// handshakeTimeout limits the HTTP/2 handshake.
	handshakeTimeout = 10 * time.Second
)

// NewServer returns a gRPC server with the health and reflection services. The caller adds its own
// services.
//
// Handlers can return any error; the caller gets it as an [Error]. Their contexts have the ids of
// the request, see package tracing. Stop cancels their contexts and waits for them. GracefulStop
// waits for streams that may never end, so it needs a timeout.
func NewServer(cfg ServerConfig) *grpc.Server {
	unary, stream := Interceptors(cfg)
	options := []grpc.ServerOption{
		grpc.Creds(portSecurity{}),
		grpc.MaxRecvMsgSize(maxRequest),
		grpc.MaxSendMsgSize(maxResponse),
		grpc.ConnectionTimeout(handshakeTimeout),
		grpc.StaticStreamWindowSize(streamWindow),
		grpc.StaticConnWindowSize(connWindow),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: serverKeepalive, Timeout: keepaliveTimeout}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minClientKeepalive, PermitWithoutStream: true}),
		grpc.WaitForHandlers(true),
		grpc.ChainUnaryInterceptor(unary...),
		grpc.ChainStreamInterceptor(stream...),
	}
	if cfg.Access != nil {
		gate := &gate{cfg: *cfg.Access, allowed: allowedCallers()}
		options = append(options, grpc.InTapHandle(gate.admit))
	}
	s := grpc.NewServer(options...)
	healthpb.RegisterHealthServer(s, healthService{ready: cfg.Ready})
	reflection.Register(s)
	return s
}

// Interceptors returns the interceptors of every call to a node. In this order, they add metrics
// and traces, handle panics, forward to the leader, check the scope, and report changes. A
// simulation uses them without a gRPC server.
func Interceptors(cfg ServerConfig) ([]grpc.UnaryServerInterceptor, []grpc.StreamServerInterceptor) {
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	o := newObserver(cfg.Log, cfg.Tracer, cfg.Registerer)
	unary := []grpc.UnaryServerInterceptor{o.unary, o.guardUnary}
	stream := []grpc.StreamServerInterceptor{o.stream, o.guardStream}
	if cfg.Leader != nil {
		f := newForwarder(cfg.Leader, cfg.Peers)
		f.fault = cfg.LinkFault
		unary, stream = append(unary, f.unary), append(stream, f.stream)
	}
	if cfg.Access != nil {
		unary, stream = append(unary, cfg.Access.scopeUnary), append(stream, cfg.Access.scopeStream)
	}
	if cfg.Access != nil && cfg.Access.Audit != nil {
		a := newAuditor(cfg.Access.Audit)
		unary, stream = append(unary, a.unary), append(stream, a.stream)
	}
	return unary, stream
}
