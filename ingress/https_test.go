package ingress

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

// oneChallenge knows the token "t" of example.com.
type oneChallenge struct{ Automatic }

func (oneChallenge) ProveByHTTP(host, token string) (answer string, ours bool) {
	if host == "example.com" && token == "t" {
		return "proof", true
	}
	return "", host == "example.com"
}

func TestPlainHTTPRedirectsAndAnswersChallenges(t *testing.T) {
	withFiles, withACME := &Server{}, &Server{automatic: oneChallenge{}}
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
	} {
		r, w := httptest.NewRequest(http.MethodGet, c.target, nil), httptest.NewRecorder()
		r.Host = c.host
		c.server.redirect(w, r, c.port)
		got := fmt.Sprint(w.Code, " ", w.Header().Get("Location"))
		if w.Code == http.StatusOK {
			got += w.Body.String()
		}
		if got != c.want {
			t.Errorf("%s %s: %q, want %q", c.host, c.target, got, c.want)
		}
	}
}
