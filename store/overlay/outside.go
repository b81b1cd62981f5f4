package overlay

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"net/url"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
)

// network is a provider of type http or tcp that refuses everything.
type network struct{ overlay *Overlay }

// Do implements [capability.HTTP]. A request that the grants forbid fails as it will in production,
// and isn't recorded.
func (n network) Do(_ context.Context, r *capability.HTTPRequest) (*capability.HTTPResponse, error) {
	to, err := url.Parse(r.URL)
	if err != nil || to.Host == "" {
		return nil, capability.Errorf(capability.InvalidRequest, "invalid URL; want http://HOST/PATH or https://HOST/PATH").
			Because(capability.URIInvalid)
	}
	port := "443"
	if to.Scheme == "http" {
		port = "80"
	}
	if _, err := r.Allow(to.Hostname(), cmp.Or(to.Port(), port)); err != nil {
		e := *capability.FromError(err)
		return nil, e.Because(capability.RequestDenied)
	}
	return nil, n.overlay.Refuse("a request to " + to.Host) // the path may be a part of a secret
}

// Lookup implements [capability.TCP]. Servers look up localhost in order to listen there.
func (n network) Lookup(_ context.Context, host string) ([]netip.Addr, error) {
	if strings.EqualFold(strings.TrimSuffix(host, "."), "localhost") {
		return []netip.Addr{netip.MustParseAddr("127.0.0.1")}, nil
	}
	return nil, n.overlay.Refuse("a lookup of " + host)
}

// Dial implements [capability.TCP].
func (n network) Dial(_ context.Context, _ *capability.Caller, to capability.Server) (*net.TCPConn, error) {
	return nil, n.overlay.Refuse("a connection to " + net.JoinHostPort(to.Host, to.Port))
}

// messages is a provider of type messaging without a server.
type messages struct{ overlay *Overlay }

// Publish implements [capability.Messaging].
func (messages) Publish(context.Context, string, []byte) error { return nil }

// Reply implements [capability.Messaging].
func (messages) Reply(context.Context, string, []byte) error { return nil }

// Request implements [capability.Messaging].
func (m messages) Request(_ context.Context, subject string, _ []byte) (capability.Message, error) {
	return capability.Message{}, m.overlay.Refuse("a request to subject " + subject)
}

// Subscribe implements [capability.Messaging].
func (messages) Subscribe(context.Context, string, string, func(capability.Message)) (capability.Subscription, error) {
	return silence{}, nil
}

// silence is a subscription that gets nothing.
type silence struct{}

// Close implements [capability.Subscription].
func (silence) Close() error { return nil }
