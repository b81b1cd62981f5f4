package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// maxConns limits open connections, so that clients can't use up the file descriptors that
	// gossip and Raft need. Further connections are closed.
	maxConns = 2048
	// maxRequests limits concurrent requests to the leader; further requests are rejected.
	maxRequests = 128
	// maxStreams limits concurrent event streams; further ones are rejected.
	maxStreams = 1024
	// addressShare is the part of each limit that one address may use, as a divisor. All users of a
	// proxy have the same address.
	addressShare = 4
	// maxHeader limits the request line and headers, in bytes.
	maxHeader = 32 << 10

	// headerTimeout applies to the headers of a request, readTimeout to all of it. The console allows
	// more.
	headerTimeout = 5 * time.Second
	readTimeout   = 10 * time.Second
	// answerTimeout applies to a response. A list of 10,000 instances is 7 MB, and mobile networks
	// are slow.
	answerTimeout = time.Minute
	// idleTimeout is how long idle connections stay open: longer than the usual scrape interval of
	// 15 s.
	idleTimeout = time.Minute
	// callTimeout is how long the control plane may take to start its response. Normally it takes
	// milliseconds.
	callTimeout = 5 * time.Second
	// probeTimeout is the shorter timeout for the status page and readiness checks.
	probeTimeout = 2 * time.Second
	// heartbeat keeps streams alive: many proxies close connections that are idle for 30 to 60 s.
	heartbeat = 15 * time.Second
	// shutdownTimeout is how long requests in flight may take to finish at shutdown.
	shutdownTimeout = 3 * time.Second
)

// Config configures a server. Registerer, Log and Tracer are optional.
type Config struct {
	// Addr is the listen address, host:port.
	Addr string
	// ControlPlane is a client of this node, which forwards requests to the leader.
	ControlPlane pb.ControlPlaneServiceClient
	// Providers is a client of the same node for capability providers.
	Providers pb.ProviderServiceClient
	// Apps is a client of the same node for apps.
	Apps pb.AppServiceClient
	// Data is a client of the same node for databases.
	Data pb.DataServiceClient
	// Blobs is a client of the same node for the buckets of blobs.
	Blobs pb.BlobServiceClient
	// Logs is a client of the same node for the logbooks.
	Logs pb.LogServiceClient
	// Stray returns an error while the cluster seems to be founded by mistake. Nil: never.
	Stray func(context.Context) error
	// Gatherer provides the metrics for /metrics.
	Gatherer prometheus.Gatherer
	// Registerer registers the metrics of this server. Nil: they aren't registered.
	Registerer prometheus.Registerer
	// NodeName and Version describe this node.
	NodeName, Version string
	// Log receives log records. Nil: nothing is logged.
	Log *slog.Logger
	// Current returns an error if the node is a voter whose copies of the data aren't current; nil for
	// never.
	Current func(context.Context, *pb.GetClusterStatusResponse) error
	// Session returns the user with a token, or an error. The context that it returns ends with
	// ctx, or when the token is no longer valid. Nil: everybody may read everything.
	Session func(ctx context.Context, token, addr string) (context.Context, *pb.User, error)
	// Console is required with Session.
	Console Console
	// Secure returns a listener that also accepts TLS. It is required with Session.
	Secure func(net.Listener) net.Listener
	// Peers returns the other nodes. It is required with Secure.
	Peers func() []Peer
	// Tracer creates spans for requests. Nil: requests aren't traced.
	Tracer trace.Tracer
}

// Server is the HTTP server of a node.
type Server struct {
	cfg  Config
	http *http.Server
	ln   net.Listener // nil before Listen

	counts *metrics
	views  map[string]*view
	hub    *hub

	probes            *probes
	requests, streams *rpc.Limit
	draws, disks      chan struct{} // semaphores
	heartbeat         time.Duration
	// ending is canceled at shutdown, to end streams, which would otherwise never finish.
	ending context.Context
	end    context.CancelFunc

	// met is set once the node has known a leader. Until then, errors say that the node is
	// starting.
	met atomic.Bool
}

// New returns a server. Call Listen, then Run.
func New(cfg Config) *Server {
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	s := &Server{
		cfg: cfg, counts: newMetrics(), views: views(), heartbeat: heartbeat,
		probes:   newProbes(),
		requests: limit(maxRequests), streams: limit(maxStreams), draws: make(chan struct{}, maxDraws),
		disks: make(chan struct{}, maxOpenVolumes),
	}
	s.hub = newHub(s)
	reading := rpc.AcceptCopy(context.Background())
	s.ending, s.end = context.WithCancel(reading)
	s.http = &http.Server{
		Handler:                      s.handler(),
		BaseContext:                  func(net.Listener) context.Context { return reading },
		ConnContext:                  notePassed,
		ReadHeaderTimeout:            headerTimeout,
		ReadTimeout:                  readTimeout,
		WriteTimeout:                 answerTimeout,
		IdleTimeout:                  idleTimeout,
		MaxHeaderBytes:               maxHeader,
		DisableGeneralOptionsHandler: true,
		ErrorLog:                     slog.NewLogLogger(cfg.Log.Handler(), slog.LevelWarn),
	}
	s.http.RegisterOnShutdown(s.end)
	return s
}

