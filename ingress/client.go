package ingress

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/pagecookie"
)

// addressHeaders are the other headers in which proxies name their client. Frameworks believe them.
var addressHeaders = []string{
	"x-real-ip", "x-client-ip", "client-ip", "true-client-ip", "x-cluster-client-ip", "cf-connecting-ip", "fastly-client-ip",
	"fly-client-ip",
}

// cloudflareHeaders matches what Cloudflare says about a client, such as who has signed in. Workers
// believe that. Clients themselves send Cf-Access-Client-Id, -Client-Secret and -Token.
var cloudflareHeaders = regexp.MustCompile(`^cf-(access-(authenticated|jwt)|connecting-|pseudo-|ip|region|postal-|metro-|` +
	`timezone|ray|visitor|worker|ew-|cert-|client-cert|bot-|verified-|threat-|ja[34])`)

// identify sets the headers that tell guests about the client. What the client itself has sent in
// them is discarded, unless it is a trusted proxy. Then RemoteAddr becomes the address of the
// proxy's client, and the result is true.
func (s *Server) identify(r *http.Request) (trusted bool) {
	removeHop(r.Header) // first, or else the client could remove what follows
	trusted = len(s.cfg.TrustedProxies) > 0 && s.trusts(addrOf(r.RemoteAddr))
	if !trusted && r.Header["Cf-Access-Jwt-Assertion"] != nil && !s.warnedOfAccess.Swap(true) {
		s.cfg.Log.WarnContext(r.Context(),
			"dropped the headers of Cloudflare Access; if the sender is your proxy, add it to --ingress-trusted-proxy",
			"addr", r.RemoteAddr)
	}
	for name := range r.Header {
		plain := plainName(name)
		if plain == "forwarded" || isOfNodes(name) || describesClient(plain) && (!trusted || strings.Contains(name, "_")) {
			delete(r.Header, name)
		}
	}
	pagecookie.Hide(r.Header)
	delete(r.Header, "Proxy") // CGI programs would take it for the variable HTTP_PROXY
	delete(r.Header, aboutRequest)
	delete(r.Header, longBody)
	delete(r.Header, upgradeHeader)
	delete(r.Header, redirectsHeader)
	delete(r.Header, shownHeader)
	path := strings.Join(append(r.Header["X-Forwarded-For"], clientOf(r)), ", ")
	r.Header.Set("X-Forwarded-For", path)
	r.Header.Set("X-Forwarded-Host", s.forwardedHost(r))
	if r.Header.Get("X-Forwarded-Proto") == "" {
		r.Header.Set("X-Forwarded-Proto", protocol(r))
	}
	r.URL.Scheme, r.URL.Host = protocol(r), r.Host
	if trusted {
		locate(r)
		r.RemoteAddr = netip.AddrPortFrom(s.sender(path), 0).String() // its port is unknown
	}
	return trusted
}

// plainName returns the name of a header in lower case, and with hyphens. Some programs take
// X_Forwarded_For for X-Forwarded-For.
func plainName(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "-")) }

// describesClient reports whether proxies describe their client in the header with a plain name.
func describesClient(plain string) bool {
	return plain == "forwarded" || strings.HasPrefix(plain, "x-forwarded-") || slices.Contains(addressHeaders, plain) ||
		strings.HasPrefix(plain, "cf-") && cloudflareHeaders.MatchString(plain)
}

// forwardedHost returns the value of X-Forwarded-Host for guests. Many proxies pass on what their
// client has sent there, and apps make links from it, such as one that resets a password. So it can
// only add a port to a Host that a route names.
func (s *Server) forwardedHost(r *http.Request) string {
	said, name := r.Header.Get("X-Forwarded-Host"), hostName(r.Host)
	if said == "" || s.cfg.TrustForwardedHost {
		return cmp.Or(said, r.Host)
	}
	first, _, _ := strings.Cut(said, ",")
	other, port, hasPort := strings.Cut(strings.TrimSpace(first), ":")
	same := hostName(other) == name
	if s.table.Load().hostOf(name) == "" { // the proxy may have rewritten Host
		if !same && strings.Contains(name, ".") && fact.GetsCertificate(name) && !s.warnedOfAnyHost.Swap(true) {
			s.cfg.Log.WarnContext(r.Context(), "a request has replaced its host with X-Forwarded-Host; "+
				"unless your proxy sets that header itself, prevent this by naming the host in the route", "host", name)
		}
		return said
	}
	if _, err := strconv.ParseUint(port, 10, 16); same && (err == nil || !hasPort) {
		return strings.TrimSuffix(name+":"+port, ":")
	}
	if !s.warnedOfHost.Swap(true) {
		s.cfg.Log.WarnContext(r.Context(), "ignored an X-Forwarded-Host that differs from the host of the route; "+
			"if your proxy sets that header itself, add --ingress-trust-forwarded-host", "host", name, "addr", r.RemoteAddr)
	}
	return r.Host
}

// isOfNodes reports whether only nodes may set a header.
func isOfNodes(name string) bool {
	name = strings.ReplaceAll(name, "_", "-")
	return strings.EqualFold(name, fact.CallerHeader) || strings.EqualFold(name, fact.CallHeader)
}

// locate corrects the scheme and the host in the URL of a request that came through a proxy. They
// are in its headers. In a list, the first value is the client's.
func locate(r *http.Request) {
	first := func(name string) string {
		value, _, _ := strings.Cut(r.Header.Get(name), ",")
		return strings.TrimSpace(value)
	}
	r.URL.Scheme = "http"
	if strings.EqualFold(first("X-Forwarded-Proto"), "https") {
		r.URL.Scheme = "https"
	}
	r.URL.Host = cmp.Or(first("X-Forwarded-Host"), r.Host)
	port := first("X-Forwarded-Port") // some proxies send it only there
	if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 || r.URL.Host == "" || r.URL.Port() != "" {
		return
	}
	if usual := r.URL.Scheme == "http" && port == "80" || r.URL.Scheme == "https" && port == "443"; !usual {
		r.URL.Host += ":" + port
	}
}

// sender returns the last address in X-Forwarded-For that isn't a trusted proxy's. Clients can make
// up all addresses before it.
func (s *Server) sender(path string) (client netip.Addr) {
	for _, hop := range slices.Backward(strings.Split(path, ",")) {
		addr := addrOf(strings.TrimSpace(hop))
		if !addr.IsValid() {
			break
		}
		client = addr
		if !s.trusts(addr) {
			break
		}
	}
	return client
}

func (s *Server) trusts(addr netip.Addr) bool {
	return slices.ContainsFunc(s.cfg.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// addrOf returns the IP address in a text, which may also have a port.
func addrOf(text string) netip.Addr {
	addr, err := netip.ParseAddr(text)
	if err != nil {
		with, _ := netip.ParseAddrPort(text) // the zero value if that fails, too
		addr = with.Addr()
	}
	return addr.Unmap().WithZone("")
}

// clientOf returns the IP address of the client.
func clientOf(r *http.Request) string {
	ip, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return r.RemoteAddr
	}
	return ip
}

func protocol(r *http.Request) string {
	if r.TLS != nil {
		return "https"
	}
	return "http"
}
