package web

import (
	"net"
	"net/http"
	"net/netip"
	"strings"

	"github.com/wasmatrix/wasmatrix/logging/tracing"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// policy is the content security policy: scripts, styles, connections and forms of this node only,
// and HTML from strings only through one Trusted Types policy.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; " +
	"form-action 'self'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types pieces"

// guard rejects all but reads and our forms, sets security headers, and gives each request a
// correlation ID and a span.
func (s *Server) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin") // with no-referrer, browsers hide the origin of the sign-in form
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		id := r.Header.Get(tracing.CorrelationHeader)
		if !tracing.FitCorrelationID(id) {
			id = tracing.NewCorrelationID()
		}
		h.Set(tracing.CorrelationHeader, id)
		submits := s.cfg.Session != nil && r.Method == http.MethodPost &&
			(r.URL.Path == "/signin" || strings.HasPrefix(r.URL.Path, ConsolePath))
		if r.Method != http.MethodGet && r.Method != http.MethodHead && !submits {
			h.Set("Allow", "GET, HEAD")
			h.Set("Connection", "close") // the request may have a body, which isn't read
			refuse(w, http.StatusMethodNotAllowed,
				rpc.Errorf(rpc.InvalidRequest, "the HTTP API is read-only; use the command line or gRPC to make changes"))
			return
		}
		if err := s.welcome(r); err != nil {
			refuse(w, http.StatusForbidden, err)
			return
		}
		ctx, span := s.traced(tracing.WithCorrelationID(r.Context(), id), r)
		r = r.WithContext(ctx)
		defer func() { served(span, r) }()
		s.counts.counted(next, w, r)
	})
}

// welcome rejects requests that another website makes through a user's browser, by their Origin and
// Sec-Fetch-Site headers. A node that listens on loopback also rejects domain names as Host: a
// website can point its own domain to 127.0.0.1 to read from there (DNS rebinding). Other nodes
// accept any name, see docs/internals/decisions/010-status-page.md.
func (s *Server) welcome(r *http.Request) error {
	if origin := r.Header.Get("Origin"); origin != "" && origin != "http://"+r.Host && origin != "https://"+r.Host {
		return rpc.Errorf(rpc.PermissionDenied, "requests from origin %q are not allowed", origin)
	}
	if r.Header.Get("Sec-Fetch-Site") == "cross-site" && r.Header.Get("Sec-Fetch-Mode") != "navigate" ||
		new(http.CrossOriginProtection).Check(r) != nil {
		return rpc.Errorf(rpc.PermissionDenied, "requests from other sites are not allowed")
	}
	if s.loopback() && !local(r.Host, s.cfg.NodeName) {
		return rpc.Errorf(rpc.PermissionDenied, "host name %q is not allowed because this node listens only on loopback; "+
			"use %s (also as the Host header of a proxy), or start the node with another --bind", r.Host, s.cfg.Addr)
	}
	return nil
}

// loopback reports whether the server listens on a loopback address.
func (s *Server) loopback() bool {
	host, _, err := net.SplitHostPort(s.cfg.Addr)
	if err != nil {
		return false
	}
	addr, err := netip.ParseAddr(host)
	return err == nil && addr.IsLoopback()
}

// local reports whether a Host is safe from DNS rebinding: an IP address, a name without a dot, a
// .localhost name, or the node's own name.
func local(host, nodeName string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.TrimSuffix(strings.Trim(host, "[]"), ".")
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	return !strings.Contains(host, ".") || strings.HasSuffix(host, ".localhost") || strings.EqualFold(host, nodeName)
}
