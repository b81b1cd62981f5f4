package static

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// RoutingFile is the file of an image that has a [fact.AssetRouting]. With it, a site follows the
// rules of Cloudflare Workers, and its files begin at the root of the URL, whatever the route.
const RoutingFile = ".wasmatrix-assets.json"

// assetRouting holds the rules of Cloudflare Workers.
type assetRouting struct {
	fact.AssetRouting

	toWorker, toAssets *regexp.Regexp // from WorkerFirst; nil without such patterns
}

func (s *Site) readRouting() error {
	found, ok := s.image.Find(RoutingFile)
	if !ok || found.IsDir() {
		return nil
	}
	r := &assetRouting{}
	err := json.NewDecoder(io.LimitReader(found.Content(), maxRuleBytes)).Decode(&r.AssetRouting)
	if err == nil {
		err = r.Validate()
	}
	if err == nil {
		r.toWorker, err = anyOf(r.WorkerFirst, false)
	}
	if err == nil {
		r.toAssets, err = anyOf(r.WorkerFirst, true)
	}
	if err != nil {
		return fmt.Errorf("read the rules of the assets: %w", err)
	}
	s.routing = r
	return nil
}

// anyOf returns an expression for the patterns that are exceptions, or for the others.
func anyOf(patterns []string, exceptions bool) (*regexp.Regexp, error) {
	var all []string
	for _, p := range patterns {
		if p, isException := strings.CutPrefix(p, "!"); isException == exceptions {
			all = append(all, strings.ReplaceAll(regexp.QuoteMeta(unescaped(p)), `\*`, ".*"))
		}
	}
	if len(all) == 0 {
		return nil, nil
	}
	return regexp.Compile("(?s)^(?:" + strings.Join(all, "|") + ")$")
}

// cutBase returns what follows base_path in a path, and reports whether the path begins with it.
func (r *assetRouting) cutBase(whole string) (rest string, inside bool) {
	rest, inside = strings.CutPrefix(whole, r.BasePath)
	return rest, inside && (rest == "" || rest[0] == '/')
}

// HasRouting reports whether the files are the assets of a Workers app.
func (s *Site) HasRouting() bool { return s.routing != nil }

// Takes reports whether the assets answer a request, and not the app's guest.
func (s *Site) Takes(r *http.Request) bool {
	q := wholeRequest(r) // with a clean path, so that //admin doesn't get around /admin/*
	switch asked, routing := q.subject().path, s.routing; {
	case len(r.URL.Path) > maxPath:
		return false
	case routing.toAssets != nil && routing.toAssets.MatchString(asked):
		return true
	case routing.toWorker != nil && routing.toWorker.MatchString(asked):
		return false
	default:
		_, ok := s.answerFor(q, len(routing.WorkerFirst) > 0 || routing.Navigation && isNavigation(r))
		return ok
	}
}

// isNavigation reports whether a browser opens a page. Browsers send Sec-Fetch-Mode only over
// HTTPS, and the other header only for pages.
func isNavigation(r *http.Request) bool {
	if mode := r.Header.Get("Sec-Fetch-Mode"); mode != "" {
		return mode == "navigate"
	}
	return r.Header.Get("Upgrade-Insecure-Requests") == "1"
}

// assetAnswer is a file with a status, or a redirect.
type assetAnswer struct {
	status   int
	file     file
	location string
	byRule   bool // of _redirects, which applies to all methods
}

// serveAssets is [Site.Serve] for the assets of a Workers app.
func (s *Site) serveAssets(w http.ResponseWriter, r *http.Request) error {
	q := wholeRequest(r)
	a, _ := s.answerFor(q, true)
	switch {
	case a.status == 0:
		a.status = http.StatusNotFound
	case !a.byRule && r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		a.status = http.StatusMethodNotAllowed
	case a.location != "":
		w.Header().Set("Location", a.location)
	default:
		return s.send(w, q, a.file, a.status)
	}
	s.setHeaders(w.Header(), q)
	dropFileHeaders(w.Header())
	w.WriteHeader(a.status)
	return nil
}

// wholeRequest returns a request whose path includes that of its route.
func wholeRequest(r *http.Request) request {
	return request{Request: r, path: path.Clean("/" + r.URL.Path), slash: strings.HasSuffix(r.URL.Path, "/")}
}

