package autotls

import (
	"context"
	"log/slog"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// LetsEncrypt is the directory of the default authority.
const LetsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

// Provider owns the replicated keys of this package. Users can't create a provider with such an id,
// so no guest can be granted it.
const Provider = fact.CertificateStore

// Settings are what operators choose. They should be the same on all nodes.
type Settings struct {
	// The contact of the account; empty if the node gets no certificates.
	Email string
	// The URL of the authority's directory.
	Authority string
	// The account that the authority has given the operator, if it requires one.
	External ExternalAccount
	// The names below wildcard routes that may get a certificate.
	Allow []string
	// The path at which guests say whether such a name may get one; empty to ask no guest.
	Ask string
}

// Config configures a [Keeper] and an [Issuer].
type Config struct {
	Settings

	Self Node
	// The directory for this node's copies of the certificates.
	Dir string
	// Whether this node answers challenges in plain HTTP. If so, they are tried first.
	PlainHTTP bool
	Sites     Sites
	DNS       DNS
	// Keys are the replicated keys of [Provider]. They work while Leads reports true.
	Keys  capability.KV
	Leads func() bool
	// Nodes returns the nodes that have a keeper and may be reachable, including this one.
	Nodes func() []Node
	Dial  func(nodeID, addr string) grpc.ClientConnInterface
	Event func(*pb.Event)

	Version string // of the program
	Log     *slog.Logger
}

// Node is a node of the cluster.
type Node struct{ ID, Name, Addr string }

// Sites are the routes of the ingress.
type Sites interface {
	// Hosts returns the hosts of all routes, and a channel that is closed when they may have changed.
	// ok is false until the node knows the routes.
	Hosts() (hosts []string, changed <-chan struct{}, ok bool)
	// Match returns the host of the routes that a name belongs to: the name itself, a wildcard such as
	// *.example.com, or "".
	Match(name string) string
	// HasFile reports whether the operator has provided a certificate for a name.
	HasFile(name string) bool
	// Get sends a request to a guest, and returns the status and the beginning of the body.
	Get(ctx context.Context, url string) (status int, body string, err error)
}

// Normal returns a host name as routes have it.
func Normal(name string) string { return strings.TrimSuffix(strings.ToLower(name), ".") }

// Certifiable reports whether an authority could issue a certificate for a host of a route.
func Certifiable(name string) bool { return fact.GetsCertificate(name) && !isWildcard(name) }

func isWildcard(host string) bool { return strings.HasPrefix(host, "*.") }

// mayDemand reports whether a client's wish for a name is worth a question to the issuer.
func (c Config) mayDemand(name string) bool {
	return (c.Ask != "" || slices.Contains(c.Allow, name)) && isWildcard(c.Sites.Match(name)) && Certifiable(name)
}
