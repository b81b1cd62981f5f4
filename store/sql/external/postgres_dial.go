package external

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/wasmatrix/wasmatrix/capability"
)

// neutral overrides everything that pgconn would take from the environment or the home directory.
const neutral = `host=unused port=1 user=unused password=unused connect_timeout=0 sslmode=disable sslcertmode=disable ` +
	`sslrootcert='' sslcert='' sslkey='' min_protocol_version=3.0 max_protocol_version=3.0 require_auth=''`

// postgresConfig returns the configuration for all links to a server.
func postgresConfig(s capability.Settings) (*pgconn.Config, error) {
	// No option overrides this variable, and nothing else in the node reads it.
	if err := os.Unsetenv("PGSERVICE"); err != nil {
		return nil, fmt.Errorf("unset PGSERVICE: %w", err)
	}
	b := s.Backend
	config, err := pgconn.ParseConfig(fmt.Sprintf("%s channel_binding=%s sslnegotiation=%s target_session_attrs=%s", neutral,
		cmp.Or(b.Options["channel_binding"], "prefer"), cmp.Or(b.Options["sslnegotiation"], "postgres"),
		cmp.Or(b.Options["target_session_attrs"], "any")))
	if err != nil {
		return nil, fmt.Errorf("configure %s: %w", b, err)
	}
	config.User, config.Password = b.User, b.Password
	config.MaxProtocolMessageBodyLen = 2 * capability.MaxRows // bytea arrives as hexadecimal digits
	config.RuntimeParams = map[string]string{"client_encoding": "UTF8", "DateStyle": "ISO", "application_name": "wasmatrix"}
	for _, name := range []string{"application_name", "options", "search_path"} {
		if value, ok := b.Options[name]; ok {
			config.RuntimeParams[name] = value
		}
	}
	if len(b.Hosts) > 1 { // a silent host leaves time for the others
		config.ConnectTimeout = s.Timeout / time.Duration(len(b.Hosts))
	}
	var ways []*pgconn.FallbackConfig
	for _, address := range b.Hosts {
		host, digits, _ := net.SplitHostPort(address)
		port, _ := strconv.ParseUint(digits, 10, 16)
		secure := tlsConfig(s, address)
		if secure != nil {
			secure.NextProtos = []string{"postgresql"}
		}
		ways = append(ways, &pgconn.FallbackConfig{Host: host, Port: uint16(port), TLSConfig: secure})
		if s.SSLMode() == capability.SSLPrefer && config.SSLNegotiation != "direct" {
			ways = append(ways, &pgconn.FallbackConfig{Host: host, Port: uint16(port)})
		}
	}
	config.Host, config.Port, config.TLSConfig, config.Fallbacks = ways[0].Host, ways[0].Port, ways[0].TLSConfig, ways[1:]
	return config, nil
}

func dialPostgres(ctx context.Context, config *pgconn.Config, database string) (*link, error) {
	config = config.Copy()
	config.Database = cmp.Or(database, "postgres")
	c, err := connectPostgres(ctx, config)
	if err != nil {
		return nil, err
	}
	socket := c.Conn()
	if secure, ok := socket.(*tls.Conn); ok {
		socket = secure.NetConn()
	}
	p := &postgres{conn: c, config: config, types: map[uint32]string{}}
	l := &link{session: p, socket: socket.(*net.TCPConn), database: config.Database} //nolint:forcetypeassert // hosts aren't paths
	if err := l.setUp(ctx, p.setUp); err != nil {
		return nil, err
	}
	return l, nil
}

// connectPostgres leaves search_path out if PgBouncer refuses it. Behind a pooler, [postgres.claim]
// sets it anyway.
func connectPostgres(ctx context.Context, config *pgconn.Config) (*pgconn.PgConn, error) {
	c, err := pgconn.ConnectConfig(ctx, config)
	if refusal, ok := errors.AsType[*pgconn.PgError](err); !ok || refusal.Message != "unsupported startup parameter: search_path" {
		return c, err
	}
	config = config.Copy()
	delete(config.RuntimeParams, "search_path")
	return pgconn.ConnectConfig(ctx, config)
}

// setUp prepares a new session. A pooler gives itself away with a process id of its own invention.
func (p *postgres) setUp() error {
	ids, err := p.do(steps("SELECT pg_catalog.pg_backend_pid()"))
	if err != nil {
		return err
	}
	if !slices.Contains(ids, strconv.FormatUint(uint64(p.conn.PID()), 10)) {
		p.pooler = &pooler{}
	}
	return p.learnBuiltInTypes()
}

func (p *postgres) cancel(ctx context.Context) error { return p.conn.CancelRequest(ctx) }

// terminate is for statements that catch their cancellation, which PL/pgSQL can do.
func (p *postgres) terminate(ctx context.Context) error {
	if p.pooler != nil {
		return errors.New("the process id is the pooler's")
	}
	config, address := p.config.Copy(), p.conn.Conn().RemoteAddr().String()
	config.LookupFunc = func(context.Context, string) ([]string, error) { return []string{address}, nil }
	other, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return err
	}
	defer func() { _ = other.Close(ctx) }()
	return other.Exec(ctx, fmt.Sprintf("SELECT pg_catalog.pg_terminate_backend(%d)", p.conn.PID())).Close()
}
