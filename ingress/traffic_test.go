package ingress

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/fact/vitals"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// erring is a server whose guests answer each request with status 500.
func erring(t *testing.T) *Server {
	t.Helper()
	s, err := New(Config{
		NodeID: "n", Log: slog.New(slog.DiscardHandler), Obey: func(context.Context, *pb.Fence) error { return nil },
		Guests: guests(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }),
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func setRoutes(t *testing.T, s *Server, version uint64, paths ...string) {
	t.Helper()
	req := &pb.SetRoutesRequest{Version: version}
	for _, path := range paths {
		req.Routes = append(req.Routes, &pb.Route{
			Route: &pb.HTTPRoute{Path: path}, Targets: []*pb.RouteTarget{{InstanceId: "i", NodeId: "n"}},
		})
	}
	if _, err := s.SetRoutes(t.Context(), req); err != nil {
		t.Fatal(err)
	}
}

func get(t *testing.T, s *Server, url string) {
	t.Helper()
	s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, url, nil))
}

// The only instance of a route may be moving off a lost node.
func TestRoutesKeepTheirLastFailuresWhileTheyAreGone(t *testing.T) {
	s := erring(t)
	setRoutes(t, s, 1, "/shop", "/other")
	for range vitals.Failures + 2 {
		get(t, s, "/shop/first?secret")
	}
	get(t, s, "/shop/last?secret")
	setRoutes(t, s, 2, "/other")
	setRoutes(t, s, 3, "/other")
	if all := s.Requests(); len(all) != 0 {
		t.Errorf("a route that is gone has %v", all)
	}
	setRoutes(t, s, 4, "/shop", "/other")
	get(t, s, "/shop/again")
	all := s.Requests()
	if len(all) != 1 || len(all[0].GetFailures()) != vitals.Failures {
		t.Fatalf("the routes have %v", all)
	}
	if all[0].GetResponses()[4] != 1 {
		t.Errorf("the responses are %v; they must begin at 0 like the latencies", all[0].GetResponses())
	}
	for n, want := range []string{"/shop/again", "/shop/last", "/shop/first"} {
		f := all[0].GetFailures()[n]
		if f.GetPath() != want || f.GetStatus() != 500 || f.GetMethod() != "GET" || f.GetReason() != "the guest's own response" ||
			f.GetInstanceId() != "i" {
			t.Errorf("failure %d is %v, want %s", n, f, want)
		}
	}
}

func TestFailuresInReportsAreLimited(t *testing.T) {
	s := erring(t)
	var paths []string
	for n := range 100 {
		paths = append(paths, "/"+strings.Repeat("x", n+1))
	}
	setRoutes(t, s, 1, paths...)
	for _, path := range paths {
		for range vitals.Failures {
			get(t, s, path+"/"+strings.Repeat("long", 1000))
		}
	}
	size := 0
	for _, r := range s.Requests() {
		if len(r.GetFailures()) == 0 {
			t.Errorf("%s has no failures", r.GetRoute().GetPath())
		}
		for _, f := range r.GetFailures() {
			size += proto.Size(f)
		}
	}
	if size > maxFailures || size < maxFailures/2 {
		t.Errorf("the failures take %d bytes", size)
	}
}

func TestSpanOfAFailedRequestIsAnError(t *testing.T) {
	s, spans := erring(t), tracetest.NewSpanRecorder()
	s.cfg.Tracer = sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)).Tracer("")
	s.cfg.IsNode = func(netip.Addr) bool { return false }
	setRoutes(t, s, 1, "/")
	s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", http.NoBody))
	all := spans.Ended()
	if len(all) != 1 || all[0].Name() != "GET /" || all[0].Status().Code != codes.Error || all[0].Status().Description == "" ||
		!slices.Contains(all[0].Attributes(), attribute.Int("http.response.status_code", http.StatusInternalServerError)) {
		t.Errorf("the spans are %+v", all)
	}
}

func TestMaintenanceIsNoFailure(t *testing.T) {
	s, route := erring(t), &pb.Route{Route: &pb.HTTPRoute{Path: "/"}, Maintenance: true}
	if _, err := s.SetRoutes(t.Context(), &pb.SetRoutesRequest{Version: 1, Routes: []*pb.Route{route}}); err != nil {
		t.Fatal(err)
	}
	get(t, s, "/")
	if got := s.Requests()[0]; got.GetErrors() != 0 || got.GetFailures() != nil || got.GetResponses()[4] != 0 {
		t.Error(got)
	}
}
