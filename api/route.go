package api

import (
	"slices"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// HTTPRoute selects HTTP requests by their host and path.
type HTTPRoute struct {
	Host string `json:"host"` // empty for all hosts
	Path string `json:"path"`
}

// Route is an HTTP route with the instances that serve it.
type Route struct {
	HTTPRoute

	Name string `json:"name"` // of the instances
	// Running instances.
	Instances uint32 `json:"instances"`
	// Requests on all nodes in the last minute. Errors are responses with a status of 5xx and
	// incomplete ones.
	Requests CallRates `json:"requests"`
	// Responses per second in the last minute by class of status, from 2xx to 5xx.
	ResponsesPerSecond map[string]float64 `json:"responses_per_second"`
	// Open WebSockets on all nodes.
	WebSockets uint32 `json:"websockets"`
	// The latest failed requests on all nodes, newest first.
	Failures []FailedRequest `json:"failures"`
	// With --ingress-acme, the certificate of the host. For a wildcard route, up to 100 names below
	// it, those with errors first.
	Certificates []Certificate `json:"certificates"`
}

// Certificate describes the certificate for a host name.
type Certificate struct {
	Host string `json:"host"`
	// "pending" or "failed" while there is none, "valid", "expired", or "file" for --ingress-tls.
	State     string     `json:"state"`
	ExpiresAt *time.Time `json:"expires_at"`
	RenewAt   *time.Time `json:"renew_at"`
	// Why the last attempt has failed, for people and in one word; empty if it hasn't.
	Error   string     `json:"error"`
	Reason  string     `json:"reason"`
	RetryAt *time.Time `json:"retry_at"`
}

// FailedRequest is an HTTP request whose client got a status of 5xx or an incomplete response.
type FailedRequest struct {
	Time            *time.Time `json:"time"`
	Method          string     `json:"method"`
	Path            string     `json:"path"`   // without the query
	Status          uint32     `json:"status"` // 520 for an incomplete response
	DurationSeconds float64    `json:"duration_seconds"`
	Reason          string     `json:"reason"`
	InstanceID      string     `json:"instance_id"` // empty if no instance was available
	NodeID          string     `json:"node_id"`     // of the node that received the request
	RequestID       string     `json:"request_id"`  // finds its lines in the instance's log
}

// FromRoutes converts routes. The result is never nil.
func FromRoutes(all []*pb.RouteStatus) []Route {
	shapes := make([]Route, 0, len(all))
	for _, r := range all {
		shapes = append(shapes, Route{
			HTTPRoute: fromRoute(r.GetRoute()), Name: r.GetName(), Instances: r.GetInstances(), Requests: FromCallRates(r.GetRequests()),
			ResponsesPerSecond: byClass(r.GetResponsesPerSecond()), Failures: fromFailures(r.GetFailures()),
			Certificates: fromCertificates(r.GetCertificates()), WebSockets: r.GetWebsockets(),
		})
	}
	return shapes
}

// HaveWebSockets reports whether any of the routes has open WebSockets.
func HaveWebSockets(routes []Route) bool {
	return slices.ContainsFunc(routes, func(r Route) bool { return r.WebSockets > 0 })
}

// StatusClasses are the keys of ResponsesPerSecond. The only status of 1xx is that of WebSockets.
var StatusClasses = []string{"2xx", "3xx", "4xx", "5xx"}

func byClass(rates []float64) map[string]float64 {
	if len(rates) <= len(StatusClasses) {
		return nil
	}
	named := make(map[string]float64, len(StatusClasses))
	for n, class := range StatusClasses {
		named[class] = rates[n+1]
	}
	return named
}

func fromFailures(all []*pb.FailedRequest) []FailedRequest {
	shapes := make([]FailedRequest, 0, len(all))
	for _, f := range all {
		shapes = append(shapes, FailedRequest{
			Time: timeOf(f.GetTime()), Method: f.GetMethod(), Path: f.GetPath(), Status: f.GetStatus(),
			DurationSeconds: f.GetDuration().AsDuration().Seconds(), Reason: f.GetReason(), InstanceID: f.GetInstanceId(),
			NodeID: f.GetNodeId(), RequestID: f.GetRequestId(),
		})
	}
	return shapes
}

func fromCertificates(all []*pb.HostCertificate) []Certificate {
	shapes := make([]Certificate, 0, len(all))
	for _, c := range all {
		shapes = append(shapes, Certificate{
			Host: c.GetHost(), State: c.GetState(), ExpiresAt: timeOf(c.GetExpiresAt()), RenewAt: timeOf(c.GetRenewAt()),
			Error: c.GetError(), Reason: c.GetReason(), RetryAt: timeOf(c.GetRetryAt()),
		})
	}
	return shapes
}

// CertificatesOf returns the certificates of some routes, each once.
func CertificatesOf(routes []Route) (all []Certificate) {
	seen := map[string]bool{}
	for _, r := range routes {
		for _, c := range r.Certificates {
			if !seen[c.Host] {
				seen[c.Host], all = true, append(all, c)
			}
		}
	}
	return all
}

func fromRoute(r *pb.HTTPRoute) HTTPRoute { return HTTPRoute{Host: r.GetHost(), Path: r.GetPath()} }

func fromHTTP(all []*pb.HTTPRoute) []HTTPRoute {
	shapes := make([]HTTPRoute, 0, len(all))
	for _, r := range all {
		shapes = append(shapes, fromRoute(r))
	}
	return shapes
}
