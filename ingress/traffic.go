package ingress

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/fact/vitals"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// maxWords limits the texts of a failed request, in bytes.
	maxWords = 300
	// maxFailures limits the failed requests of all routes in one report, in bytes.
	maxFailures = 64 << 10
	// maxGone limits the removed routes whose failed requests are kept.
	maxGone = 256
)

// traffic describes the requests that this node has received for a route.
type traffic struct {
	responses  [5]atomic.Uint64 // by the first digit of their status
	webSockets atomic.Int64     // that are open

	mu       sync.Mutex          // guards failures
	failures []*pb.FailedRequest // newest last
}

func (t *traffic) count(status int) { t.responses[min(status/100, len(t.responses))-1].Add(1) }

// keep remembers a failed request.
func (t *traffic) keep(w *response, status int, began time.Time, took time.Duration, why string) {
	failed := &pb.FailedRequest{
		Time: timestamppb.New(began), Duration: durationpb.New(took), Method: clip(w.request.Method),
		Path: w.shownPath(), Status: uint32(status), Reason: clip(why), InstanceId: w.instanceID,
		RequestId: w.requestID(),
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.failures) == vitals.Failures {
		t.failures = slices.Delete(t.failures, 0, 1)
	}
	t.failures = append(t.failures, failed)
}

// latest returns the failed requests, newest last.
func (t *traffic) latest() []*pb.FailedRequest {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.failures)
}

// clip shortens a text that may be from a guest or client.
func clip(text string) string {
	if len(text) > maxWords {
		text = text[:maxWords] + "…"
	}
	return strings.ToValidUTF8(text, "\uFFFD")
}

// removed returns the failed requests of routes that were lately removed. A route also disappears
// while its only instance moves off a lost node, and its users want to see what failed.
func (t *table) removed(before *table) map[string][]*pb.FailedRequest {
	gone := map[string][]*pb.FailedRequest{}
	if before == nil {
		return gone
	}
	add := func(text string, failures []*pb.FailedRequest) {
		if t.routes[text] == nil && len(gone) < maxGone && len(failures) > 0 &&
			time.Since(failures[len(failures)-1].GetTime().AsTime()) < vitals.Window {
			gone[text] = failures
		}
	}
	for text, r := range before.routes {
		add(text, r.traffic.latest())
	}
	for text, failures := range before.gone {
		add(text, failures)
	}
	return gone
}

// Requests returns how many requests this node has received for each route, and the latest that
// failed.
func (s *Server) Requests() (all []*pb.RouteRequests) {
	t := s.table.Load()
	failures := map[*pb.RouteRequests][]*pb.FailedRequest{}
	for _, c := range s.counts.Message() {
		r := t.routes[c.GetProviderId()]
		if r == nil {
			continue
		}
		one := &pb.RouteRequests{Route: r.route, Errors: c.GetErrors(), Latency: c.GetLatency()}
		one.Websockets = uint32(r.traffic.webSockets.Load())
		for n := range r.traffic.responses {
			one.Responses = append(one.Responses, r.traffic.responses[n].Load())
		}
		failures[one] = r.traffic.latest()
		slices.Reverse(failures[one])
		all = append(all, one)
	}
	// The newest of each route come first, so that a route with long paths can't push out the others.
	size := 0
	for n := range vitals.Failures {
		for _, one := range all {
			if n >= len(failures[one]) {
				continue
			}
			if size += proto.Size(failures[one][n]); size > maxFailures {
				return all
			}
			one.Failures = append(one.Failures, failures[one][n])
		}
	}
	return all
}
