package capability

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
)

// Keys of a provider's configuration.
const (
	ConfigBackend = "backend"
	ConfigTimeout = "timeout"  // of one call; for http, of each wait for the server
	ConfigMaxBody = "max_body" // http: of a request or response

	ConfigQuota       = "quota"        // kv: of all buckets together; sql: of each database
	ConfigBucketQuota = "bucket_quota" // kv: of each bucket

	ConfigMaxConnections = "max_connections" // sql: of each node to the server
	ConfigCA             = "ca"              // sql: certificates that the server's must be signed by
)

const (
	maxQuota = 1 << 40 // more than any engine can store
	maxBody  = 1 << 40

	// Four nodes stay below the 100 connections that PostgreSQL accepts by default.
	defaultConnections = 20
	maxConnections     = 10_000
)

const (
	// DefaultTimeout is the timeout of a call to a provider whose configuration sets none.
	DefaultTimeout = 5 * time.Second

	maxTimeout     = time.Minute
	maxHTTPTimeout = 24 * time.Hour // language models may be silent for many minutes
)

// Settings is the parsed configuration of a provider.
type Settings struct {
	Backend Backend
	Timeout time.Duration // 0 for the defaults of HTTP requests
	MaxBody int64         // bytes; 0 for no limit
	Quota   Quota         // kv: of the backends raft: and memory:
	// DatabaseQuota is the size of each database of the backend raft:, in bytes.
	DatabaseQuota int64
	// MaxConnections is the size of a node's pool of connections to an SQL server.
	MaxConnections int
	// CA has the certificates that an SQL server's must be signed by, as PEM. Empty for the system's.
	CA string
}

// ReadSettings parses the configuration of a provider and fills in defaults. Its errors contain no
// secrets.
func ReadSettings(providerType string, config map[string]string) (Settings, error) {
	s := Settings{Timeout: DefaultTimeout, Quota: DefaultQuota}
	s.DatabaseQuota, s.MaxConnections = DefaultDatabaseQuota, defaultConnections
	longest, text := maxTimeout, "1m"
	if providerType == TypeHTTP {
		s.Timeout, longest, text = 0, maxHTTPTimeout, "24h"
	}
	var err error
	if s.Backend, err = ParseBackend(providerType, config[ConfigBackend]); err != nil {
		return s, err
	}
	for _, key := range slices.Sorted(maps.Keys(config)) {
		value := config[key]
		switch {
		case key == ConfigBackend:
		case key == ConfigTimeout:
			d, err := time.ParseDuration(value)
			if err != nil || d < time.Millisecond || d > longest {
				return s, fmt.Errorf("invalid timeout %q; want a duration from 1ms to %s", value, text)
			}
			s.Timeout = d
		case key == ConfigMaxBody && providerType == TypeHTTP:
			if s.MaxBody, err = readSize(key, value, maxBody); err != nil {
				return s, err
			}
		case key == ConfigQuota && providerType == TypeSQL:
			if len(s.Backend.Hosts) > 0 {
				return s, fmt.Errorf("%s applies only to the backend raft:; remove it with --set %s= "+
					"and limit the size of %s on its server", key, key, s.Backend)
			}
			if s.DatabaseQuota, err = readSize(key, value, maxQuota); err != nil {
				return s, err
			}
		case (key == ConfigMaxConnections || key == ConfigCA) && providerType == TypeSQL:
			if err := s.readSQLServer(key, value); err != nil {
				return s, err
			}
		case (key == ConfigQuota || key == ConfigBucketQuota) && providerType == TypeKV:
			if len(s.Backend.Hosts) > 0 {
				return s, fmt.Errorf("%s applies only to the backends raft: and memory:; remove it with --set %s= "+
					"and limit the size of %s on its server", key, key, s.Backend)
			}
			limit := &s.Quota.Provider
			if key == ConfigBucketQuota {
				limit = &s.Quota.Bucket
			}
			if *limit, err = readSize(key, value, maxQuota); err != nil {
				return s, err
			}
		default:
			return s, fmt.Errorf("providers of type %s have no setting %q", providerType, key)
		}
	}
	if s.CA == "" && s.SSLMode() == SSLVerifyCA {
		return s, fmt.Errorf("sslmode=verify-ca needs the certificate of the server's authority; add --set %s=@FILE", ConfigCA)
	}
	return s, nil
}

func readSize(key, value string, most uint64) (int64, error) {
	n, err := humanize.ParseBytes(value)
	if err != nil || n == 0 || n > most {
		return 0, fmt.Errorf("invalid %s %q; want a size from 1B to %s, such as 10MiB", key, value, humanize.IBytes(most))
	}
	return int64(n), nil
}
