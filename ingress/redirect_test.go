package ingress

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

// CGI programs redirect requests to other guests, which may be on any node.
func TestGuestsLetOthersAnswer(t *testing.T) {
	t.Parallel()
	first, second := pair(t, func(w http.ResponseWriter, r *http.Request) error {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return err
		}
		if to, ok := strings.CutPrefix(r.URL.Path, "/to"); ok {
			w.Header().Set("Location", to)
			w.(interface{ Redirect(target string) bool }).Redirect(to + "?" + r.URL.RawQuery)
			return nil
		}
		_, err = fmt.Fprintf(w, "%s %s %s %d %q", r.Method, r.URL.RequestURI(), r.Host, len(body), r.Header["Content-Type"])
		return err
	})
	const head = " HTTP/1.1\r\nHost: example.com\r\nContent-Type: text/plain\r\nContent-Length: "
	const quoted = `200 GET /?a=%22b%22 example.com 0 ["text/plain"]`
	path := func(redirects int) string { return strings.Repeat("/to", redirects) + "/there" }
	for _, n := range []*node{first, second} {
		for request, want := range map[string]string{
			"POST /to/there?a=b" + head + "5\r\n\r\nhello":                            "200 GET /there?a=b example.com 0 []",
			"POST /to/there" + head + "100000\r\n\r\n" + strings.Repeat("x", 100_000): "200 GET /there? example.com 0 []",
			"GET " + path(maxRedirects) + head + "0\r\n\r\n":                          "200 GET /there? example.com 0 []",
			"GET " + path(maxRedirects+1) + head + "0\r\n\r\n":                        "502 " + errCircle.text + "\n",
			"GET /to%zz" + head + "0\r\n\r\n":                                         "400 400 Bad Request",
			`GET /?a="b"` + head + "0\r\n\r\n":                                        quoted,
		} {
			resp, body := n.send(t, request)
			if got := fmt.Sprint(resp.StatusCode, " ", body); got != want || resp.Header.Get("Location") != "" {
				t.Errorf("%.60q: %q, want %q; the header is %v", request, got, want, resp.Header)
			}
		}
	}
}
