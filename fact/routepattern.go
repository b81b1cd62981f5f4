package fact

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The path of an exact route, such as =/users/*/posts, doesn't include the paths below it.
const (
	// Exact is in front of the path. Versions without exact routes reject such a path.
	Exact = "="
	// AnySegment matches one segment of a path.
	AnySegment = "*"
	// AnyRest at the end includes the paths below.
	AnyRest = "/..."
)

// HasExactRoutes reports whether a spec needs nodes with [ExactRoutes].
func HasExactRoutes(s *pb.InstanceSpec) bool {
	return slices.ContainsFunc(s.GetHttp(), func(r *pb.HTTPRoute) bool { return strings.HasPrefix(r.GetPath(), Exact) })
}

// RoutePath returns a path that a route includes.
func RoutePath(r *pb.HTTPRoute) string {
	if path, exact := strings.CutPrefix(r.GetPath(), Exact); exact {
		return strings.TrimSuffix(path, AnyRest)
	}
	return r.GetPath()
}

// RoutePrefix returns the longest path that all paths of a route begin with.
func RoutePrefix(r *pb.HTTPRoute) string {
	if !strings.HasPrefix(r.GetPath(), Exact) {
		return r.GetPath()
	}
	before, _, _ := strings.Cut(RoutePath(r), "/"+AnySegment)
	return "/" + strings.TrimPrefix(before, "/")
}

// matchesExactly reports whether the path of an exact route, without its mark, includes a path.
func matchesExactly(pattern, path string) bool {
	pattern, open := strings.CutSuffix(pattern, AnyRest)
	pattern, path = strings.Trim(pattern, "/"), strings.Trim(path, "/")
	for pattern != "" {
		var want, got string
		want, pattern, _ = strings.Cut(pattern, "/")
		if got, path, _ = strings.Cut(path, "/"); got == "" || want != got && want != AnySegment {
			return false
		}
	}
	return open || path == ""
}

// CompareRoutes orders routes that include the same path, with the one that gets the request first.
// The first segment that differs decides: a name comes before *, and that before the paths below.
func CompareRoutes(a, b *pb.HTTPRoute) int { return slices.Compare(looseness(a), looseness(b)) }

func looseness(r *pb.HTTPRoute) (ranks []int) {
	const named, anySegment, anyRest = 0, 1, 2
	exact := strings.HasPrefix(r.GetPath(), Exact)
	for segment := range strings.FieldsFuncSeq(RoutePath(r), func(c rune) bool { return c == '/' }) {
		if exact && segment == AnySegment {
			ranks = append(ranks, anySegment)
		} else {
			ranks = append(ranks, named)
		}
	}
	if !exact || strings.HasSuffix(r.GetPath(), AnyRest) {
		ranks = append(ranks, anyRest)
	}
	return ranks
}

func validateExactRoutes(s *pb.InstanceSpec) error {
	if HasExactRoutes(s) && !TraitsOf(s).Guests {
		return errors.New("only guests can have routes with =; static files and redirects include the paths below their route")
	}
	for _, r := range s.GetHttp() {
		path, exact := strings.CutPrefix(r.GetPath(), Exact)
		if !exact {
			continue
		}
		for segment := range strings.SplitSeq(path, "/") {
			if segment != AnySegment && strings.Contains(segment, AnySegment) || strings.HasPrefix(segment, ":") {
				return fmt.Errorf("route %q: write * in place of %s; it matches one whole segment", RouteText(r), segment)
			}
		}
		if strings.HasSuffix(path, AnyRest) && !strings.Contains(path, AnySegment) {
			return fmt.Errorf("route %q: write %s, which includes the paths below it", RouteText(r), r.GetHost()+RoutePrefix(r))
		}
	}
	return nil
}