// Met records that the node has known a leader. From then on, errors no longer say that the node is
// starting.
func (s *Server) Met() { s.met.Store(true) }

// Listen opens the port. Connections wait until Run serves them.
func (s *Server) Listen() error {
	ln, err := net.Listen("tcp", s.cfg.Addr)
	if err != nil {
		return fmt.Errorf("listen on the http port: %w", err)
	}
	s.ln = rpc.LimitConns(ln, limit(maxConns), s.cfg.Log)
	return nil
}

// Run serves until ctx is canceled. Then it ends streams, gives other requests [shutdownTimeout] to
// finish, and closes all connections.
func (s *Server) Run(ctx context.Context) error {
	if s.ln == nil {
		return errors.New("serve http: call Listen first")
	}
	if err := s.registerMetrics(); err != nil {
		return fmt.Errorf("register http metrics: %w", err)
	}
	var looking sync.WaitGroup
	looking.Go(func() { s.hub.run(s.ending) })
	defer looking.Wait()
	stopped := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(stopped)
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
		defer cancel()
		if err := s.http.Shutdown(bounded); err != nil {
			s.cfg.Log.DebugContext(ctx, "closed http requests that did not finish before the shutdown timeout",
				"err", errors.Join(err, s.http.Close()))
		}
	})
	ln := s.ln
	if s.cfg.Secure != nil { // not before, because it asks parts that must have started
		ln = s.cfg.Secure(ln)
	}
	err := s.http.Serve(ln)
	if stop() { // Serve failed before ctx was canceled
		return errors.Join(fmt.Errorf("serve http: %w", err), s.Close())
	}
	<-stopped
	return nil
}

// Close closes the port and all connections immediately, whether Run was called or not.
func (s *Server) Close() error {
	s.end()
	err := s.http.Close()
	if s.ln != nil {
		err = errors.Join(err, s.ln.Close())
	}
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// routes returns the handlers by their pattern.
func (s *Server) routes() map[string]http.Handler {
	all := map[string]http.Handler{
		"/page.css":               asset("page.css", "text/css; charset=utf-8"),
		"/page.js":                asset("page.js", "text/javascript; charset=utf-8"),
		"/page.svg":               asset("page.svg", "image/svg+xml"),
		"/live":                   http.HandlerFunc(s.live),
		"/v1/status":              s.bounded(s.status),
		"/v1/members":             s.bounded(s.members),
		"/v1/instances":           s.bounded(s.instances),
		"/v1/instances/{id}":      s.bounded(s.instance),
		"/v1/instances/{id}/logs": http.HandlerFunc(s.logs),
		"/v1/providers":           s.bounded(s.providers),
		"/v1/blobs":               s.bounded(s.blobBuckets),
		"/v1/databases":           s.bounded(s.databases),
		"/v1/queues":              s.bounded(s.queues),
		"/v1/routes":              s.bounded(s.httpRoutes),
		"/v1/apps":                s.bounded(s.apps),
		"/v1/history":             s.bounded(s.history),
		"/v1/events":              http.HandlerFunc(s.events),
		"/healthz":                http.HandlerFunc(healthy),
		"/readyz":                 http.HandlerFunc(s.ready),
		metricsPath:               s.metrics(),
		"/": http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			refuse(w, http.StatusNotFound,
				rpc.Errorf(rpc.InvalidRequest, "path %q does not exist; the API is under /v1/", r.URL.Path))
		}),
	}
	if s.cfg.Session != nil {
		all[ConsolePath] = s.bounded(s.console)
	}
	for path := range s.views {
		if path == "/" {
			path = "/{$}"
		}
		all[path] = s.bounded(s.page)
	}
	return all
}

func (s *Server) handler() http.Handler {
	mux := http.NewServeMux()
	for pattern, handler := range s.routes() {
		mux.Handle(pattern, handler)
	}
	return s.guard(s.authenticated(mux))
}

func limit(total int) *rpc.Limit { return &rpc.Limit{PerAddr: total / addressShare, Total: total} }

// bounded rejects requests beyond maxRequests.
func (s *Server) bounded(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		leave, ok := s.requests.Take(r.RemoteAddr)
		if !ok {
			s.fail(w, r, rpc.Errorf(rpc.ResourceExhausted,
				"this node is already serving %d requests from your address, or %d in all; try again in a moment",
				s.requests.PerAddr, s.requests.Total))
			return
		}
		defer leave()
		next(w, r)
	}
}

// enterStream counts a stream until leave is called. It rejects the request if there are too many.
func (s *Server) enterStream(w http.ResponseWriter, r *http.Request) (leave func(), ok bool) {
	leave, ok = s.streams.Take(r.RemoteAddr)
	if !ok {
		s.fail(w, r, rpc.Errorf(rpc.ResourceExhausted,
			"this node already serves %d streams to your address, or %d in all; use another node",
			s.streams.PerAddr, s.streams.Total))
	}
	return leave, ok
}
