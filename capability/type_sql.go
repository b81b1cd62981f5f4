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
	sqlDatabase = "sql:database:" // a database other than the instance's own; * for all
)

// Database returns an error unless a database may be read. Every statement needs that, because one
// that writes can return rows, too.
func (r *Right) Database(own, database string) error {
	if !r.read {
		return r.lacks(SQLRead)
	}
	return r.named(sqlDatabase, own, database)
}

func (s *Settings) readSQLServer(key, value string) (err error) {
	switch {
	case len(s.Backend.Hosts) == 0:
		return fmt.Errorf("%s applies only to the backends postgres:// and mysql://; remove it with --set %s=", key, key)
	case key == ConfigMaxConnections:
		if s.MaxConnections, err = strconv.Atoi(value); err != nil || s.MaxConnections < 1 || s.MaxConnections > maxConnections {
			return fmt.Errorf("invalid %s %q; want a number from 1 to %d", key, value, maxConnections)
		}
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
