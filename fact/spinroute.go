package fact

import (
	"fmt"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// SpinRoute is the route of an HTTP trigger in spin.toml, such as /hello, /users/:id or /api/....
type SpinRoute struct {
	Text string

	segments []string // without the wildcard; parameters begin with a colon
	wildcard bool     // it also matches all paths below
}

var spinParameter = regexp.MustCompile(`^:[\w-]+$`)

// ParseSpinRoute parses a route. As in Spin, the first slash is optional, and * is the same as ...
// at the end.
func ParseSpinRoute(text string) (SpinRoute, error) {
	r := SpinRoute{Text: "/" + strings.TrimPrefix(text, "/"), segments: segmentsOf(text)}
	if last := len(r.segments) - 1; last >= 0 && isSpinWildcard(r.segments[last]) {
		r.segments, r.wildcard = r.segments[:last], true
	}
	for _, s := range r.segments {
		switch {
		case isSpinWildcard(s):
			return r, fmt.Errorf("route %q: %s can only be at the end, as in /api/%[2]s", text, s)
		case s[0] == ':' && !spinParameter.MatchString(s):
			return r, fmt.Errorf("route %q: want a whole segment for a parameter, with letters, digits, - and _, such as /:id", text)
		}
	}
	return r, validateRoute(&pb.HTTPRoute{Path: "/" + strings.Trim(text, "/")})
}

func isSpinWildcard(segment string) bool { return segment == "..." || segment == "*" }

func segmentsOf(path string) []string {
	return strings.FieldsFunc(path, func(c rune) bool { return c == '/' })
}

// ParseSpinRoutes parses the value of [SpinRoutes]. If several routes match a path, the first one
// in the result is the best.
func ParseSpinRoutes(text string) (routes []SpinRoute, err error) {
	for field := range strings.FieldsSeq(text) {
		r, err := ParseSpinRoute(field)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", SpinRoutes, err)
		}
		routes = append(routes, r)
	}
	slices.SortStableFunc(routes, func(a, b SpinRoute) int { return slices.Compare(a.rank(), b.rank()) })
	return routes, nil
}

// SpinRoutesOf returns the Spin routes of a valid spec, or nil if it isn't that of a Spin app.
// Without [SpinRoutes], each of its HTTP routes stands for all paths below it.
func SpinRoutesOf(s *pb.InstanceSpec) []SpinRoute {
	routes, _ := spinRoutesOf(s) // the spec is valid
	return routes
}

func spinRoutesOf(s *pb.InstanceSpec) ([]SpinRoute, error) {
	if !IsSpin(s) {
		return nil, nil
	}
	if text := s.GetEnv()[SpinRoutes]; strings.TrimSpace(text) != "" {
		return ParseSpinRoutes(text)
	}
	var all []string
	for _, r := range s.GetHttp() {
		all = append(all, path.Join(r.GetPath(), "..."))
	}
	return ParseSpinRoutes(strings.Join(all, " "))
}

func validateSpin(s *pb.InstanceSpec) error {
	_, err := spinRoutesOf(s)
	return err
}

// rank returns how much each segment matches. Text comes before a parameter, and a parameter before
// the wildcard.
func (r SpinRoute) rank() []int {
	const text, parameter, wildcard = 0, 1, 2
	var ranks []int
	for _, s := range r.segments {
		if s[0] == ':' {
			ranks = append(ranks, parameter)
		} else {
			ranks = append(ranks, text)
		}
	}
	if r.wildcard {
		ranks = append(ranks, wildcard)
	}
	return ranks
}

// Prefix returns the longest path of an HTTP route that covers all paths that r matches.
func (r SpinRoute) Prefix() string {
	fixed := r.segments
	if n := slices.IndexFunc(fixed, func(s string) bool { return s[0] == ':' }); n >= 0 {
		fixed = fixed[:n]
	}
	return "/" + strings.Join(fixed, "/")
}

// WithoutWildcard returns the route's text before its wildcard. That is "" for /....
func (r SpinRoute) WithoutWildcard() string {
	if !r.wildcard {
		return r.Text
	}
	return strings.TrimSuffix("/"+strings.Join(r.segments, "/"), "/")
}

// SpinMatch holds the parts of a path, escaped as they were.
type SpinMatch struct {
	Parameters map[string]string // by name
	Rest       string            // what the wildcard stands for, with a slash in front
}

// Match reports whether the route matches an escaped path, and returns its parts.
func (r SpinRoute) Match(escaped string) (m SpinMatch, ok bool) {
	given := segmentsOf(path.Clean("/" + escaped))
	if len(given) < len(r.segments) || len(given) > len(r.segments) && !r.wildcard {
		return SpinMatch{}, false
	}
	m.Parameters = map[string]string{}
	for n, want := range r.segments {
		if want[0] == ':' {
			m.Parameters[want[1:]] = given[n]
		} else if plain, err := url.PathUnescape(given[n]); err != nil || plain != want {
			return SpinMatch{}, false
		}
	}
	if rest := given[len(r.segments):]; len(rest) > 0 {
		m.Rest = "/" + strings.Join(rest, "/")
	}
	if r.wildcard && strings.HasSuffix(escaped, "/") {
		m.Rest += "/"
	}
	return m, true
}
