package messaging

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Config configures a [Server].
type Config struct {
	ClusterName string // servers with another name are rejected as routes
	ServerName  string // unique in the cluster

	Listen     string // the IP to listen on
	Advertise  string // the IP for others to connect to; default Listen
	ClientPort int    // for NATS clients; 0 for any free port
	NoClients  bool   // accept only connections from Dial
	RoutePort  int    // for other nodes' servers; 0 for any free port

	RouteTLS *tls.Config // for connections to other nodes' servers; nil for plain text

	Log *slog.Logger // nil for none
}

func (c Config) withDefaults() Config {
	c.Advertise = cmp.Or(c.Advertise, c.Listen)
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	return c
}

// Validate returns an error if the configuration is invalid.
func (c Config) Validate() error {
	switch {
	case c.ClusterName == "":
		return errors.New("the NATS server has no cluster name")
	case c.ServerName == "":
		return errors.New("the NATS server has no name")
	case net.ParseIP(c.Listen) == nil:
		return fmt.Errorf("invalid listen address %q of the NATS server; want an IP", c.Listen)
	case net.ParseIP(c.Advertise) == nil:
		return fmt.Errorf("invalid advertised address %q of the NATS server; want an IP", c.Advertise)
	case !validPort(c.ClientPort), !validPort(c.RoutePort):
		return fmt.Errorf("invalid ports %d and %d of the NATS server; want 0 to 65535", c.ClientPort, c.RoutePort)
	case c.ClientPort == c.RoutePort && c.ClientPort != 0:
		return fmt.Errorf("the NATS server can't use port %d for both clients and routes", c.ClientPort)
	}
	return nil
}

func validPort(n int) bool { return n >= 0 && n <= 65535 }

// startTimeout is how long a server may take to listen. Normally it takes milliseconds.
const startTimeout = 10 * time.Second

// Server is a NATS server of the cluster. It can't be restarted after Close.
type Server struct {
	cfg  Config
	nats *server.Server
	log  *serverLog

	mu sync.Mutex // guards options; held while NATS applies them, which keeps concurrent calls in order

	options *server.Options
}

// NewServer returns a server that isn't listening yet.
func NewServer(cfg Config) (*Server, error) {
	cfg = cfg.withDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	s := &Server{cfg: cfg, log: &serverLog{log: cfg.Log}}
	clients := &admission{onlyInside: cfg.NoClients}
	s.options = &server.Options{
		ServerName:      cfg.ServerName,
		Host:            cfg.Listen,
		Port:            orRandom(cfg.ClientPort),
		ClientAdvertise: advertised(cfg.Advertise, cfg.ClientPort),
		MaxPayload:      capability.MaxMessage,
		NoSigs:          true, // the node handles signals
		NoLog:           true, // replaced by serverLog below
		NoSystemAccount: true, // unused

		CustomClientAuthentication: clients,
		// Has the server tell its clients that they need not say who they are.
		Users: []*server.User{{Username: anybody}}, NoAuthUser: anybody,

		Cluster: server.ClusterOpts{
			Name:      cfg.ClusterName,
			Host:      cfg.Listen,
			Port:      orRandom(cfg.RoutePort),
			Advertise: advertised(cfg.Advertise, cfg.RoutePort),
			TLSConfig: cfg.RouteTLS, TLSTimeout: routeTLSTimeout.Seconds(),
			PoolSize: -1, // one connection for each pair of nodes; pools are for many accounts
			// Clients from Dial can't reach the ports of the servers.
			NoAdvertise: cfg.NoClients,
		},
	}
	if cfg.NoClients { // without a port for clients, NATS would not listen for routes either
		s.options.Host, s.options.Port, s.options.ClientAdvertise = "127.0.0.1", server.RANDOM_PORT, ""
	}
	// NATS keeps and modifies its options.
	nats, err := server.NewServer(s.options.Clone())
	if err != nil {
		return nil, fmt.Errorf("NATS server: %w", err)
	}
	nats.SetLoggerV2(s.log, cfg.Log.Enabled(context.Background(), slog.LevelDebug), false, false)
	s.nats = nats
	return s, nil
}

// routeTLSTimeout limits the TLS handshake with another server.
const routeTLSTimeout = 5 * time.Second

const anybody = "anybody"

// nodeConn is the client name of the node's own connections. Only this process knows it.
var nodeConn = "node " + rand.Text()

// admission admits every client. Only the node's own connections may publish what nodes announce.
type admission struct {
	onlyInside bool // reject clients that don't connect through the node's process
}

// Check implements [server.Authentication]. NATS also calls it for each client when routes change,
// even for clients that are still connecting. So it uses only methods that lock the client, and
// not GetOpts, which NATS may be writing to.
func (a *admission) Check(c server.ClientAuthentication) bool {
	if a.onlyInside {
		if from := c.RemoteAddress(); from == nil || from.Network() != "pipe" {
			return false
		}
	}
	named, ok := c.(interface{ GetName() string })
	if !ok {
		return false
	}
	for {
		name := named.GetName()
		user := &server.User{} // without a name: NATS would disconnect named users when routes change
		if name != nodeConn {
			user.Permissions = &server.Permissions{
				Publish: &server.SubjectPermission{Deny: []string{capability.ClusterSubject, capability.ClusterSubject + ".>"}},
			}
		}
		c.RegisterUser(user)
		if named.GetName() == name { // otherwise the client has logged in meanwhile
			return true
		}
	}
}

