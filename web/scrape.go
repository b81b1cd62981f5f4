package web

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

const metricsPath = "/metrics"

var errMetricsNeedToken = rpc.Errorf(rpc.Unauthenticated, "the metrics name apps and databases, so other hosts and proxies need "+
	"HTTPS and a token: create one with `wasmatrix token create --role viewer`, and see deploy/prometheus/prometheus.yml")

// Peer is the HTTP port of another node.
type Peer struct {
	Name, Addr string
	// Transport reaches that port with the certificate of this node.
	Transport http.RoundTripper
}

// passedKey marks the context of a connection that a node without a vote has passed on.
type passedKey struct{}

func notePassed(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, passedKey{}, rpc.IsPassedOn(conn))
}

// isFromHost reports whether a program on this host asks for itself. That excludes HTTPS, because
// other nodes and proxies for the status page pass on the connections of strangers that way. It
// also excludes what shows a proxy: its headers, a foreign host name, or nginx's HTTP/1.0.
func (s *Server) isFromHost(r *http.Request) bool {
	if r.TLS != nil || !r.ProtoAtLeast(1, 1) || !local(r.Host, s.cfg.NodeName) {
		return false
	}
	for name := range r.Header {
		if strings.HasPrefix(name, "X-Forwarded-") || slices.Contains([]string{"Forwarded", "Via", "X-Real-Ip"}, name) {
			return false
		}
	}
	from := ipOf(r.RemoteAddr)
	to, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return from.IsLoopback() || from.IsValid() && to != nil && from == ipOf(to.String())
}

// ipOf returns the IP of IP:PORT, or the zero address.
func ipOf(addr string) netip.Addr {
	at, _ := netip.ParseAddrPort(addr)
	return at.Addr().Unmap()
}

// isFromVoter reports whether a node that may vote asks, which it does for a user.
func isFromVoter(r *http.Request) bool {
	if r.TLS == nil {
		return false
	}
	node, ok := identity.PeerOf(*r.TLS)
	return ok && node.Role == identity.Voter
}

// metrics serves the metrics of the node that the client has connected to. A node without a vote
// can't check tokens, and passes the connection on. The voter then fetches that node's metrics.
func (s *Server) metrics() http.Handler {
	own := promhttp.HandlerFor(s.cfg.Gatherer, promhttp.HandlerOpts{
		ErrorLog:            gatherLog{s.cfg.Log},
		ErrorHandling:       promhttp.ContinueOnError, // one broken metric must not hide the others
		MaxRequestsInFlight: 8,
		Timeout:             callTimeout,
	})
	ofPeer := s.bounded(s.metricsOfPeer)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if passed, _ := r.Context().Value(passedKey{}).(bool); passed && !isFromVoter(r) {
			ofPeer(w, r)
			return
		}
		own.ServeHTTP(w, r)
	})
}

func (s *Server) metricsOfPeer(w http.ResponseWriter, r *http.Request) {
	peer, err := askedPeer(s.cfg.Peers(), r)
	if err != nil {
		s.fail(w, r, err)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), callTimeout)
	defer cancel()
	proxy := httputil.ReverseProxy{
		Transport: peer.Transport,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.SetURL(&url.URL{Scheme: "https", Host: peer.Addr})
			// The token stays here, because that node may be less trusted.
			p.Out.Header = http.Header{"Accept": r.Header["Accept"], "Accept-Encoding": r.Header["Accept-Encoding"]}
		},
		// Nor may that node put a page or a cookie into this origin.
		ModifyResponse: func(resp *http.Response) error {
			kind := resp.Header.Get("Content-Type")
			if resp.StatusCode != http.StatusOK || !strings.HasPrefix(kind, "text/plain") &&
				!strings.HasPrefix(kind, "application/vnd.google.protobuf") {
				return fmt.Errorf("it answers %s with %q", resp.Status, kind)
			}
			resp.Header = http.Header{"Content-Type": {kind}, "Content-Encoding": resp.Header["Content-Encoding"]}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			s.fail(w, r, rpc.Errorf(rpc.CommunicationFailure,
				"fetch the metrics of node %s: %w; check that this voter reaches %s, and that the node is upgraded",
				peer.Name, err, peer.Addr))
		},
	}
	proxy.ServeHTTP(w, r.WithContext(ctx))
}

// askedPeer returns the node that has passed a request on: the one at the address that the client
// has asked for, or else the only one on the host that the connection comes from.
func askedPeer(peers []Peer, r *http.Request) (Peer, error) {
	if n := slices.IndexFunc(peers, func(p Peer) bool { return p.Addr == r.Host }); n >= 0 {
		return peers[n], nil
	}
	peers = slices.DeleteFunc(peers, func(p Peer) bool { return ipOf(p.Addr) != ipOf(r.RemoteAddr) })
	if len(peers) != 1 {
		return Peer{}, rpc.Errorf(rpc.InvalidRequest,
			"it is unclear which node %q is; ask for the metrics at the IP address and the HTTP port of the node", r.Host)
	}
	return peers[0], nil
}

// gatherLog adapts a [slog.Logger] to [promhttp.Logger].
type gatherLog struct{ log *slog.Logger }

var _ promhttp.Logger = gatherLog{}

// Println implements [promhttp.Logger].
func (l gatherLog) Println(v ...any) {
	l.log.Warn("collecting metrics failed", "err", fmt.Sprint(v...))
}
