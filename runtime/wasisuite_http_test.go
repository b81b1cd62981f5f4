//go:build all

package runtime

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	httpclient "github.com/wasmatrix/wasmatrix/provider/http"
)

// suiteServer is a server that a test of the official suite sends requests to.
type suiteServer struct {
	Name      string
	Kind      string
	Endpoints []struct {
		Method, Path, Mode string
		Response           suiteResponse
	}
}

// suiteRequest is a request to the guest, and the response that it must give.
type suiteRequest struct {
	Method, Path, Body string
	Headers            map[string]string
	Response           suiteResponse
}

type suiteResponse struct {
	Status            int
	Headers, Trailers map[string]string
	Body              string
	Chunks            []string
}

// suiteEngines makes requests as nodes do.
type suiteEngines struct {
	*engines

	client *httpclient.Client
}

func (e suiteEngines) Find(c capability.Call) (any, error) {
	if c.Grant.GetProviderType() == capability.TypeHTTP {
		return e.client, nil
	}
	return e.engines.Find(c)
}

// serve runs a component that answers requests. It and its servers only use the loopback interface.
func (c *suiteTest) serve(t *testing.T, e *Engine, path string) {
	t.Helper()
	noNames := func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("tests must not ask name servers")
	}
	client, err := httpclient.New(httpclient.Config{Resolver: &net.Resolver{PreferGo: true, Dial: noNames}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	env, permissions := map[string]string{}, []string{"http:request", "http:domain:nonexistent.invalid"}
	var closed []*httptest.Server
	for _, s := range c.Servers {
		server := httptest.NewServer(s)
		address := strings.TrimPrefix(server.URL, "http://")
		env["HTTP_SERVER_"+strings.ToUpper(s.Name)] = address
		permissions = append(permissions, "http:domain:"+address)
		t.Cleanup(server.Close)
		if s.Kind == "closed" {
			closed = append(closed, server)
		}
	}
	providers := suiteEngines{newEngines(), client}
	m := compile(t, e, path)
	guest := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		grants := parseGrants(t, "http="+strings.Join(permissions, ","))
		session := capability.NewSession(capability.Caller{InstanceID: "guest-1", Name: "guest"}, grants, providers, providers)
		defer session.Close()
		stderr := &buffer{}
		i, err := e.Instantiate(r.Context(), m, Spec{
			Args: []string{filepath.Base(path)}, Env: env, MemoryLimit: 64 * mib, Request: r, Response: w, Session: session,
			Stderr: stderr,
		})
		if err != nil {
			t.Error(err)
			return
		}
		if exit := i.Run(r.Context()); exit != (Exit{HasCode: true}) {
			t.Errorf("%s %s: %+v\n%s", r.Method, r.URL, exit, stderr)
		}
	}))
	t.Cleanup(guest.Close)
	for _, server := range closed { // not before, as the guest's server could get the address
		server.Close()
	}
	for _, o := range c.Operations {
		switch o.Type {
		case "request":
			o.send(t, guest.URL)
		case "run", "kill", "wait": // each request has a guest of its own, which has ended
		default:
			t.Fatalf("the operation %q is unknown", o.Type)
		}
	}
}

func (r *suiteRequest) send(t *testing.T, url string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, r.Method, url+r.Path, strings.NewReader(r.Body))
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range r.Headers {
		request.Header.Set(name, value)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != r.Response.Status || string(body) != r.Response.Body {
		t.Errorf("%s %s: status %d, body %q, %v; want %+v", r.Method, r.Path, response.StatusCode, body, err, r.Response)
	}
	for name, want := range r.Response.Headers {
		if got := response.Header.Get(name); got != want {
			t.Errorf("%s %s: %s is %q, want %q", r.Method, r.Path, name, got, want)
		}
	}
}

// ServeHTTP implements [http.Handler].
func (s suiteServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	for _, e := range s.Endpoints {
		if e.Method != r.Method || e.Path != r.RequestURI {
			continue
		}
		switch e.Mode {
		case "echo-body":
			_, _ = w.Write(body) // the guest notices if something is missing
		case "echo-headers":
			echoHeaders(w.Header(), r)
		default:
			e.Response.write(w)
		}
		return
	}
	w.WriteHeader(http.StatusNotFound)
}

func echoHeaders(to http.Header, r *http.Request) {
	to.Set("x-request-method", r.Method)
	to.Set("x-request-path", r.RequestURI)
	to.Set("x-echo-host", r.Host)
	for _, coding := range r.TransferEncoding {
		to.Add("x-echo-transfer-encoding", coding)
	}
	for prefix, fields := range map[string]http.Header{"x-echo-": r.Header, "x-trailer-": r.Trailer} {
		for name, values := range fields {
			for _, value := range values {
				to.Add(prefix+name, value)
			}
		}
	}
}

func (r *suiteResponse) write(w http.ResponseWriter) {
	for name, value := range r.Headers {
		w.Header().Set(name, value)
	}
	w.WriteHeader(r.Status)
	_, _ = io.WriteString(w, r.Body) // the guest notices if something is missing
	for _, chunk := range r.Chunks {
		_, _ = io.WriteString(w, chunk)
		w.(http.Flusher).Flush()
	}
	for name, value := range r.Trailers {
		w.Header().Set(http.TrailerPrefix+name, value)
	}
}
