package capability

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"strconv"
	"strings"
)

// TypeSQL is the type of the providers that implement [SQL].
const TypeSQL = "sql"

// The permissions of the type sql. Those that end in a colon are followed by a name.
const (
	SQLRead     = "sql:read"
	SQLWrite    = "sql:write"
	sqlDatabase = "sql:database:" // a database other than the instance's own; it may end with *
)

// ConfigMaxDatabases is the key in the configuration of a provider with the backend raft: that says
// how many databases each app, or instance outside of an app, may create.
const ConfigMaxDatabases = "max_databases"

// ConfigLoans is the key in the same configuration that says whether a process writes on its own
// voter: on or off.
const ConfigLoans = "loans"

// Operator is the name of the [Caller] that runs the statements of people and migrations. No app,
// instance or database has that name. It has no quota of databases.
const Operator = "(operator)"

const (
	// ClusterDatabases is how many replicated databases a cluster may have. Their list must fit into
	// one response.
	ClusterDatabases = 300_000
	// defaultDatabases is enough for 100,000 tenants, and leaves most of the cluster to other apps.
	defaultDatabases = 120_000
)

// Keys in the configuration of a provider whose backend is an SQL server.
const (
	ConfigMaxConnections = "max_connections" // of each node to the server
	ConfigAppConnections = "app_connections" // of each app on a node
	ConfigCA             = "ca"              // certificates that the server's must be signed by
)

const (
	// Four nodes stay below the 100 connections that PostgreSQL accepts by default.
	defaultConnections = 20
	maxConnections     = 10_000
)

var _ = register(providerType{
	name: TypeSQL,
	help: Help{
		Provides: "databases",
		Permissions: "sql:read to read the instance's own database, plus sql:write to change it; " +
			"sql:database:NAME or PREFIX* for others",
		Backends: "raft: (default, SQLite replicated across the voters), mysql://USER:PASSWORD@HOST:PORT/DATABASE,\n" +
			"postgres://USER:PASSWORD@HOST:PORT/DATABASE (also written postgresql://)",
		Settings: "quota (per database), max_databases (per app) and loans (on or off: whether a process writes on the voter " +
			"that runs it); for sql with PostgreSQL or MySQL, max_connections (per node), " +
			"app_connections (per app and node) and ca (@FILE with certificates)",
	},
	permissions: []permission{
		{name: SQLRead},
		{name: SQLWrite},
		{name: sqlDatabase, argument: "NAME", parse: parseName},
	},
	backends: []backend{
		{name: BackendRaft, placement: OnVoters},
		{name: "postgres://", port: "5432", parse: (*Backend).parseSQL},
		{name: "postgresql://", port: "5432", parse: (*Backend).parseSQL},
		{name: "mysql://", port: "3306", parse: (*Backend).parseSQL},
	},
	group: DatabasesGroup,
	defaults: Settings{
		Timeout: DefaultTimeout, DatabaseQuota: DefaultDatabaseQuota, MaxDatabases: defaultDatabases,
		MaxConnections: defaultConnections,
	},
	longestTimeout: maxTimeout,
	quotas:         []quota{{ConfigQuota, func(s *Settings) *int64 { return &s.DatabaseQuota }}},
	settings: []setting{
		{key: ConfigMaxDatabases, read: (*Settings).readMaxDatabases},
		{key: ConfigLoans, read: (*Settings).readLoans},
		{key: ConfigMaxConnections, read: (*Settings).readSQLServer},
		{key: ConfigAppConnections, read: (*Settings).readSQLServer},
		{key: ConfigCA, read: (*Settings).readSQLServer, fromFile: true},
	},
	check:      (*Settings).checkSSLMode,
	operations: []string{"statement"},
	revoke:     (*Session).cutConnectionsLocked,
	close:      (*Session).closeConnections,
})

// Database returns an error unless a database may be read. Every statement needs that, because one
// that writes can return rows, too.
func (r *Right) Database(own, database string) error {
	if err := r.need(SQLRead); err != nil {
		return err
	}
	return r.named(sqlDatabase, own, database)
}

func (s *Settings) readMaxDatabases(key, value string) (err error) {
	if len(s.Backend.Hosts) > 0 {
		return fmt.Errorf("%s applies only to the backend raft:; remove it with --set %s=", key, key)
	}
	if s.MaxDatabases, err = strconv.Atoi(value); err != nil || s.MaxDatabases < 1 || s.MaxDatabases > ClusterDatabases {
		return fmt.Errorf("invalid %s %q; want a number from 1 to %d, with only digits", key, value, ClusterDatabases)
	}
	return nil
}

func (s *Settings) readLoans(key, value string) error {
	if len(s.Backend.Hosts) > 0 {
		return fmt.Errorf("%s applies only to the backend raft:; remove it with --set %s=", key, key)
	}
	if value != "on" && value != "off" {
		return fmt.Errorf("invalid %s %q; want on or off", key, value)
	}
	s.NoLoans = value == "off"
	return nil
}

func (s *Settings) readSQLServer(key, value string) (err error) {
	switch {
	case len(s.Backend.Hosts) == 0:
		return fmt.Errorf("%s applies only to the backends postgres:// and mysql://; remove it with --set %s=", key, key)
	case key == ConfigMaxConnections:
		s.MaxConnections, err = readConnections(key, value)
	case key == ConfigAppConnections:
		s.AppConnections, err = readConnections(key, value)
	case strings.Contains(value, "PRIVATE KEY"):
		return fmt.Errorf("%s contains a private key, and settings aren't secret; give only the certificates", key)
	case !x509.NewCertPool().AppendCertsFromPEM([]byte(value)):
		return fmt.Errorf("%s contains no certificate; give a file in the format PEM with --set %s=@FILE", key, key)
	default:
		s.CA = value
		if mode := s.SSLMode(); mode != SSLVerifyCA && mode != SSLVerifyFull {
			return fmt.Errorf("sslmode=%s checks no certificate; use verify-full, or remove %s with --set %s=", mode, key, key)
		}
	}
	return err
}

func readConnections(key, value string) (int, error) {
	n, err := strconv.Atoi(value)
	if err != nil || n < 1 || n > maxConnections {
		return 0, fmt.Errorf("invalid %s %q; want a number from 1 to %d", key, value, maxConnections)
	}
	return n, nil
}

func (s *Settings) checkSSLMode() error {
	if s.CA == "" && s.SSLMode() == SSLVerifyCA {
		return fmt.Errorf("sslmode=verify-ca needs the certificate of the server's authority; add --set %s=@FILE", ConfigCA)
	}
	return nil
}

// SSLMode returns how connections to an SQL server use TLS.
func (s *Settings) SSLMode() string {
	mode := s.Backend.Options[OptionSSLMode]
	switch {
	case mode == "" && s.CA != "":
		return SSLVerifyFull
	case mode == SSLRequire && s.CA != "": // as in libpq
		return SSLVerifyCA
	}
	return cmp.Or(mode, SSLPrefer)
}
