package ingress

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"net/url"
)

const (
	// maxRedirects limits how often guests may let another one answer a request.
	maxRedirects = 10
	// redirectsHeader tells another node how often that has happened.
	redirectsHeader = "Wasmatrix-Redirects"
)

var errCircle = &statusError{
	http.StatusBadGateway, fmt.Sprintf("the service redirects to itself: %d guests have let others answer", maxRedirects+1),
}

// Redirect lets another guest answer. It is called instead of WriteHeader.
func (w *response) Redirect(target string) bool {
	w.redirect = target
	return true
}

// follow lets other guests answer while the last one has redirected the request.
func (s *Server) follow(w *response, r *http.Request) error {
	for w.redirect != "" {
		if w.redirects++; w.redirects > maxRedirects {
			return errCircle
		}
		target, err := url.ParseRequestURI(w.redirect)
		if err != nil {
			return &statusError{http.StatusBadGateway, "the service redirects to an invalid path"}
		}
		w.redirect = ""
		clear(w.Header())
		to := s.table.Load().find(r.Host, target.Path)
		if to == nil || w.preview != "" && to.app != w.preview {
			return errNoRoute
		}
		if to.maintenance {
			return errMaintenance
		}
		if err := s.checkPrivacy(to, r); err != nil {
			return err
		}
		w.upgrade.app = to.app
		if err := s.pass(to, w, redirected(r, target, to.prefix, w)); err != nil {
			return err
		}
	}
	return nil
}

// redirected returns the request for another guest. Only the first one gets the body.
func redirected(r *http.Request, target *url.URL, pattern string, w *response) *http.Request {
	target.Scheme, target.Host = r.URL.Scheme, r.URL.Host
	next := r.WithContext(r.Context())
	next.URL, next.RequestURI, next.Pattern = target, target.RequestURI(), pattern
	next.Body, next.ContentLength, next.Trailer = &body{short: &bytes.Reader{}, response: w}, 0, nil
	if next.Method != http.MethodHead {
		next.Method = http.MethodGet
	}
	next.Header = maps.Clone(r.Header)
	for _, name := range []string{"Content-Length", "Content-Type", "Content-Encoding"} {
		delete(next.Header, name)
	}
	return next
}
