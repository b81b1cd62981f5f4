package ingress

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"math"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/fact/vitals"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/internal/websocket"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// headTime limits how long a client may take to send the headers of a request, and idleTime how
	// long a connection may stay open without a request.
	headTime = 10 * time.Second
	idleTime = 2 * time.Minute
	// maxHead limits the headers of a request in bytes.
	maxHead = 64 << 10
	// lastRequests is how long requests may take to finish when the node stops.
	lastRequests = 5 * time.Second
)

// Guests are the instances of this node.
type Guests interface {
	// Serve lets an instance answer a request. If the code of its error is INSTANCE_NOT_FOUND,
	// RESOURCE_EXHAUSTED or INVALID_REQUEST, no guest has seen the request.
	Serve(instanceID string, w http.ResponseWriter, r *http.Request) error
}

// Config configures a [Server].
type Config struct {
	NodeID string
	Guests Guests
	// Links carries the requests that nodes pass on.
	Links *rpc.RaftStream
	// Obey returns an error if an order is not from the current leader.
	Obey func(context.Context, *pb.Fence) error
	// Alive reports whether a node can be reached.
	Alive func(nodeID string) bool
	// Sick reports whether a node is set aside, or its disk hangs or fails; nil for never.
	Sick func(nodeID string) bool
	// SlowLink reports whether the link between two nodes is much worse than others; nil for never.
	SlowLink func(a, b string) bool
	// Nodes returns the nodes that are alive. Without it, requests take only direct links.
	Nodes func() []Node
	// IsNode reports whether an address belongs to a node of the cluster.
	IsNode func(netip.Addr) bool
	// AllowCall returns an error unless a node that can't vote may make a call of an instance here.
	// A call without a caller must be from a component of the same app.
	AllowCall func(ctx context.Context, nodeID string, c fact.Call, instanceID string) error
	// AppOf returns the app of what Guests serve. Without it, they count as one app.
	AppOf func(instanceID string) string
	// IsBusy reports whether a process of this node should get no further request; nil for never.
	IsBusy func(instanceID string) bool
	// IsPublic reports whether clients can ask an instance of this node for a path.
	IsPublic func(instanceID, urlPath string) bool
	// HideSecrets returns a path with its query, without the secrets of an instance of this node. It
	// returns "" if the node doesn't have them.
	HideSecrets func(instanceID, uri string) string
	// Certificates is a directory with pairs of NAME.crt and NAME.key. If it is set, the server
	// speaks HTTPS.
	Certificates string
	// TrustedProxies may say in X-Forwarded-* headers who their client is.
	TrustedProxies []netip.Prefix
	// TrustForwardedHost lets their X-Forwarded-Host replace even a Host that a route names.
	TrustForwardedHost bool
	// Wrap puts a handler in front of the one for clients; nil for none.
	Wrap func(http.Handler) http.Handler
	// AccessLog gets a line for each request. Its format is "off", "common" or "json".
	AccessLog    io.Writer
	AccessFormat string
	Log          *slog.Logger
	// Logbook gets each request that has a route; nil for none.
	Logbook *logbook.Book
	// Tracer traces requests; nil for no tracing.
	Tracer trace.Tracer
	// Registerer registers the metrics; nil for none.
	Registerer prometheus.Registerer
}

// Server receives HTTP requests for guests, and passes them on to instances.
type Server struct {
	pb.UnimplementedIngressServiceServer

	cfg     Config
	peers   peers
	shares  *shares
	secure  *certificates // nil without files for HTTPS
	access  *accessLog    // nil if it is off
	counts  vitals.Calls  // by route
	metrics *metrics
	flusher flusher
	table   atomic.Pointer[table] // nil until a leader has sent one
	known   chan struct{}         // closed when there is a table

	automatic      Automatic // nil without ACME
	webSockets     webSockets
	warnedOfAccess atomic.Bool
	// These say whether the log has told of an X-Forwarded-Host for a route with a host, and without.
	warnedOfHost, warnedOfAnyHost atomic.Bool

	open      context.Context // ends with CloseIngress
	close     func()
	receiving sync.RWMutex // read-locked while the ports are open

	mu sync.Mutex // held while the table is replaced
}

// New returns a server without routes.
func New(cfg Config) (*Server, error) {
	s := &Server{cfg: cfg, shares: newShares(), known: make(chan struct{})}
	s.open, s.close = context.WithCancel(context.Background())
	s.peers = peers{
		requests: newNodeLimit(nodeConns), calls: newNodeLimit(callConns), all: map[Node]*peer{},
	}
	s.webSockets = webSockets{
		limit: rpc.Limit{PerAddr: maxClientWebSockets, Total: math.MaxInt}, open: map[*websocket.Conn]string{},
		places: share.Pool{Limits: share.WithSpare(maxWebSockets)},
	}
	var err error
	if cfg.Certificates != "" {
		if s.secure, err = openCertificates(cfg.Certificates, cfg.Log); err != nil {
			return nil, fmt.Errorf("load certificates for HTTPS: %w", err)
		}
	}
	if s.access, err = newAccessLog(cfg.AccessLog, cfg.AccessFormat, cfg.Log); err != nil {
		return nil, err
	}
	s.metrics, err = newMetrics(cfg.Registerer)
	return s, err
}

