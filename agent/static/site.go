package static

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

const (
	// indexPage stands for the directory that contains it.
	indexPage = "index.html"
	// notFoundPage is the body of responses with status 404.
	notFoundPage = "404.html"
	// maxPath limits the path of a request in bytes, because each rule may read all of it.
	maxPath = 8 << 10
)

// Site serves the files of an image. It is safe for concurrent use.
type Site struct {
	image    *files.Image
	earlier  []*files.Image
	fallback string
	contents contents
	routing  *assetRouting // nil unless the files are the assets of a Workers app

	redirects []redirectRule
	headers   []headerRule
	ruleFiles []files.Found // they are not served
	// These describe the lines of those files that have no effect: only here, and at Cloudflare too.
	unsupported, ignored []string
}

// New returns a site. fallback is the file that answers for unknown pages, or "". earlier are the
// images that the site has replaced, newest first: open pages may still ask for their hashed files.
func New(image *files.Image, fallback string, earlier ...*files.Image) (*Site, error) {
	s := &Site{image: image, earlier: earlier, fallback: fallback}
	if err := cmp.Or(s.readRouting(), s.readRedirects(), s.readHeaders()); err != nil {
		return nil, err
	}
	if _, ok := s.file(fallback); fallback != "" && !ok {
		return nil, fmt.Errorf("the static files don't include %q, the page for unknown paths: give its path inside their directory",
			fallback)
	}
	return s, nil
}

// request is a request for a site.
type request struct {
	*http.Request

	// base is the path of the route without a slash at the end. path is what follows it, and begins
	// with a slash.
	base, path string
	slash      bool // the client's path ends with a slash
}

func newRequest(r *http.Request) request {
	q := request{Request: r, base: strings.TrimSuffix(r.Pattern, "/"), slash: strings.HasSuffix(r.URL.Path, "/")}
	q.path = cmp.Or(strings.TrimPrefix(path.Clean("/"+r.URL.Path), q.base), "/")
	return q
}

// Serve answers a request. Its Pattern is the path at which the files begin. Serve returns an error
// if the response is missing or incomplete because a file can't be read.
func (s *Site) Serve(w http.ResponseWriter, r *http.Request) error {
	if len(r.URL.Path) > maxPath {
		http.Error(w, fmt.Sprintf("the path of a static site can have at most %d bytes", maxPath), http.StatusRequestURITooLong)
		return nil
	}
	if s.routing != nil {
		return s.serveAssets(w, r)
	}
	q := newRequest(r)
	found, exists := s.resolve(q)
	rule, target := s.redirectFor(q, exists)
	switch {
	case rule != nil && rule.isRedirect():
		w.Header().Set("Location", target)
		w.WriteHeader(rule.status)
		return nil
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "files can only be read, with GET or HEAD", http.StatusMethodNotAllowed)
		return nil
	case rule != nil:
		if found, exists = s.page(target); !exists || rule.isFallback() && !wantsPage(w, q) {
			return s.notFound(w, q)
		}
		return s.send(w, q, found, rule.status)
	case exists && found.isIndex != q.slash && q.base+q.path != "/":
		to := strings.TrimSuffix(q.base+q.path, "/")
		if found.isIndex { // relative links in the page need it
			to += "/"
		}
		w.Header().Set("Location", (&url.URL{Path: to, RawQuery: r.URL.RawQuery}).String())
		w.WriteHeader(http.StatusPermanentRedirect)
		return nil
	case exists:
		return s.send(w, q, found, http.StatusOK)
	}
	if found, ok := s.file(s.fallback); ok && wantsPage(w, q) {
		return s.send(w, q, found, http.StatusOK)
	}
	return s.notFound(w, q)
}

func (s *Site) notFound(w http.ResponseWriter, q request) error {
	if found, ok := s.file(notFoundPage); ok {
		return s.send(w, q, found, http.StatusNotFound)
	}
	http.Error(w, "there is no such file", http.StatusNotFound)
	return nil
}

// wantsPage reports whether a page can be the answer to a request. A browser that gets one in place
// of a script reports a syntax error, and caches keep the page under the script's name.
func wantsPage(w http.ResponseWriter, q request) bool {
	w.Header().Add("Vary", "Accept, Sec-Fetch-Dest")
	switch use := q.Header.Get("Sec-Fetch-Dest"); {
	case slices.Contains([]string{"document", "iframe", "frame"}, use):
		return true
	case use != "" && use != "empty":
		return false
	}
	// Browsers send that header only over HTTPS.
	known := types[strings.ToLower(path.Ext(q.path))]
	return known == "" || isPage(q.path) || strings.Contains(q.Header.Get("Accept"), "text/html")
}
