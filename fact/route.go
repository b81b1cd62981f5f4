package fact

import (
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// MaxRoutes is the maximum number of HTTP routes of an instance.
	MaxRoutes = 16
	// MaxRoutePath is the maximum length of a route's path in bytes.
	MaxRoutePath = 1024
)

// AutoTLS is what nodes that get certificates from an ACME authority list among their capabilities.
const AutoTLS = "acme"

var hostNamePattern = regexp.MustCompile(`^(\*\.)?[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$`)

// ServesHTTP reports whether the instances of a spec serve HTTP requests.
func ServesHTTP(s *pb.InstanceSpec) bool { return TraitsOf(s).Routed }

// Covers reports whether a route's path includes the path of a request.
func Covers(route, path string) bool {
	if pattern, exact := strings.CutPrefix(route, Exact); exact {
		return matchesExactly(pattern, path)
	}
	return route == "/" || path == route || strings.HasPrefix(path, route+"/")
}

// RouteText returns a route as users write it.
func RouteText(r *pb.HTTPRoute) string { return r.GetHost() + r.GetPath() }

// ValidHost reports whether a text can be the host of a route.
func ValidHost(host string) bool { return len(host) <= 253 && hostNamePattern.MatchString(host) }

// GetsCertificate reports whether an ACME authority could issue certificates for the host of a
// route, which may be empty or a wildcard.
func GetsCertificate(host string) bool {
	_, notIP := netip.ParseAddr(host)
	return ValidHost(host) && notIP != nil && !strings.HasSuffix("."+host, ".localhost")
}

func validateRoute(r *pb.HTTPRoute) error {
	if r.GetHost() != "" && !ValidHost(r.GetHost()) && !strings.HasSuffix(r.GetHost(), Internal) {
		return fmt.Errorf("route %q: want a host such as example.com or *.example.com, without a port", RouteText(r))
	}
	if p := strings.TrimPrefix(r.GetPath(), Exact); len(p) > MaxRoutePath || !path.IsAbs(p) || path.Clean(p) != p ||
		strings.ContainsFunc(p, func(c rune) bool { return c <= ' ' || c >= 0x7f || strings.ContainsRune("?#%\\", c) }) {
		return fmt.Errorf("route %q: want a path of at most %d printable ASCII characters, without ., .., //, %%, ? and #",
			RouteText(r), MaxRoutePath)
	}
	return nil
}

// withHTTPDefaults sets what is different for instances that serve requests. They always move when
// their host is lost.
func withHTTPDefaults(s *pb.InstanceSpec) {
	for _, r := range s.GetHttp() {
		if r.Host = strings.ToLower(r.GetHost()); strings.HasSuffix(r.GetHost(), Internal) {
			r.Host = AppOf(s.GetName()) + Internal
		}
		if strings.TrimPrefix(r.GetPath(), Exact) != "/" {
			r.Path = strings.TrimSuffix(r.GetPath(), "/")
		}
	}
	given := s.GetHeaders()
	for _, name := range slices.Sorted(maps.Keys(given)) {
		value := given[name]
		delete(given, name)
		given[http.CanonicalHeaderKey(name)] = value
	}
	if s.GetRestartPolicy().GetPolicyType() == pb.PolicyType_POLICY_TYPE_UNSPECIFIED {
		s.RestartPolicy = &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS}
	}
	if s.RunTimeout == nil && !s.GetProcess() {
		s.RunTimeout = durationpb.New(DefaultResponseTime)
	}
}

// maxStart is the longest start timeout.
const maxStart = 24 * time.Hour

// HasStartTimeout reports whether a spec sets its own time to listen and to pass its check.
func HasStartTimeout(s *pb.InstanceSpec) bool { return s.GetStartTimeout().AsDuration() != 0 }

func validateHTTP(s *pb.InstanceSpec) error {
	if err := validateMaxBody(s); err != nil {
		return err
	}
	if !ServesHTTP(s) {
		if s.GetHttpReuse() {
			return fmt.Errorf("only guests that serve HTTP requests can be reused (--http-reuse): add a route, such as --http /api")
		}
		if s.GetHttpCheck() != "" {
			return fmt.Errorf("only guests that serve HTTP requests can be checked (--http-check): add a route, such as --http /api")
		}
		if HasStartTimeout(s) {
			return fmt.Errorf("only guests that serve HTTP requests have a time to start (--start-timeout): " +
				"add a route, such as --http /api, or limit the whole run with --run-timeout")
		}
		if len(s.GetWarm()) > 0 {
			return fmt.Errorf("only guests that serve HTTP requests can be warmed (--warm): add a route, such as --http /api")
		}
		return nil
	}
	if len(s.GetHttp()) > MaxRoutes {
		return fmt.Errorf("%d HTTP routes: at most %d", len(s.GetHttp()), MaxRoutes)
	}
	for _, r := range s.GetHttp() {
		if err := validateRoute(r); err != nil {
			return err
		}
	}
	if err := validateExactRoutes(s); err != nil {
		return err
	}
	if check := s.GetHttpCheck(); check != "" {
		if err := validateOwnPath(s, "check path", check); err != nil {
			return err
		}
	}
	if d := s.GetStartTimeout().AsDuration(); d < 0 || d > maxStart {
		return fmt.Errorf("start timeout %s: want from 0s (the default) to %s", d, maxStart)
	}
	if err := validateWarm(s); err != nil {
		return err
	}
	if s.GetRestartPolicy().GetPolicyType() != pb.PolicyType_POLICY_TYPE_ALWAYS {
		return fmt.Errorf("instances that serve HTTP requests have no restart policy, because the cluster starts guests for requests")
	}
	if s.GetOnPartition() == pb.OnPartition_ON_PARTITION_STOP && !s.GetProcess() {
		return fmt.Errorf("instances that serve HTTP requests always keep running on partition")
	}
	return nil
}

// MaxWarm is the maximum number of paths that warm the guests of an instance.
const MaxWarm = 32

func validateWarm(s *pb.InstanceSpec) error {
	switch paths := len(s.GetWarm()); {
	case paths > MaxWarm:
		return fmt.Errorf("%d warm paths: at most %d", paths, MaxWarm)
	case paths > 0 && s.GetHttpReuse():
		return fmt.Errorf("--warm is for fresh guests, and --http-reuse has none: choose one of them")
	}
	for _, path := range s.GetWarm() {
		if err := validateOwnPath(s, "warm path", path); err != nil {
			return err
		}
	}
	return nil
}

// validateOwnPath checks a path for which a node sends requests to the instance.
func validateOwnPath(s *pb.InstanceSpec, what, path string) error {
	u, err := url.ParseRequestURI(path)
	if err != nil || path[0] != '/' || len(path) > MaxRoutePath {
		return fmt.Errorf("%s %q: want a path such as /health", what, path)
	}
	if !slices.ContainsFunc(s.GetHttp(), func(r *pb.HTTPRoute) bool { return Covers(r.GetPath(), u.Path) }) {
		return fmt.Errorf("%s %q is not below a route of the instance, such as %s", what, path, RoutePath(s.GetHttp()[0]))
	}
	return nil
}

// IsEventStream reports whether a response with a header never ends by itself.
func IsEventStream(h http.Header) bool {
	return strings.HasPrefix(h.Get("Content-Type"), "text/event-stream")
}
