package httpclient

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/net/idna"

	"github.com/wasmatrix/wasmatrix/capability"
)

const (
	maxURL    = 16 << 10 // bytes; most servers accept about half
	maxMethod = 32       // bytes
	maxHost   = 253      // bytes, RFC 1035
)

// hop is one request in a chain of redirects.
type hop struct {
	method string
	url    *url.URL
	host   string // canonical: lower case, punycode, without brackets
	port   string
	site   string // the Host header, if it differs from the URL's host
	header http.Header
	body   *upload // nil for none
}

// firstHop validates the request of a guest.
func (c *Client) firstHop(r *capability.HTTPRequest) (*hop, error) {
	h := &hop{method: r.Method}
	switch {
	case len(r.Method) > maxMethod || !httpguts.ValidHeaderFieldName(r.Method): // methods have the same syntax, RFC 9110
		return nil, capability.Errorf(capability.InvalidRequest, "invalid method %.40q", r.Method).Because(capability.MethodInvalid)
	case strings.EqualFold(r.Method, http.MethodConnect), strings.EqualFold(r.Method, http.MethodTrace):
		return nil, capability.Errorf(capability.InvalidRequest, "method %s is not allowed", r.Method).Because(capability.MethodInvalid)
	case len(r.URL) > maxURL:
		return nil, capability.Errorf(capability.InvalidRequest, "the URL has %d bytes; the limit is %d", len(r.URL), maxURL).
			Because(capability.URITooLong)
	}
	u, err := url.Parse(r.URL)
	if err != nil {
		return nil, capability.Errorf(capability.InvalidRequest, "invalid URL of %d bytes", len(r.URL)).Because(capability.URIInvalid)
	}
	if err := h.setURL(u); err != nil {
		return nil, capability.FromError(err).Because(capability.URIInvalid)
	}
	if h.body, err = newUpload(r, c.cfg.MaxBody); err != nil {
		return nil, err
	}
	if h.header, err = c.header(r, h); err != nil {
		return nil, err
	}
	return h, nil
}

// allowed asks whether the grant allows the request, and how far it reaches. The Host header must
// be allowed, too, because a proxy may serve many sites. If the grant names the server by its IP
// address, it covers all of them.
func (h *hop) allowed(allow func(host, port string) (capability.Reach, error)) (capability.Reach, error) {
	if allow == nil {
		return 0, capability.Errorf(capability.PermissionDenied, "the request has no Allow function")
	}
	reach, err := allow(h.host, h.port)
	if err != nil || h.site == "" {
		return reach, err
	}
	if _, notAddress := netip.ParseAddr(h.host); notAddress == nil && reach >= capability.ReachPrivate {
		return reach, nil
	}
	site := &url.URL{Host: h.site}
	host, err := canonicalHost(site.Hostname())
	if err != nil {
		return 0, err
	}
	if host == h.host {
		return reach, nil
	}
	port := site.Port()
	if port == "" {
		port = defaultPort(h.url.Scheme)
	}
	if _, err := allow(host, port); err != nil {
		return 0, capability.Errorf(capability.PermissionDenied, "the Host header names another site than the URL: %w", err)
	}
	return reach, nil
}

func defaultPort(scheme string) string {
	if scheme == "https" {
		return "443"
	}
	return "80"
}

// setURL sets the URL with its host in canonical form, so that the client connects to exactly the
// host that was checked.
func (h *hop) setURL(u *url.URL) error {
	switch {
	case u.Scheme != "http" && u.Scheme != "https":
		return capability.Errorf(capability.InvalidRequest, "invalid scheme %.20q; want http or https", u.Scheme)
	case u.Opaque != "" || u.Hostname() == "":
		return capability.Errorf(capability.InvalidRequest, "the URL has no host")
	case u.User != nil:
		return capability.Errorf(capability.InvalidRequest, "the URL contains a user; use the Authorization header instead")
	}
	host, err := canonicalHost(u.Hostname())
	if err != nil {
		return err
	}
	port := u.Port()
	if n, err := strconv.ParseUint(port, 10, 16); port != "" && (err != nil || n == 0) {
		return capability.Errorf(capability.InvalidRequest, "invalid port %.10q; want 1 to 65535", port)
	} else if port != "" {
		port = strconv.FormatUint(n, 10) // canonical form
	}
	plain := defaultPort(u.Scheme)
	port = cmp.Or(port, plain)
	h.host, h.port = host, port

	own := *u
	own.Fragment, own.RawFragment = "", ""
	own.RawQuery = strings.ReplaceAll(u.RawQuery, " ", "%20") // net/http doesn't escape spaces
	own.Host = host
	if strings.Contains(host, ":") {
		own.Host = "[" + host + "]"
	}
	if port != plain {
		own.Host = net.JoinHostPort(host, port)
	}
	h.url = &own
	return nil
}

// canonicalHost returns the canonical form of a name or IP address.
func canonicalHost(host string) (string, error) {
	if addr, err := netip.ParseAddr(host); err == nil {
		if addr.Zone() != "" {
			return "", capability.Errorf(capability.InvalidRequest, "the URL's address must not have a zone")
		}
		return addr.Unmap().String(), nil
	}
	given := host
	host = strings.TrimSuffix(host, ".")
	if strings.ContainsFunc(host, func(r rune) bool { return r >= 0x80 }) {
		ascii, err := idna.Lookup.ToASCII(host)
		if err != nil {
			return "", capability.Errorf(capability.InvalidRequest, "host %.80q: %w", given, err)
		}
		if host = ascii; net.ParseIP(host) != nil { // an IP address in Unicode digits
			return "", capability.Errorf(capability.InvalidRequest, "invalid host name %.80q", given)
		}
	}
	host = strings.ToLower(host)
	if len(host) > maxHost {
		return "", capability.Errorf(capability.InvalidRequest, "the host name has %d bytes; the limit is %d", len(host), maxHost)
	}
	var last string
	for label := range strings.SplitSeq(host, ".") {
		last = label
		if label == "" || len(label) > 63 || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return "", capability.Errorf(capability.InvalidRequest, "invalid host name %.80q", given)
		}
	}
	// Some resolvers treat 127.1 and 0x7f000001 as IP addresses, others as names.
	if _, err := strconv.ParseUint(last, 0, 64); err == nil || strings.Trim(last, "0123456789") == "" {
		return "", capability.Errorf(capability.InvalidRequest, "host %.80q is neither a name nor an IP address", given)
	}
	return host, nil
}

