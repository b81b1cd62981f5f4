package external

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/share"
)

// Server provides the databases of one server. It implements [capability.SQL].
type Server struct {
	backend capability.Backend
	timeout time.Duration // of getting a link, and of resetting it
	pool    *pool
	dialAny dialer   // takes the first host that answers
	hosts   []dialer // one for each host
	role    role
	life    context.Context // ends with Close
	end     context.CancelFunc
}

var errStopped = capability.Errorf(capability.Unavailable, "the provider was stopped")

// New returns the server of a provider. It doesn't connect to it.
func New(settings capability.Settings) (*Server, error) {
	s := &Server{backend: settings.Backend, timeout: settings.Timeout}
	s.role.replica = slices.Contains([]string{"read-only", "standby", "prefer-standby"}, s.backend.Options["target_session_attrs"])
	var err error
	if s.dialAny, err = dialerOf(settings); err != nil {
		return nil, err
	}
	for _, host := range s.backend.Hosts {
		settings.Backend.Hosts = []string{host}
		dial, err := dialerOf(settings)
		if err != nil {
			return nil, err
		}
		s.hosts = append(s.hosts, dial)
	}
	s.pool = newPool(share.Limits{Size: settings.MaxConnections, PerApp: settings.AppConnections}, s.dial, s.test)
	s.life, s.end = context.WithCancel(context.Background())
	return s, nil
}

func dialerOf(settings capability.Settings) (dialer, error) {
	switch settings.Backend.Dialect() {
	case capability.Postgres:
		config, err := postgresConfig(settings)
		return func(ctx context.Context, database string) (*link, error) { return dialPostgres(ctx, config, database) }, err
	case capability.MySQL:
		config := mysqlConfig(settings)
		return func(ctx context.Context, database string) (*link, error) { return dialMySQL(ctx, config, database) }, nil
	case capability.SQLite:
	}
	return nil, capability.Errorf(capability.Unavailable, "%s is no PostgreSQL or MySQL server", settings.Backend)
}

// Dialect implements [capability.SQL].
func (s *Server) Dialect() capability.Dialect { return s.backend.Dialect() }

// Connect implements [capability.SQL]. If the URL names a database, that is every instance's own.
func (s *Server) Connect(database string, own bool) capability.SQLConn {
	if own && s.backend.DatabaseName != "" {
		database = s.backend.DatabaseName
	}
	return &conn{server: s, database: database}
}

// Check returns an error if the server can't be used. It also closes links that have been idle for
// long, and follows a switchover. While guests use all links, it only looks for the end of one.
func (s *Server) Check(ctx context.Context) error {
	s.pool.closeIdle(time.Now().Add(-maxIdle))
	if s.life.Err() != nil {
		return errStopped
	}
	if !s.pool.places.TryTake("", 1) {
		if s.health() == nil || s.findsWritable(ctx, s.backend.DatabaseName) {
			return nil
		}
		return s.health()
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	l, err := s.pool.take(ctx, s.backend.DatabaseName, 0)
	if err != nil {
		s.pool.release("", nil)
		return s.unreachable(err)
	}
	if seeking, _ := s.role.state(); seeking && l.readOnly {
		s.leave(ctx, l)
	}
	s.pool.release("", l)
	return s.health()
}

// Close cancels all statements, closes all links, and waits for that. Call it once.
func (s *Server) Close() {
	s.end()
	s.pool.close()
}

// borrow returns a link to a database. The caller releases it to the pool.
func (s *Server) borrow(ctx context.Context, app, database string, writer bool) (*link, error) {
	waiting, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	if !s.pool.places.Take(waiting, app, 1) {
		return nil, s.exhausted(app)
	}
	dialing, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	var first bool // the links of the pool were opened without regard to writes
	s.role.update(func() { first, s.role.seeking = writer && !s.role.seeking, s.role.seeking || writer })
	l, err := s.pool.take(dialing, database, trustIdle)
	if err == nil && first && l.readOnly {
		s.pool.retire(l)
		l.close()
		l, err = s.pool.take(dialing, database, trustIdle)
	}
	if err != nil {
		s.pool.release(app, nil)
		return nil, s.unreachable(err)
	}
	s.role.update(func() { s.role.written = s.role.written || writer && !l.readOnly })
	return l, nil
}

// exhausted explains why an app has got no place in time.
func (s *Server) exhausted(app string) error {
	places := s.pool.places
	if places.PerApp > 0 && places.Held() < places.Size {
		return capability.Errorf(capability.Exhausted,
			"%s has used its %d connections of this node to %s for %s; close connections sooner, or raise the provider's %s",
			app, places.PerApp, s.backend, s.timeout, capability.ConfigAppConnections)
	}
	return capability.Errorf(capability.Exhausted,
		"guests have used all %d connections of this node to %s for %s; close connections sooner, or raise the provider's %s; "+
			"its %s keeps one app from taking them all",
		places.Size, s.backend, s.timeout, capability.ConfigMaxConnections, capability.ConfigAppConnections)
}

// unreachable describes a failure to connect.
//
// The drivers and servers put no password into their errors. Removing it anyway would reveal it: a
// guest chooses parts of the text, and would see which of them disappear.
func (s *Server) unreachable(err error) error {
	status, advice := capability.Unavailable, ""
	switch code(err) {
	case "3D000", "1049":
		advice = "; create the database on the server, or name another one in the provider's URL"
	case "28P01", "1045":
		advice = "; correct the user or password with provider update --backend"
	case "53300", "1040", "1203", "1226":
		status, advice = capability.Exhausted, "; raise the server's limit, or lower the provider's "+capability.ConfigMaxConnections
	}
	if errors.Is(err, context.DeadlineExceeded) {
		advice = "; check the address and the firewall, or raise the provider's " + capability.ConfigTimeout
	} else if untrusted(err) {
		advice = "; give the provider the certificate of the server's authority with --set " + capability.ConfigCA + "=@FILE"
	}
	return capability.Errorf(status, "connect to %s: %s%s", s.backend, oneLine(err), advice)
}
