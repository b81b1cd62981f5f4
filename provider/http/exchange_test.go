package httpclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
)

func field(name, value string) []capability.HTTPField {
	return []capability.HTTPField{{Name: name, Value: value}}
}

// A body whose length only its header tells is sent with that length.
func TestContentLengthComesFromTheHeader(t *testing.T) {
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%d %s %v", r.ContentLength, body, err)
	})
	post := func(length, body string) (string, error) {
		_, got, err := send(client(t, Config{}), &capability.HTTPRequest{
			Method: "POST", URL: s.URL, Header: field("content-length", length), Allow: loopback,
			Body: io.MultiReader(strings.NewReader(body)), Length: -1,
		})
		return got, err
	}
	if got, err := post("5", "hello"); err != nil || got != "5 hello <nil>" {
		t.Errorf("%q, %v", got, err)
	}
	_, err := post("5", "hell")
	want(t, err, capability.InvalidRequest, "expected a body of 5 bytes, got 4")
	if e := capability.FromError(err); e.Reason != capability.RequestBodySize {
		t.Errorf("the reason is %q", e.Reason)
	}
}

func TestGuestsGetRedirectsUnlessTheProviderFollows(t *testing.T) {
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			http.SetCookie(w, &http.Cookie{Name: "sid", Value: "abc"})
			http.Redirect(w, r, "/next", http.StatusFound)
		}
	})
	for follow, status := range map[bool]int{false: http.StatusFound, true: http.StatusOK} {
		resp, err := client(t, Config{}).Do(t.Context(), &capability.HTTPRequest{
			Method: "GET", URL: s.URL, Follow: follow, Allow: loopback,
		})
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if cookie := strings.Contains(fmt.Sprint(resp.Header), "sid=abc"); resp.Status != status || cookie == follow {
			t.Errorf("follow %t: %d %v", follow, resp.Status, resp.Header)
		}
	}
}

// A proxy may serve other sites at the same address, so the grant must cover the Host header.
func TestHostHeaderNeedsAPermission(t *testing.T) {
	s := serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Host) })
	c := client(t, Config{Resolver: serveNames(t, func(string, int) []string { return []string{"127.0.0.1"} })})
	ask := func(host, header string, hosts ...string) (string, error) {
		_, body, err := send(c, &capability.HTTPRequest{
			Method: "GET", URL: "http://" + host + ":" + s.port, Header: field("Host", header), Allow: granted(hosts...),
		})
		return body, err
	}
	name, address := "shop.example.test:"+s.port, "127.0.0.1:"+s.port
	for header, hosts := range map[string][]string{
		"shop.example.test": {name}, name: {name},
		"blog.example.test": {name, "blog.example.test"}, "api.example.test": {name, "*.example.test"},
	} {
		if got, err := ask("shop.example.test", header, hosts...); err != nil || got != header {
			t.Errorf("%s with %q: %q, %v", header, hosts, got, err)
		}
	}
	if got, err := ask("127.0.0.1", "anything.example.test", address); err != nil || got != "anything.example.test" {
		t.Errorf("a server named by its address: %q, %v", got, err)
	}
	before := s.requests.Load()
	_, err := ask("shop.example.test", "blog.example.test", name)
	want(t, err, capability.PermissionDenied, "the Host header names another site than the URL: the grant of capability "+
		`"http" lacks permission http:domain:blog.example.test (port 80)`)
	_, err = ask("shop.example.test", "bad host", name)
	want(t, err, capability.InvalidRequest, "invalid host name")
	if s.requests.Load() != before {
		t.Error("a request was sent")
	}
}

// Trailers are passed in both directions, with HTTP/1.1 and with the HTTP/2 that gRPC needs.
func TestTrailersArePassedOn(t *testing.T) {
	s := serveBy(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%s %s te=%s sum=%s", r.Proto, body, r.Header.Get("Te"), r.Trailer.Get("X-Sum"))
		_ = http.NewResponseController(w).Flush() // or else HTTP/1.1 has a length instead of trailers
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
	}, func(s *httptest.Server) {
		s.Config.Protocols = &http.Protocols{}
		s.Config.Protocols.SetHTTP1(true)
		s.Config.Protocols.SetUnencryptedHTTP2(true)
		s.Start()
	})
	for kind, proto := range map[string]string{
		"text/plain": "HTTP/1.1", "application/grpc+proto": "HTTP/2.0", "application/grpc-web": "HTTP/1.1",
	} {
		resp, err := client(t, Config{}).Do(t.Context(), &capability.HTTPRequest{
			Method: "POST", URL: s.URL,
			Header: slices.Concat(field("te", "trailers"), field("trailer", "x-sum"), field("content-type", kind)),
			Body:   io.MultiReader(strings.NewReader("hi")), Length: -1, Allow: loopback,
			Trailers: func() []capability.HTTPField { return field("x-sum", "42") },
		})
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		if want := proto + " hi te=trailers sum=42"; err != nil || string(body) != want {
			t.Errorf("%s: got %q, %v, want %q", kind, body, err, want)
		}
		if got := fmt.Sprint(resp.Trailers()); got != "[{Grpc-Status 0}]" {
			t.Errorf("%s: the trailers are %s", kind, got)
		}
		_ = resp.Body.Close()
	}
}

func TestFailuresHaveReasons(t *testing.T) {
	s := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "10")
		fmt.Fprint(w, "half")
		panic(http.ErrAbortHandler)
	})
	c := client(t, Config{Resolver: serveNames(t, func(string, int) []string { return nil })})
	for url, reason := range map[string]capability.Reason{
		s.URL:                              capability.ResponseIncomplete,
		"http://127.0.0.1:1":               capability.ConnectionRefused,
		"http://nobody.example.test":       capability.DNSError,
		"https://" + s.host + ":" + s.port: capability.TLSProtocolError,
		"ftp://127.0.0.1":                  capability.URIInvalid,
	} {
		_, _, err := send(c, &capability.HTTPRequest{Method: "GET", URL: url, Allow: func(_, port string) (capability.Reach, error) {
			return capability.ReachNodes, nil
		}})
		if e := capability.FromError(err); e == nil || e.Reason != reason {
			t.Errorf("%s: %v, want the reason %s", url, err, reason)
		}
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(errors.New("the instance was stopped"))
	_, err := c.Do(ctx, &capability.HTTPRequest{Method: "GET", URL: s.URL, Allow: loopback})
	want(t, err, capability.Interrupted, "")
}
