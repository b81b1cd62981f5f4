package ingress

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestCallsGoToAnotherInstanceIfThatIsSafe(t *testing.T) {
	s, err := New(Config{
		NodeID: "n1", Guests: byInstance{"there": true}, Log: slog.New(slog.DiscardHandler),
		Obey: func(context.Context, *pb.Fence) error { return nil }, Alive: func(string) bool { return true },
	})
	if err != nil {
		t.Fatal(err)
	}
	plain := &http.Transport{DisableKeepAlives: true}
	node := httptest.NewServer(http.HandlerFunc(s.answer))
	defer node.Close()
	crashing := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer crashing.Close()
	route := func(name string, first *httptest.Server) *pb.Route { // its own node comes first
		return &pb.Route{Name: "a." + name, Route: &pb.HTTPRoute{Path: "/" + name}, Targets: []*pb.RouteTarget{
			{InstanceId: name, NodeId: "n1", RpcAddr: first.Listener.Addr().String()},
			{InstanceId: "there", NodeId: "n2", RpcAddr: node.Listener.Addr().String()},
		}}
	}
	routes := []*pb.Route{route("moved", node), route("lost", crashing), {Name: "a.paused", Maintenance: true}}
	if _, err := s.SetRoutes(t.Context(), &pb.SetRoutesRequest{Routes: routes}); err != nil {
		t.Fatal(err)
	}
	for _, to := range s.table.Load().targets {
		p := s.peerOf(to)
		p.short, p.long = plain, plain
	}
	for _, c := range []struct{ method, name, want string }{
		{"POST", "moved", "there"},
		{"GET", "lost", "there"},
		{"POST", "lost", "was lost"},
		{"GET", "paused", "in maintenance"},
		{"GET", "unknown", "no instance of a.unknown"},
	} {
		r, _ := http.NewRequestWithContext(t.Context(), c.method, "http://any.test/", strings.NewReader("body"))
		resp, err := s.Call(fact.Call{Caller: "a.caller", App: "a", Component: c.name}, r)
		var got []byte
		if err == nil {
			got, err = io.ReadAll(resp.Body)
			_ = resp.Body.Close()
		}
		if string(got) != c.want && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}

func TestCallPassesTheGateAfterItsPing(t *testing.T) {
	s, sent := alone(t, nil, "far", false), ""
	farNode(func(r *http.Request) error {
		sent += r.Method
		return nil
	}).answerFor(s)
	ctx := retry.WithGate(t.Context(), func(context.Context) error {
		if sent != "" {
			return context.Canceled
		}
		return nil
	})
	r, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://any.test/", nil)
	resp, _, err := s.CallNode("far", "far.test:1", "i", fact.Call{}, r)
	if err == nil {
		_ = resp.Body.Close()
	}
	if err == nil || sent != http.MethodOptions {
		t.Errorf("got %v after %s", err, sent)
	}
}
