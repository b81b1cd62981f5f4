package static

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/fact"
)

// headerRule is a pattern of _headers with the lines below it.
type headerRule struct {
	pattern pattern
	set     http.Header
	remove  []string
}

// singleHeaders make no sense with the values of several rules, so the most specific rule wins.
var singleHeaders = []string{
	"Access-Control-Allow-Origin", "Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Type",
	"Cross-Origin-Embedder-Policy", "Cross-Origin-Opener-Policy", "Cross-Origin-Resource-Policy", "X-Frame-Options",
}

func (s *Site) readHeaders() error {
	var rule *headerRule // nil below an invalid pattern
	return s.readRules("_headers", func(line string) error {
		switch {
		case isPathOrURL(line):
			p, err := parsePattern(line)
			if rule = nil; err == nil {
				s.headers = append(s.headers, headerRule{pattern: p, set: http.Header{}})
				rule = &s.headers[len(s.headers)-1]
			}
			return err
		case rule == nil:
			return errors.New("a header needs a line with a path above it, such as /*")
		}
		return rule.add(line)
	})
}

// add takes a line of the form "NAME: VALUE" or "! NAME".
func (r *headerRule) add(line string) error {
	if name, ok := strings.CutPrefix(line, "! "); ok {
		r.remove = append(r.remove, http.CanonicalHeaderKey(strings.TrimSpace(name)))
		return nil
	}
	name, value, ok := strings.Cut(line, ":")
	name, value = http.CanonicalHeaderKey(strings.TrimSpace(name)), strings.TrimSpace(value)
	switch {
	case !ok:
		return errors.New("write a header as `NAME: VALUE`")
	case name == "Basic-Auth": // Netlify asks for these passwords; as a header, everybody would see them
		return errors.New("the header Basic-Auth " + NoProtection)
	}
	if err := fact.ValidateHeader(name, value); err != nil {
		return err
	}
	r.set.Add(name, value)
	return nil
}

// setHeaders applies all rules that match a request. Their values replace those of h.
func (s *Site) setHeaders(h http.Header, q request) {
	if len(s.headers) == 0 {
		return
	}
	asked, setBy := q.subject(), map[string]*headerRule{}
	for n := range s.headers {
		rule := &s.headers[n]
		matched, ok := rule.pattern.match(asked)
		if !ok {
			continue
		}
		for _, name := range rule.remove {
			delete(h, name)
			delete(setBy, name)
		}
		for name, given := range rule.set {
			var all []string
			switch before := setBy[name]; {
			case before == nil:
			case !slices.Contains(singleHeaders, name):
				all = h[name]
			case len(before.pattern.prefix) > len(rule.pattern.prefix):
				continue
			}
			for _, value := range given {
				all = append(all, matched.fill(value))
			}
			if name != "Set-Cookie" {
				all = []string{strings.Join(slices.Compact(all), ", ")}
			}
			h[name], setBy[name] = all, rule
		}
	}
}