// Register registers the gRPC service.
func (s *Server) Register(g grpc.ServiceRegistrar) { pb.RegisterIngressServiceServer(g, s) }

// SetRoutes implements the RPC of that name.
func (s *Server) SetRoutes(ctx context.Context, req *pb.SetRoutesRequest) (*pb.SetRoutesResponse, error) {
	if err := s.cfg.Obey(ctx, req.GetFence()); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	old, term := s.table.Load(), req.GetFence().GetTerm()
	if old != nil && (old.term > term || old.term == term && old.version >= req.GetVersion()) {
		return &pb.SetRoutesResponse{}, nil // it arrived late
	}
	now := newTable(req, old, s.cfg.Logbook)
	s.table.Store(now)
	s.webSockets.dismiss(now.maintenance)
	if old == nil {
		close(s.known)
	} else {
		close(old.outdated)
		for text := range old.routes {
			if now.routes[text] == nil {
				s.counts.Forget(text)
				s.metrics.forget(text)
			}
		}
	}
	return &pb.SetRoutesResponse{}, nil
}

// CloseIngress implements the RPC of that name. Clients then try another node, instead of waiting
// for one that the others no longer answer.
func (s *Server) CloseIngress(_ context.Context, req *pb.CloseIngressRequest) (*pb.CloseIngressResponse, error) {
	if req.GetNodeId() != s.cfg.NodeID {
		return nil, rpc.Errorf(rpc.InvalidRequest, "this is not node %.40q", req.GetNodeId())
	}
	s.close()
	s.receiving.Lock()
	defer s.receiving.Unlock()
	return &pb.CloseIngressResponse{}, nil
}

// Closed reports whether CloseIngress was called.
func (s *Server) Closed() bool { return s.open.Err() != nil }

// Run receives requests until ctx ends. Then it lets running requests finish. If the server speaks
// HTTPS, plain has the listeners for plain HTTP beside it.
func (s *Server) Run(ctx context.Context, ln net.Listener, plain ...net.Listener) error {
	if err := s.listen(ctx, ln, plain); err != nil {
		return err
	}
	<-ctx.Done() // the node outlives CloseIngress
	return nil
}

func (s *Server) listen(ctx context.Context, ln net.Listener, plain []net.Listener) error {
	s.receiving.RLock()
	defer s.receiving.RUnlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.open, cancel)()
	var apps http.Handler = s
	if s.cfg.Wrap != nil {
		apps = s.cfg.Wrap(s)
	}
	background, stop := context.WithCancel(context.WithoutCancel(ctx)) // lasts until the last request
	var parts sync.WaitGroup
	defer parts.Wait()
	defer stop()
	defer s.webSockets.close() // the server doesn't know them
	if s.access != nil {
		parts.Go(func() { s.access.run(background) })
	}
	if s.secure == nil && s.automatic == nil {
		server := s.serverFor(apps)
		return run(ctx, server, func() error { return server.Serve(ln) })
	}
	if s.secure != nil {
		parts.Go(func() { s.secure.watch(background) })
	}
	servers, ctx := errgroup.WithContext(ctx)
	_, port, _ := net.SplitHostPort(ln.Addr().String()) // it comes from a listener
	for _, one := range plain {
		server := s.serverFor(s.overHTTP(apps, port))
		servers.Go(func() error { return run(ctx, server, func() error { return server.Serve(one) }) })
	}
	server := s.serverFor(s.overHTTPS(apps))
	server.TLSConfig = s.tlsConfig()
	servers.Go(func() error { return run(ctx, server, func() error { return server.ServeTLS(ln, "", "") }) })
	return servers.Wait()
}

func (s *Server) serverFor(h http.Handler) *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Server{
		Handler: h, Protocols: protocols, ReadHeaderTimeout: headTime, IdleTimeout: idleTime, MaxHeaderBytes: maxHead,
		ErrorLog: s.debugLog(), ConnContext: withConn,
	}
}

// debugLog returns the log for errors that clients cause.
func (s *Server) debugLog() *log.Logger {
	return slog.NewLogLogger(s.cfg.Log.Handler(), slog.LevelDebug)
}

// run serves until ctx ends, and then until the last request has ended.
func run(ctx context.Context, server *http.Server, serve func() error) error {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		<-ctx.Done()
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastRequests)
		defer cancel()
		if server.Shutdown(last) != nil {
			_ = server.Close() // ends the requests that take too long
		}
	}()
	if err := serve(); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("receive HTTP requests: %w", err)
	}
	<-ended
	return nil
}
