package ingress

import (
	"crypto/tls"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
)

func TestOnlyTrustedProxiesSayWhoTheirClientIs(t *testing.T) {
	s := &Server{cfg: Config{Log: slog.New(slog.DiscardHandler), TrustedProxies: []netip.Prefix{
		netip.MustParsePrefix("10.0.0.0/24"), netip.MustParsePrefix("fd00::/8"),
	}}}
	for _, test := range []struct {
		peer, sent     string
		path, client   string
		host, protocol string
	}{
		{"192.0.2.1:99", "1.1.1.1", "192.0.2.1", "192.0.2.1", "guest.test", "http"},
		{"10.0.0.2:99", "", "10.0.0.2", "10.0.0.2", "public.test", "https"},
		{"[::ffff:10.0.0.2]:99", "1.1.1.1, 2.2.2.2", "1.1.1.1, 2.2.2.2, ::ffff:10.0.0.2", "2.2.2.2", "public.test", "https"},
		{"[fd00::1]:99", "1.1.1.1, 2001:db8::1, 10.0.0.3:44", "1.1.1.1, 2001:db8::1, 10.0.0.3:44, fd00::1", "2001:db8::1",
			"public.test", "https"},
		{"10.0.0.2:99", "1.1.1.1, unknown", "1.1.1.1, unknown, 10.0.0.2", "10.0.0.2", "public.test", "https"},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://guest.test/", nil)
		r.RemoteAddr = test.peer
		r.Header = http.Header{
			"X-Forwarded-Host": {"public.test"}, "X-Forwarded-Proto": {"https"}, "X_forwarded_for": {"6.6.6.6"},
			"Forwarded": {"for=6.6.6.6"}, "Proxy": {"http://evil.test"}, "X_real_ip": {"6.6.6.6"},
		}
		if test.host == "guest.test" {
			r.Header.Set("X-Real-IP", "6.6.6.6")
			r.Header.Set("Cf-Access-Authenticated-User-Email", "admin@example.com")
			r.Header.Set("CF-IPCountry", "DE")
		}
		if test.sent != "" {
			r.Header.Set("X-Forwarded-For", test.sent)
		}
		s.identify(r)
		if path := r.Header.Get("X-Forwarded-For"); path != test.path || clientOf(r) != test.client {
			t.Errorf("%s with %q: the path is %q and the client %s, want %q and %s",
				test.peer, test.sent, path, clientOf(r), test.path, test.client)
		}
		if h := r.Header; len(h) != 3 || h.Get("X-Forwarded-Host") != test.host || h.Get("X-Forwarded-Proto") != test.protocol {
			t.Errorf("%s with %q: the headers are %v", test.peer, test.sent, h)
		}
	}
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	r.Header.Set("Connection", "X-Forwarded-For")
	if s.identify(r); r.Header.Get("X-Forwarded-For") == "" {
		t.Error("a client can remove its address")
	}
}

func TestGuestsSeeWhatTheClientUsed(t *testing.T) {
	proxies := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}
	s := &Server{cfg: Config{Log: slog.New(slog.DiscardHandler), TrustedProxies: proxies}}
	for _, test := range []struct {
		peer, protocol, host, port string
		secure                     bool
		want                       string
	}{
		{"192.0.2.1:9", "https", "public.test", "8443", false, "http://guest.test:8080"},
		{"192.0.2.1:9", "http", "public.test", "8443", true, "https://guest.test:8080"},
		{"10.0.0.2:9", "https", "public.test", "", false, "https://public.test"},
		{"10.0.0.2:9", "HTTPS, http", "public.test, inner.test", "443", false, "https://public.test"},
		{"10.0.0.2:9", "https", "public.test", "8443", false, "https://public.test:8443"},
		{"10.0.0.2:9", "https", "public.test:444", "8443", false, "https://public.test:444"},
		{"10.0.0.2:9", "https", "[fd00::1]", "8443", false, "https://[fd00::1]:8443"},
		{"10.0.0.2:9", "", "", "x", true, "https://guest.test:8080"},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://guest.test:8080/", nil)
		if r.RemoteAddr = test.peer; test.secure {
			r.TLS = &tls.ConnectionState{}
		}
		for name, value := range map[string]string{"Proto": test.protocol, "Host": test.host, "Port": test.port} {
			if value != "" {
				r.Header.Set("X-Forwarded-"+name, value)
			}
		}
		s.identify(r)
		if got := r.URL.Scheme + "://" + r.URL.Host; got != test.want {
			t.Errorf("%+v: %s", test, got)
		}
	}
}

// Cloudflare and most load balancers pass a visitor's X-Forwarded-Host on.
func TestVisitorCannotReplaceTheHostOfARoute(t *testing.T) {
	s := withRoutes("shop.test", "*.apps.test", "")
	s.cfg.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}
	for _, test := range []struct {
		host, forwarded string
		trusted         bool
		want            string
	}{
		{"shop.test", "other.test", false, "shop.test"},
		{"SHOP.test.:80", "other.test, shop.test", false, "SHOP.test.:80"},
		{"a.apps.test", "b.apps.test", false, "a.apps.test"},
		{".apps.test", "other.test", false, ".apps.test"},
		{"shop.test", "shop.test, other.test", false, "shop.test"},
		{"shop.test", "shop.test:1@other.test", false, "shop.test"},
		{"shop.test", "shop.test:8443", false, "shop.test:8443"},
		{"10.0.0.5:8080", "public.test", false, "public.test"}, // the proxy has rewritten Host
		{"shop.test", "public.test", true, "public.test"},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+test.host+"/", nil)
		r.Header.Set("X-Forwarded-Host", test.forwarded)
		s.cfg.TrustForwardedHost = test.trusted
		s.identify(r)
		if header := r.Header.Get("X-Forwarded-Host"); r.URL.Host != test.want || header != test.want {
			t.Errorf("%+v: the URL has %s, and the header %s", test, r.URL.Host, header)
		}
	}
}

// A tracestate belongs to one traceparent (W3C Trace Context, section 3.3).
func TestStateOfOtherTracesIsRemoved(t *testing.T) {
	const valid = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	tracer := sdktrace.NewTracerProvider().Tracer("")
	for name, test := range map[string]struct {
		parents []string
		want    string
	}{
		"none": {nil, ""}, "invalid": {[]string{"00-0-0-0"}, ""}, "two": {[]string{valid, valid}, ""},
		"valid": {[]string{valid}, "a=1,b=2"},
	} {
		for _, s := range []*Server{{}, {cfg: Config{Tracer: tracer, IsNode: func(netip.Addr) bool { return true }}}} {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
			r.Header = http.Header{"Traceparent": test.parents, "Tracestate": {"a=1", "b=2"}}
			r, span := s.traced(r, &route{}, true)
			span.End()
			if got := strings.Join(r.Header["Tracestate"], " "); got != test.want {
				t.Errorf("%s, tracing %t: the state is %q, want %q", name, s.cfg.Tracer != nil, got, test.want)
			}
		}
	}
}
