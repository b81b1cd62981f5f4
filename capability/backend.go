package capability

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The backends that need no server.
const (
	BackendRaft     = "raft:"     // data replicated over the voters
	BackendMemory   = "memory:"   // data in the memory of one node
	BackendEmbedded = "embedded:" // servers built into the nodes
	BackendDirect   = "direct:"   // connections from the node that runs the provider
)

// backend declares a backend of a type.
type backend struct {
	name      string // SCHEME:// for a server, otherwise a word and a colon
	placement Placement

	// Only for a server:
	port  string                                     // if the URL has none
	parse func(b *Backend, path, query string) error // what follows the hosts, such as [parseNothing]
}

// Placement describes the nodes that run a provider.
type Placement uint8

// The placements.
const (
	OnNodes   Placement = iota // all nodes with the provider's labels, which serve the guests of the others
	OnOneNode                  // one of those nodes, because each would have different data
	OnVoters                   // the voters, in the [Group] of its type; it can't have labels
	WithGuest                  // all nodes, each for its own guests; it can't have labels
)

// PlacementOf returns which nodes run a provider.
func PlacementOf(p *pb.Provider) Placement {
	b, _ := typeNamed(p.GetProviderType()).backendOf(p.GetConfig()[ConfigBackend])
	return b.placement
}

// Backends returns the beginnings of all backend URLs.
func Backends() []string {
	var all []string
	for _, t := range types {
		all = append(all, t.backendNames()...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// DefaultBackend returns the backend of a provider whose configuration has none.
func DefaultBackend(providerType string) string {
	b, _ := typeNamed(providerType).backendOf("")
	return b.name
}

// backendOf returns the backend of a URL, if the type has it. An empty URL is the default.
func (t *providerType) backendOf(raw string) (backend, bool) {
	if scheme, _, isURL := strings.Cut(raw, "://"); isURL {
		raw = strings.ToLower(scheme) + "://"
	}
	for _, b := range t.backends {
		if raw == "" || raw == b.name {
			return b, true
		}
	}
	return backend{}, false
}

func (t *providerType) backendNames() []string {
	names := make([]string, 0, len(t.backends))
	for _, b := range t.backends {
		names = append(names, b.name)
	}
	return names
}

// isServer reports whether the backend is a server outside of the cluster.
func (b backend) isServer() bool { return strings.HasSuffix(b.name, "://") }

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

	S3 *S3Bucket // nil for other backends
}

// ParseBackend parses the backend URL of a provider: a name such as raft:, or
// SCHEME://[USER:PASSWORD@]HOST[:PORT][,HOST[:PORT]...]. An empty one is the type's default. Errors
// don't quote parts of the URL that may be secret.
func ParseBackend(providerType, raw string) (Backend, error) {
	t, err := findType(providerType)
	if err != nil {
		return Backend{}, err
	}
	scheme, rest, isURL := strings.Cut(raw, "://")
	scheme = strings.ToLower(scheme)
	declared, ok := t.backendOf(raw)
	if !ok {
		given := "" // without "://", all of it may be a password
		if isURL {
			given = " " + scheme + "://"
		}
		return Backend{}, fmt.Errorf("unknown backend%s for a provider of type %s; use one of %s",
			given, t.name, strings.Join(t.backendNames(), ", "))
	}
	if !declared.isServer() {
		return Backend{Scheme: strings.TrimSuffix(declared.name, ":")}, nil
	}
	b := Backend{Scheme: scheme}
	rest, query, _ := strings.Cut(rest, "?")
	rest = strings.ReplaceAll(rest, ","+scheme+"://", ",") // each server may be given as a URL of its own
	servers, path, _ := strings.Cut(rest, "/")
	if err = b.parseServers(servers, declared.port); err == nil {
		err = declared.parse(&b, strings.Trim(path, "/"), query)
	}
	if err != nil {
		return Backend{}, fmt.Errorf("backend %s://: %w", scheme, err)
	}
	return b, nil
}

var errServer = errors.New("want [USER:PASSWORD@]HOST[:PORT], with / ? and @ in a password written as %2F %3F and %40")

func (b *Backend) parseServers(servers, defaultPort string) error {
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
			host, port, err = net.SplitHostPort(server + ":" + defaultPort)
		}
		if err != nil || host == "" || strings.ContainsFunc(host, notInHost) || !validPort(port) {
			return errServer
		}
		b.Hosts = append(b.Hosts, net.JoinHostPort(host, port))
	}
	return nil
}

func notInHost(r rune) bool { return r <= ' ' || r == 0x7f || strings.ContainsRune("@#%[]", r) }

// parseNothing is for a server whose URL has no path and no options.
func parseNothing(_ *Backend, path, query string) error {
	options, err := parseQuery(query)
	if err != nil {
		return err
	}
	return rejectRest(path, options)
}

func parseQuery(query string) (url.Values, error) {
	options, err := url.ParseQuery(query)
	if err != nil {
		return nil, errors.New("want NAME=VALUE after the ?")
	}
	return options, nil
}

// rejectRest returns an error if a URL has a path or options that its backend hasn't taken.
func rejectRest(path string, options url.Values) error {
	switch {
	case path != "":
		return errors.New("want nothing after the port")
	case len(options) > 0:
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
	if b.S3 != nil {
		return s + b.S3.String()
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
	secret = cmp.Or(secret, b.User)
	if secret == "" {
		return text
	}
	for _, spelled := range []string{secret, url.PathEscape(secret), url.QueryEscape(secret), url.User(secret).String()} {
		text = strings.ReplaceAll(text, spelled, "xxxxx")
	}
	return text
}