// answerFor returns the response to a request, and reports whether the assets handle it. If orElse
// is set, not_found_handling applies. The status is 0 if they don't, or if a rule's file is
// missing.
func (s *Site) answerFor(q request, orElse bool) (a assetAnswer, ok bool) {
	if _, inside := s.routing.cutBase(q.path); !inside {
		return a, false
	}
	rule, whole := s.redirectFor(q, false)
	switch {
	case rule == nil:
		whole = q.subject().path
	case rule.isRedirect():
		return assetAnswer{status: rule.status, location: whole, byRule: true}, true
	}
	rest, inside := s.routing.cutBase(whole)
	if !inside {
		return a, true
	}
	var at string
	switch a.file, at, ok = s.assetFor(cmp.Or(rest, "/")); {
	case ok && rule != nil:
		a.status = rule.status
	case ok && at != rest:
		to := url.URL{Path: s.routing.BasePath + at, RawQuery: q.URL.RawQuery}
		a.status, a.location = http.StatusTemporaryRedirect, to.String()
	case ok:
		a.status = http.StatusOK
	case orElse:
		a.file, a.status = s.notFoundAsset(rest)
	}
	return a, a.status != 0 || rule != nil
}

// assetFor returns the file that a path means, and the path at which it is served.
func (s *Site) assetFor(asked string) (found file, at string, ok bool) {
	exact, exists := s.exactly(asked)
	if s.routing.HTMLHandling == fact.NoHandling || exists && !strings.HasSuffix(asked, ".html") {
		return exact, asked, exists
	}
	stem := strings.TrimSuffix(asked, ".html")
	stem, isIndex := strings.CutSuffix(stem, "/index")
	stem, hasSlash := strings.CutSuffix(stem, "/")
	pages := []string{stem + ".html", stem + "/" + indexPage}
	switch {
	case exists:
		pages = []string{asked}
	case isIndex || hasSlash:
		pages[0], pages[1] = pages[1], pages[0]
	}
	for _, name := range pages {
		if found, ok := s.exactly(name); ok && s.pageAt(s.pathOf(name)) == name {
			return found, s.pathOf(name), true
		}
	}
	if exists { // another file has its path
		return exact, asked, true
	}
	return file{}, "", false
}

// exactly returns the file with a path, which may be a hashed file of an earlier release.
func (s *Site) exactly(name string) (file, bool) {
	if strings.HasSuffix(name, "/") {
		return file{}, false
	}
	if found, ok := s.file(name); ok {
		return found, true
	}
	return s.earlierFile(name)
}

// pathOf returns the path that html_handling gives to a page.
func (s *Site) pathOf(name string) string {
	stem, isIndex := strings.CutSuffix(strings.TrimSuffix(name, ".html"), "/index")
	if how := s.routing.HTMLHandling; stem == "" || how == fact.ForceSlash || how == fact.AutoSlash && isIndex {
		return stem + "/"
	}
	return stem
}

// pageAt returns the name of the file that has a path of pathOf. Several pages may want that path.
func (s *Site) pageAt(at string) string {
	stem, slash := strings.CutSuffix(at, "/")
	names := []string{stem, stem + ".html", stem + "/" + indexPage}
	if slash {
		names = []string{stem + "/" + indexPage, stem + ".html"}
	}
	for _, name := range names {
		if _, ok := s.exactly(name); ok {
			return name
		}
	}
	return ""
}

// notFoundAsset returns the page for a path without a file, and its status or else 0.
func (s *Site) notFoundAsset(asked string) (file, int) {
	switch s.routing.NotFoundHandling {
	case fact.SinglePage:
		if found, ok := s.file(indexPage); ok {
			return found, http.StatusOK
		}
	case fact.NotFoundPage:
		// No image has deeper directories, and each attempt takes as long as the path is.
		dirs := strings.SplitN(asked, "/", files.MaxDepth+2)
		for n := len(dirs) - 1; n > 0; n-- {
			if found, ok := s.file(strings.Join(dirs[:n], "/") + "/" + notFoundPage); ok {
				return found, http.StatusNotFound
			}
		}
	}
	return file{}, 0
}

// errHidesAll is about a rule that Cloudflare ignores as well.
var errHidesAll = errors.New(`it would hide all files; set "not_found_handling" to "single-page-application" instead`)

// adaptRedirect gives a rule of _redirects the meaning that it has at Cloudflare.
func adaptRedirect(rule *redirectRule, hasStatus bool) error {
	if rule.forced = true; !hasStatus {
		rule.status = http.StatusFound
	}
	if page := strings.TrimSuffix(rule.to, ".html"); rule.isFallback() && strings.HasSuffix(page, "/index") {
		return errHidesAll
	}
	return nil
}