func orRandom(port int) int {
	if port == 0 {
		return server.RANDOM_PORT
	}
	return port
}

// advertised returns the advertised address. For port 0, NATS uses the actual port.
func advertised(ip string, port int) string { return net.JoinHostPort(ip, strconv.Itoa(port)) }

// Start starts the server and returns when it accepts clients and routes.
func (s *Server) Start() error {
	s.nats.Start()
	// NATS reports failures only to its log, so poll in short steps.
	for began := time.Now(); time.Since(began) < startTimeout && s.log.fatal() == ""; {
		if s.nats.ReadyForConnections(100 * time.Millisecond) {
			return nil
		}
	}
	s.Close()
	if why := s.log.fatal(); why != "" {
		return fmt.Errorf("NATS server: %s", why)
	}
	return fmt.Errorf("NATS server: not ready within %s", startTimeout)
}

// Run waits until ctx ends and then closes the server. It returns an error if the server stops
// earlier.
func (s *Server) Run(ctx context.Context) error {
	stop := context.AfterFunc(ctx, s.nats.Shutdown)
	defer stop()
	s.nats.WaitForShutdown()
	if ctx.Err() == nil {
		return fmt.Errorf("NATS server stopped unexpectedly: %s", s.log.fatal())
	}
	return nil
}

// Close stops the server and waits for it.
func (s *Server) Close() {
	s.nats.Shutdown()
	s.nats.WaitForShutdown()
}

// ClientAddr returns the address for NATS clients, once the server has started.
func (s *Server) ClientAddr() string { return s.reached(s.nats.Addr()) }

// RouteAddr returns the address for the SetRoutes of other nodes, once the server has started.
func (s *Server) RouteAddr() string {
	if addr := s.nats.ClusterAddr(); addr != nil {
		return s.reached(addr)
	}
	return ""
}

func (s *Server) reached(addr net.Addr) string {
	if tcp, ok := addr.(*net.TCPAddr); ok {
		return net.JoinHostPort(s.cfg.Advertise, strconv.Itoa(tcp.Port))
	}
	return ""
}

// SetRoutes sets the addresses (IP:PORT) of the other nodes' servers. It ignores the server's own
// address. The server keeps trying to connect to new addresses, disconnects from removed ones, and
// leaves other connections alone. A removed server that still has this one among its routes keeps
// its connection. So does one to which NATS is just connecting, until that connection breaks: NATS
// can only close connections that are complete.
func (s *Server) SetRoutes(addrs []string) error {
	own := s.RouteAddr()
	wanted := slices.Clone(addrs)
	slices.Sort(wanted)
	var routes []*url.URL
	for _, addr := range slices.Compact(wanted) {
		if addr == own {
			continue
		}
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return fmt.Errorf("route %q of the NATS server: %w", addr, err)
		}
		routes = append(routes, &url.URL{Scheme: "nats", Host: addr})
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	same := func(a, b *url.URL) bool { return a.Host == b.Host }
	if slices.EqualFunc(routes, s.options.Routes, same) {
		return nil
	}
	options := s.options.Clone()
	options.Routes = routes
	if err := s.nats.ReloadOptions(options.Clone()); err != nil {
		return fmt.Errorf("routes of the NATS server: %w", err)
	}
	s.options = options
	return nil
}

// Routes returns the number of connected servers.
func (s *Server) Routes() int { return s.nats.NumRoutes() }

// Dial returns a connection within the process.
func (s *Server) Dial() (net.Conn, error) { return s.nats.InProcessConn() }

// serverLog logs the messages of NATS.
type serverLog struct {
	log *slog.Logger

	mu sync.Mutex // guards last

	last string // the fatal error
}

func (l *serverLog) line(level slog.Level, format string, args []any) {
	if ctx := context.Background(); l.log.Enabled(ctx, level) {
		l.log.Log(ctx, level, fmt.Sprintf(format, args...), "component", "nats") //nolint:sloglint // NATS writes the message
	}
}

// Fatalf stores the error. By default, NATS would exit the process.
func (l *serverLog) Fatalf(format string, args ...any) {
	l.mu.Lock()
	l.last = fmt.Sprintf(format, args...)
	l.mu.Unlock()
	l.line(slog.LevelError, format, args)
}

func (l *serverLog) fatal() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last
}

// Errorf logs a warning. Failed attempts to connect to a route are normal while nodes start or
// stop, and strangers can cause any number of failed handshakes, so they are logged at debug level.
func (l *serverLog) Errorf(format string, args ...any) {
	level := slog.LevelWarn
	if strings.HasPrefix(format, "Error trying to connect to route") || strings.Contains(format, "handshake") {
		level = slog.LevelDebug
	}
	l.line(level, format, args)
}

// Warnf logs a warning, except that certificates of routes are not verified. NATS doesn't see that
// [Config.RouteTLS] does it.
func (l *serverLog) Warnf(format string, args ...any) {
	if !strings.HasPrefix(format, "TLS certificate chain and hostname of solicited routes will not be verified") {
		l.line(slog.LevelWarn, format, args)
	}
}

// Noticef and the methods below log at debug level.
func (l *serverLog) Noticef(format string, args ...any) { l.line(slog.LevelDebug, format, args) }
func (l *serverLog) Debugf(format string, args ...any)  { l.line(slog.LevelDebug, format, args) }
func (l *serverLog) Tracef(format string, args ...any)  { l.line(slog.LevelDebug, format, args) }
