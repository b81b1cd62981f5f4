package ingress

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"testing"
	"testing/synctest"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

var anApp = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "app") })

// withRoutes returns a server that has a route for each host.
func withRoutes(hosts ...string) *Server {
	s, req := &Server{cfg: Config{Log: slog.New(slog.DiscardHandler)}}, &pb.SetRoutesRequest{}
	for _, host := range hosts {
		req.Routes = append(req.Routes, &pb.Route{Route: &pb.HTTPRoute{Host: host, Path: "/"}})
	}
	s.table.Store(newTable(req, nil, nil))
	return s
}

// oneChallenge knows the token "t" of example.com.
type oneChallenge struct{ Automatic }

func (oneChallenge) ProveByHTTP(host, token string) (answer string, ours bool) {
	if host == "example.com" && token == "t" {
		return "proof", true
	}
	return "", host == "example.com"
}

func TestPlainHTTPRedirectsAndAnswersChallenges(t *testing.T) {
	withFiles, withACME := &Server{}, withRoutes("example.com", "other.test", "*.apps.test", "", "192.0.2.1", "a.localhost")
	withACME.automatic = oneChallenge{}
	for _, c := range []struct {
		server             *Server
		port               int
		host, target, want string
	}{
		{withACME, 443, "Example.com.", "/a%2Fb?c=d", "308 https://example.com/a%2Fb?c=d"},
		{withACME, 443, "example.com", "//other.test/", "308 https://example.com//other.test/"},
		{withACME, 8443, "example.com", "/", "308 https://example.com/"}, // behind a proxy
		{withACME, 8443, "example.com:8080", "/", "308 https://example.com:8443/"},
		{withFiles, 8443, "example.com", "/", "308 https://example.com:8443/"},
		{withFiles, 443, "[::1]:80", "/", "308 https://[::1]/"},
		{withFiles, 443, "[::1]", "/", "308 https://[::1]/"},
		{withFiles, 443, "", "/", "400 "},
		{withFiles, 443, "example.com@other.test", "/", "400 "},
		{withFiles, 443, "example.com", "*", "400 "},
		{withACME, 443, "EXAMPLE.com:80", challengePath + "t", "200 proof"},
		{withACME, 443, "example.com", challengePath + "u", "404 "},
		{withACME, 443, "other.test", challengePath + "t", "308 https://other.test" + challengePath + "t"},
		{withACME, 443, "a.apps.test", "/", "308 https://a.apps.test/"},
		{withACME, 443, ".apps.test", "/", "400 "},
		// These hosts get no certificate, so a redirect would take their apps offline.
		{withACME, 443, "203.0.113.5:8080", "/", "200 app"},
		{withACME, 443, "unnamed.test", "/", "200 app"},
		{withACME, 443, "192.0.2.1", "/", "200 app"},
		{withACME, 443, "a.localhost", "/", "200 app"},
	} {
		r, w := httptest.NewRequest(http.MethodGet, c.target, nil), httptest.NewRecorder()
		r.Host = c.host
		c.server.overHTTP(anApp, strconv.Itoa(c.port)).ServeHTTP(w, r)
		got := fmt.Sprint(w.Code, " ", w.Header().Get("Location"))
		if w.Code == http.StatusOK {
			got += w.Body.String()
		}
		if got != c.want {
			t.Errorf("%s %s: %q, want %q", c.host, c.target, got, c.want)
		}
	}
}

func TestNodeWithoutRoutesNeitherRedirectsNorServesPlainHTTP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := httptest.NewRecorder(), &Server{automatic: oneChallenge{}}
		s.overHTTP(anApp, "443").ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
		if w.Code != http.StatusServiceUnavailable {
			t.Errorf("status %d", w.Code)
		}
	})
}

// A CDN that redirects to HTTPS passes the authority's request on to port 443.
func TestHTTPSAnswersOpenChallenges(t *testing.T) {
	for token, want := range map[string]string{"t": "proof", "of-the-app": "app"} {
		w, s := httptest.NewRecorder(), &Server{automatic: oneChallenge{}}
		s.overHTTPS(anApp).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "https://example.com"+challengePath+token, nil))
		if w.Body.String() != want {
			t.Errorf("%s: got %q", token, w.Body)
		}
	}
}

func TestNodeWithHTTPSAsksForNoPasswordOverPlainHTTP(t *testing.T) {
	n, _ := pair(t, func(w http.ResponseWriter, r *http.Request) error {
		if r.URL.Path == "/open" {
			w.(*response).Redirect("/")
		} else {
			w.WriteHeader(http.StatusUnauthorized)
		}
		return nil
	})
	s, at := n.Config.Handler.(*Server), []*pb.RouteTarget{{InstanceId: "i", NodeId: "first"}}
	s.table.Store(newTable(&pb.SetRoutesRequest{Routes: []*pb.Route{
		{Route: &pb.HTTPRoute{Path: "/"}, Targets: at, Password: true}, {Route: &pb.HTTPRoute{Path: "/open"}, Targets: at},
	}}, nil, nil))
	const stranger, proxy, loopback = "192.0.2.1:1", "192.0.2.2:1", "127.0.0.1:1"
	s.cfg.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("192.0.2.2/32")}
	for _, c := range []struct {
		https              Automatic
		from, url, claimed string
		want               int
	}{
		{nil, stranger, "http://a.test/", "", 401},
		{oneChallenge{}, stranger, "https://a.test/", "", 401},
		{oneChallenge{}, stranger, "http://a.test/", "", 403},
		{oneChallenge{}, stranger, "http://a.test/open", "", 403},
		{oneChallenge{}, stranger, "http://a.test/", "https", 403},
		{oneChallenge{}, proxy, "http://a.test/", "https", 401},
		{oneChallenge{}, proxy, "https://a.test/", "http", 403},
		{oneChallenge{}, loopback, "http://shop-1.localhost/", "", 401},
		{oneChallenge{}, loopback, "http://a.test/", "", 403},
		{oneChallenge{}, stranger, "http://shop-1.localhost/", "", 403},
	} {
		r, w := httptest.NewRequest(http.MethodGet, c.url, nil), httptest.NewRecorder()
		r.RemoteAddr, s.automatic = c.from, c.https
		r.Header.Set("X-Forwarded-Proto", c.claimed)
		s.ServeHTTP(w, r)
		if w.Code != c.want {
			t.Errorf("%+v: status %d", c, w.Code)
		}
	}
}
