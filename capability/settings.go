package capability

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

// Keys in the configuration of providers of all types.
const (
	ConfigBackend = "backend"
	ConfigTimeout = "timeout" // of one call; for http, of each wait for the server
)

const (
	// DefaultTimeout is the timeout of a call to a provider whose configuration sets none.
	DefaultTimeout = 5 * time.Second

	maxTimeout = time.Minute // for most types
)

// setting declares a key in the configuration of a type's providers.
type setting struct {
	key string
	// read checks a value and stores it. It can rely on s.Backend. Its error contains no secrets.
	read func(s *Settings, key, value string) error
	// fromFile is true if the command line reads the value from a file, given as @FILE.
	fromFile bool
}

// FileSettings returns the keys of all types whose values the command line reads from a file.
func FileSettings() []string {
	var keys []string
	for _, t := range types {
		for _, s := range t.settings {
			if s.fromFile && !slices.Contains(keys, s.key) {
				keys = append(keys, s.key)
			}
		}
	}
	return keys
}

// Settings is the parsed configuration of a provider. A type sets only the fields that it uses.
type Settings struct {
	Backend Backend
	Timeout time.Duration // 0 for the defaults of HTTP requests
	MaxBody int64         // bytes; 0 for no limit
	Quota   Quota         // kv and blob: of the backends raft: and memory:
	// DatabaseQuota is the size of each database of the backend raft:, in bytes.
	DatabaseQuota int64
	// MaxDatabases is how many such databases each app may create.
	MaxDatabases int
	// NoLoans makes the leader of such databases run the transactions of processes, too.
	NoLoans bool
	// QueueQuota is the size of each queue, in bytes.
	QueueQuota int64
	// MaxConnections is the size of a node's pool of connections to an SQL server.
	MaxConnections int
	// AppConnections is how many of them one app may hold, or 0 for all.
	AppConnections int
	// CA has the certificates that an SQL server's must be signed by, as PEM. Empty for the system's.
	CA string
	// VolumeFolders keep the volumes of restored clusters apart in one backend s3://. The first one is
	// the cluster's own.
	VolumeFolders []string
}

// ReadSettings parses the configuration of a provider and fills in defaults. Its errors contain no
// secrets.
func ReadSettings(providerType string, config map[string]string) (s Settings, err error) {
	t := typeNamed(providerType)
	s = t.defaults
	if s.Backend, err = ParseBackend(providerType, config[ConfigBackend]); err != nil {
		return s, err
	}
	for _, key := range slices.Sorted(maps.Keys(config)) {
		if err := t.readSetting(&s, key, config[key]); err != nil {
			return s, err
		}
	}
	if t.check != nil {
		err = t.check(&s)
	}
	return s, err
}

func (t *providerType) readSetting(s *Settings, key, value string) error {
	switch key {
	case ConfigBackend:
		return nil
	case ConfigTimeout:
		d, err := time.ParseDuration(value)
		if err != nil || d < time.Millisecond || d > t.longestTimeout {
			return fmt.Errorf("invalid timeout %q; want a duration from 1ms to %s", value, shortDuration(t.longestTimeout))
		}
		s.Timeout = d
		return nil
	}
	for _, q := range t.quotas {
		if q.key == key {
			return t.readQuota(s, q, value)
		}
	}
	for _, declared := range t.settings {
		if declared.key == key {
			return declared.read(s, key, value)
		}
	}
	return fmt.Errorf("providers of type %s have no setting %q", t.name, key)
}

// shortDuration returns 1m instead of 1m0s, and 24h instead of 24h0m0s.
func shortDuration(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}

func readSize(key, value string, most uint64) (int64, error) {
	n, err := humanize.ParseBytes(value)
	if err != nil || n == 0 || n > most {
		return 0, fmt.Errorf("invalid %s %q; want a size from 1B to %s, such as 10MiB", key, value, humanize.IBytes(most))
	}
	return int64(n), nil
}
