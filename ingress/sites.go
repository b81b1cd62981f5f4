package ingress

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/fact"
)

// maxAnswer limits the body that [Server.Get] returns, in bytes.
const maxAnswer = 1024

// Hosts returns the sorted hosts of all routes, and a channel that is closed when they may have
// changed. ok is false until a leader has sent the routes.
func (s *Server) Hosts() (hosts []string, changed <-chan struct{}, ok bool) {
	t := s.table.Load()
	if t == nil {
		return nil, s.known, false
	}
	for _, r := range t.routes {
		if host := r.route.GetHost(); host != "" && !fact.IsInternal(r.route) {
			hosts = append(hosts, host)
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts), t.outdated, true
}

// PublicNames returns the sorted names that DNS should lead to the nodes: the hosts of routes, and
// one wildcard for each domain of previews. ok is false until a leader has sent the routes.
func (s *Server) PublicNames() (names []string, ok bool) {
	t := s.table.Load()
	if t == nil {
		return nil, false
	}
	for _, r := range t.routes {
		if host := r.route.GetHost(); host != "" && !fact.IsInternal(r.route) && !t.previews[host] {
			names = append(names, host)
		}
	}
	for _, pattern := range t.previewHosts {
		_, domain, _ := strings.Cut(pattern, "*.")
		names = append(names, "*."+domain)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(n string) bool { return strings.HasSuffix("."+n, ".localhost") }), true
}

// Match returns the host of the routes that a name belongs to: the name itself, the nearest
// wildcard such as *.example.com, or "".
func (s *Server) Match(name string) string {
	if len(name) > maxHost || strings.HasPrefix(name, ".") {
		return ""
	}
	return s.table.Load().hostOf(name)
}

// Get sends a request of this node to a guest, and returns the status and the start of the body.
func (s *Server) Get(ctx context.Context, url string) (status int, body string, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return 0, "", err
	}
	r.RequestURI, r.RemoteAddr = r.URL.RequestURI(), "127.0.0.1:0"
	r.Header.Set("User-Agent", "wasmatrix")
	defer func() {
		if p := recover(); p == http.ErrAbortHandler { //nolint:errorlint // as net/http compares it
			err = errors.New("the response is incomplete")
		} else if p != nil {
			panic(p)
		}
	}()
	w := &recorder{header: http.Header{}, status: http.StatusOK}
	s.ServeHTTP(w, r)
	return w.status, string(w.body), ctx.Err()
}

// recorder keeps the status and the beginning of a response.
type recorder struct {
	header http.Header
	status int
	body   []byte
}

func (w *recorder) Header() http.Header    { return w.header }
func (w *recorder) WriteHeader(status int) { w.status = status }
func (w *recorder) Flush()                 {}

func (w *recorder) Write(p []byte) (int, error) {
	w.body = append(w.body, p[:min(len(p), maxAnswer-len(w.body))]...)
	return len(p), nil
}
