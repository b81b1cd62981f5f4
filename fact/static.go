package fact

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// MaxEarlierFiles is for how many replaced versions of static files the hashed files are served.
const MaxEarlierFiles = 4

// EarlierFiles returns the versions of static files that a new instance takes over from, newest
// first. routed are the live instances with routes.
func EarlierFiles(s *pb.InstanceSpec, routed []*pb.Instance) (all []string) {
	routed = slices.DeleteFunc(slices.Clone(routed), func(i *pb.Instance) bool {
		return !i.GetSpec().GetStatic() || !slices.ContainsFunc(i.GetSpec().GetHttp(), func(r *pb.HTTPRoute) bool {
			return slices.ContainsFunc(s.GetHttp(), func(own *pb.HTTPRoute) bool { return RouteText(own) == RouteText(r) })
		})
	})
	slices.SortFunc(routed, func(a, b *pb.Instance) int { return b.GetCreatedAt().AsTime().Compare(a.GetCreatedAt().AsTime()) })
	for _, i := range routed {
		for _, hash := range append([]string{i.GetSpec().GetModuleHash()}, i.GetSpec().GetEarlierFiles()...) {
			if hash != s.GetModuleHash() && !slices.Contains(all, hash) && len(all) < MaxEarlierFiles {
				all = append(all, hash)
			}
		}
	}
	return all
}

func validateStatic(s *pb.InstanceSpec) error {
	switch fallback := s.GetStaticFallback(); {
	case !s.GetStatic() && fallback != "":
		return errors.New("only static files have a page for unknown paths (--static-fallback): add --static DIR")
	case !s.GetStatic():
		return nil
	case !ServesHTTP(s):
		return errors.New("static files need a route: add one, such as --http /")
	case fallback != "" && (!fs.ValidPath(fallback) || len(fallback) > MaxPath):
		return fmt.Errorf("page for unknown paths %q: want a path inside the directory, such as index.html", fallback)
	case slices.ContainsFunc(s.GetEarlierFiles(), func(hash string) bool { return !hashPattern.MatchString(hash) }):
		return errors.New("earlier files: want sha256: and 64 lower-case hex digits")
	}
	return withoutGuest(s, "static files")
}

// withoutGuest returns an error if a spec has a setting for guests.
func withoutGuest(s *pb.InstanceSpec, plural string) error {
	for _, setting := range []struct {
		name string
		set  bool
	}{
		{"arguments", len(s.GetArgs()) > 0},
		{"--env", len(s.GetEnv()) > 0},
		{"--secret", len(s.GetSecrets()) > 0},
		{"--capability", len(s.GetGrants()) > 0},
		{"--files", len(s.GetFiles()) > 0},
		{"--http-reuse", s.GetHttpReuse()},
		{"--warm", len(s.GetWarm()) > 0},
	} {
		if setting.set {
			return fmt.Errorf("no guest runs for %s, so they can't have %s", plural, setting.name)
		}
	}
	return nil
}
