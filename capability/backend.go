package capability

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Backend is a parsed backend URL. Its String has no secrets.
type Backend struct {
	Scheme   string   // such as raft, memory or redis
	User     string   // without a password, it is a token
	Password string   // empty for none
	Hosts    []string // HOST:PORT; empty for a backend without a server
	Database int      // number of the Redis database
	Replicas int      // on how many servers JetStream keeps the keys; 0 for its default of 1

	DatabaseName string            // of an SQL server; empty if the URL names none
	Options      map[string]string // of an SQL server, by PostgreSQL's names; nil for none
}

// defaultPorts has the port of each kind of server.
var defaultPorts = map[string]string{
	"redis": "6379", "rediss": "6379", "nats": "4222", "tls": "4222", "etcd": "2379",
	"postgres": "5432", "postgresql": "5432", "mysql": "3306",
}

// maxReplicas is the most that JetStream allows.
const maxReplicas = 5

// ParseBackend parses the backend URL of a provider: a name such as raft:, or
// SCHEME://[USER:PASSWORD@]HOST[:PORT][,HOST[:PORT]...]. An empty one is the type's default. Errors
// don't quote parts of the URL that may be secret.
func ParseBackend(providerType, raw string) (Backend, error) {
	t, err := findType(providerType)
	if err != nil {
		return Backend{}, err
	}
	if raw == "" {
		raw = t.backends[0]
	}
	scheme, rest, isURL := strings.Cut(raw, "://")
	scheme = strings.ToLower(scheme)
	switch {
	case isURL && slices.Contains(t.backends, scheme+"://"):
	case !isURL && slices.Contains(t.backends, raw):
		return Backend{Scheme: strings.TrimSuffix(raw, ":")}, nil
	default:
		given := "" // without "://", all of it may be a password
		if isURL {
			given = " " + scheme + "://"
		}
		return Backend{}, fmt.Errorf("unknown backend%s for a provider of type %s; use one of %s",
			given, t.name, strings.Join(t.backends, ", "))
	}
	b := Backend{Scheme: scheme}
	rest, query, _ := strings.Cut(rest, "?")
	rest = strings.ReplaceAll(rest, ","+scheme+"://", ",") // each server may be given as a URL of its own
	servers, path, _ := strings.Cut(rest, "/")
	if err = b.parseServers(servers); err == nil && t.name == TypeSQL {
		err = b.parseSQL(strings.Trim(path, "/"), query)
	} else if err == nil {
		err = b.parseOptions(t.name, strings.Trim(path, "/"), query)
	}
	if err != nil {
		return Backend{}, fmt.Errorf("backend %s://: %w", scheme, err)
	}
	return b, nil
}

var errServer = errors.New("want [USER:PASSWORD@]HOST[:PORT], with / ? and @ in a password written as %2F %3F and %40")

func (b *Backend) parseServers(servers string) error {
	if login, hosts, ok := strings.Cut(servers, "@"); ok {
		user, password, _ := strings.Cut(login, ":")
		var userErr, passwordErr error
		b.User, userErr = url.PathUnescape(user)
		b.Password, passwordErr = url.PathUnescape(password)
		if userErr != nil || passwordErr != nil {
			return errors.New("user or password has a % that begins no escape sequence; write it as %25")
		}
		servers = strings.ReplaceAll(hosts, ","+login+"@", ",")
	}
	for server := range strings.SplitSeq(servers, ",") {
		host, port, err := net.SplitHostPort(server)
		if err != nil {
			host, port, err = net.SplitHostPort(server + ":" + defaultPorts[b.Scheme])
		}
		if err != nil || host == "" || strings.ContainsFunc(host, notInHost) || !validPort(port) {
			return errServer
		}
		b.Hosts = append(b.Hosts, net.JoinHostPort(host, port))
	}
	return nil
}

func notInHost(r rune) bool { return r <= ' ' || r == 0x7f || strings.ContainsRune("@#%[]", r) }

func (b *Backend) parseOptions(providerType, path, query string) (err error) {
	options, err := url.ParseQuery(query)
	if err != nil {
		return errors.New("want NAME=VALUE after the ?")
	}
	if isRedis := b.Scheme == "redis" || b.Scheme == "rediss"; isRedis {
		if len(b.Hosts) > 1 {
			return errors.New("want one server")
		}
		if path != "" {
			if b.Database, err = strconv.Atoi(path); err != nil || b.Database < 0 {
				return errors.New("want the number of a database after the /")
			}
		}
	} else if path != "" {
		return errors.New("want nothing after the port")
	}
	if b.Scheme == "nats" && providerType == TypeKV && options.Has("replicas") {
		b.Replicas, err = strconv.Atoi(options.Get("replicas"))
		if err != nil || b.Replicas < 1 || b.Replicas > maxReplicas {
			return fmt.Errorf("replicas: want a number from 1 to %d", maxReplicas)
		}
		options.Del("replicas")
	}
	if len(options) > 0 {
		return errors.New("unknown option after the ?")
	}
	return nil
}

// String returns the URL with xxxxx for a password or token.
func (b Backend) String() string {
	if b.Scheme == "" {
		return ""
	}
	if len(b.Hosts) == 0 {
		return b.Scheme + ":"
	}
	s := b.Scheme + "://"
	if b.Password != "" {
		s += url.User(b.User).String() + ":xxxxx@"
	} else if b.User != "" {
		s += "xxxxx@"
	}
	s += strings.Join(b.Hosts, ",")
	if b.Database > 0 {
		s += "/" + strconv.Itoa(b.Database)
	}
	if b.Replicas > 0 {
		s += "?replicas=" + strconv.Itoa(b.Replicas)
	}
	return s + b.sqlSuffix()
}

// Scrub removes the password or token from a text, such as an error of a client library.
func (b Backend) Scrub(text string) string {
	secret := b.Password
	if secret == "" {
		secret = b.User
	}
	if secret == "" {
		return text
	}
	for _, spelled := range []string{secret, url.PathEscape(secret), url.QueryEscape(secret), url.User(secret).String()} {
		text = strings.ReplaceAll(text, spelled, "xxxxx")
	}
	return text
}