// hopByHop has the headers that apply to a single connection, which guests can't set (RFC 9110,
// section 7.6.1).
var hopByHop = map[string]bool{
	"Connection": true, "Keep-Alive": true, "Proxy-Authenticate": true, "Proxy-Authorization": true, "Proxy-Connection": true,
	"Transfer-Encoding": true, "Upgrade": true, "Http2-Settings": true,
}

func (c *Client) header(r *capability.HTTPRequest, h *hop) (http.Header, error) {
	header := make(http.Header, len(r.Header)+1)
	var size int64
	for _, f := range r.Header {
		name := http.CanonicalHeaderKey(f.Name)
		size += int64(len(f.Name) + len(f.Value) + len(": \r\n"))
		switch {
		case !httpguts.ValidHeaderFieldName(f.Name):
			return nil, capability.Errorf(capability.InvalidRequest, "invalid header name %.40q", f.Name)
		case !httpguts.ValidHeaderFieldValue(f.Value): // not quoted, since it may be a secret
			return nil, capability.Errorf(
				capability.InvalidRequest,
				"the value of header %.40s contains a line break or another control character", name,
			)
		case name == "Connection" && f.Value == "close" && r.Over != nil:
			header.Set(name, f.Value)
		case hopByHop[name]:
			return nil, capability.Errorf(capability.InvalidRequest, "guests can't set header %s, which controls the connection", name)
		case size > c.cfg.MaxHeader:
			return nil, capability.Errorf(capability.Exhausted, "the request header exceeds the limit of %d bytes", c.cfg.MaxHeader).
				Because(capability.RequestHeaderSize)
		case name == "Te" && !strings.EqualFold(f.Value, "trailers"):
			return nil, capability.Errorf(capability.InvalidRequest, `header TE is %.40q; guests can only set it to "trailers"`, f.Value)
		case name == "Trailer":
			h.body.announceTrailers(f.Value)
		case name == "Host":
			if !strings.EqualFold(f.Value, h.url.Host) && !strings.EqualFold(f.Value, net.JoinHostPort(h.host, h.port)) {
				h.site = f.Value
			}
		case name == "Content-Length":
			if err := h.body.announced(f.Value); err != nil {
				return nil, err
			}
		default:
			header.Add(name, f.Value)
		}
	}
	if _, ok := header["User-Agent"]; !ok {
		header.Set("User-Agent", c.cfg.UserAgent)
	}
	return header, nil
}

func (h *hop) request(ctx context.Context, wait *patience) *http.Request {
	r := &http.Request{
		Method: h.method, URL: h.url, Host: cmp.Or(h.site, h.url.Host), Header: h.header,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
	}
	if h.body != nil {
		r.Body, r.ContentLength, r.Trailer = h.body.reader(wait), h.body.length, h.body.trailer
		if h.body.again != nil {
			r.GetBody = h.body.get
		}
	}
	return r.WithContext(ctx)
}

// nextHop returns the request that a redirect asks for, or nil if the response is not a redirect.
func (c *Client) nextHop(h *hop, resp *http.Response) (*hop, error) {
	location := resp.Header.Get("Location")
	if location == "" {
		return nil, nil
	}
	next := &hop{method: h.method, site: h.site, header: h.header, body: h.body}
	switch resp.StatusCode {
	case http.StatusMovedPermanently, http.StatusFound:
		if h.method == http.MethodPost { // like browsers, RFC 9110, section 15.4.2
			next.method, next.body = http.MethodGet, nil
		}
	case http.StatusSeeOther:
		if h.method != http.MethodHead {
			next.method = http.MethodGet
		}
		next.body = nil
	case http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
	default:
		return nil, nil
	}
	if next.body != nil && next.body.again == nil {
		return nil, nil // the body can't be sent again, so the guest gets the redirect
	}
	u, err := h.url.Parse(location)
	if err != nil || len(location) > maxURL {
		return nil, capability.Errorf(capability.Unavailable, "%s redirects to an invalid URL", h.host)
	}
	if err := next.setURL(u); err != nil {
		return nil, capability.Errorf(capability.PermissionDenied, "%s redirects to a URL that is not allowed: %w", h.host, err)
	}
	elsewhere := next.host != h.host || next.port != h.port || h.url.Scheme == "https" && next.url.Scheme == "http"
	if elsewhere || next.body == nil && h.body != nil {
		next.header = h.header.Clone()
	}
	if elsewhere {
		next.site = ""
		for _, name := range []string{"Authorization", "Cookie", "Cookie2", "Www-Authenticate"} {
			delete(next.header, name)
		}
	}
	if next.body == nil && h.body != nil {
		for _, name := range []string{
			"Content-Type", "Content-Encoding", "Content-Language", "Content-Location", "Content-Md5",
			"Content-Range", "Digest", "Expect",
		} {
			delete(next.header, name)
		}
	}
	return next, nil
}
