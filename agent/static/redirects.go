package static

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// redirectRule is a line of _redirects: FROM [PARAMETER=:NAME...] TO [STATUS[!]].
type redirectRule struct {
	from   pattern
	query  map[string]string // the parameters that a request must have, with placeholders or values
	to     string
	status int
	forced bool // it also applies if there is a file for the path
}

// ruleStatuses are the statuses that a rule may have. Those other than 3xx answer with a file.
var ruleStatuses = []int{200, 301, 302, 303, 307, 308, 401, 403, 404, 410, 451}

func (s *Site) readRedirects() error {
	return s.readRules("_redirects", func(line string) error {
		words := strings.Fields(line)
		if comment := slices.IndexFunc(words, func(w string) bool { return w[0] == '#' }); comment >= 0 {
			words = words[:comment]
		}
		rule, err := parseRedirect(words)
		if err == nil && s.routing != nil {
			err = adaptRedirect(&rule, words[len(words)-1] != rule.to)
		}
		if err == nil {
			s.redirects = append(s.redirects, rule)
		}
		return err
	})
}

func parseRedirect(words []string) (rule redirectRule, err error) {
	if slices.ContainsFunc(words, func(word string) bool { return strings.HasPrefix(word, "Role=") }) {
		return rule, errors.New("the condition Role " + NoProtection)
	}
	if rule.from, err = parsePattern(words[0]); err != nil {
		return rule, err
	}
	rule.query, rule.status = map[string]string{}, http.StatusMovedPermanently
	for words = words[1:]; len(words) > 0 && !isPathOrURL(words[0]) && strings.Contains(words[0], "="); words = words[1:] {
		name, value, _ := strings.Cut(words[0], "=")
		rule.query[name] = value
	}
	if len(words) == 0 || !isPathOrURL(words[0]) {
		return rule, errors.New("the target must be a path or a URL, as in `/old /new 301`")
	}
	rule.to, words = words[0], words[1:]
	if len(words) > 0 && !strings.Contains(words[0], "=") {
		var number string
		number, rule.forced = strings.CutSuffix(words[0], "!")
		if rule.status, err = strconv.Atoi(number); err != nil || !slices.Contains(ruleStatuses, rule.status) {
			return rule, fmt.Errorf("the status must be one of %v", ruleStatuses)
		}
		words = words[1:]
	}
	switch {
	case len(words) > 0:
		return rule, errors.New("conditions such as Country and Language are not supported; remove the rule, or let a guest decide")
	case !rule.isRedirect() && absoluteURL.MatchString(rule.to):
		return rule, errors.New("a site can't pass requests on to another server; give that path a route and a guest of its own")
	}
	return rule, nil
}

func (r *redirectRule) isRedirect() bool { return r.status/100 == 3 }

// isFallback reports whether the rule answers many paths with one page, as for a single-page app.
func (r *redirectRule) isFallback() bool {
	return r.status == http.StatusOK && r.from.re != nil && !placeholder.MatchString(r.to) && (isPage(r.to) || path.Ext(r.to) == "")
}

// redirectFor returns the first rule for a request, or nil. The target is the URL of a redirect, or
// else the path of a file.
func (s *Site) redirectFor(q request, exists bool) (rule *redirectRule, target string) {
	if len(s.redirects) == 0 {
		return nil, ""
	}
	asked, query := q.subject(), sync.OnceValue(q.URL.Query)
	for n := range s.redirects {
		rule = &s.redirects[n]
		if exists && !rule.forced {
			continue
		}
		matched, ok := rule.match(asked, query)
		if !ok {
			continue
		}
		target = matched.fill(rule.to)
		switch {
		case !rule.isRedirect():
			target, _, _ = strings.Cut(target, "?")
			return rule, path.Clean(unescaped(target))
		case unescaped(target) != asked.path && unescaped(target) != asked.url: // a rule that adds a slash also matches its target
			return rule, rule.location(q, target)
		}
	}
	return nil, ""
}

func (r *redirectRule) match(asked subject, query func() url.Values) (values, bool) {
	matched, ok := r.from.match(asked)
	if !ok || len(r.query) == 0 {
		return matched, ok
	}
	all, given := values{}, query()
	maps.Copy(all, matched)
	for parameter, want := range r.query {
		name, free := strings.CutPrefix(want, ":")
		if !given.Has(parameter) || !free && given.Get(parameter) != want {
			return nil, false
		}
		if free {
			all[name] = given.Get(parameter)
		}
	}
	return all, true
}

// location returns the URL for the target of a redirect. It keeps the request's query, unless the
// rule deals with queries itself.
func (r *redirectRule) location(q request, target string) string {
	if !absoluteURL.MatchString(r.to) && !strings.HasPrefix(r.to, "//") {
		target = q.base + "/" + strings.TrimLeft(target, "/") // a client must not turn it into //HOST
	}
	if q.URL.RawQuery == "" || len(r.query) > 0 || strings.Contains(target, "?") {
		return target
	}
	target, fragment, hasFragment := strings.Cut(target, "#")
	if target += "?" + q.URL.RawQuery; hasFragment {
		target += "#" + fragment
	}
	return target
}
