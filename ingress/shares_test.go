package ingress

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/internal/websocket"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// streamForever answers with a WebSocket or a stream, which lasts until the client leaves.
func streamForever(w http.ResponseWriter, r *http.Request) error {
	if conn, err := w.(*response).Upgrade(); err == nil {
		defer conn.Close()
		_, err = io.Copy(io.Discard, conn)
		return err
	}
	_, err := io.WriteString(w, "data: hi\n\n")
	w.(*response).flush()
	<-r.Context().Done()
	return err
}

// twoApps is a node that passes the requests for /feed and /shop on to another one.
type twoApps struct {
	*Server

	url string
}

func newTwoApps(t *testing.T) twoApps {
	t.Helper()
	first, second := pair(t, streamForever)
	n, table := twoApps{second.Config.Handler.(*Server), second.URL}, &pb.SetRoutesRequest{Version: 1}
	for _, app := range []string{"feed", "shop"} {
		table.Routes = append(table.Routes, &pb.Route{
			Name: app + ".web", Route: &pb.HTTPRoute{Path: "/" + app},
			Targets: []*pb.RouteTarget{{InstanceId: app, NodeId: "first", RpcAddr: first.port.Addr().String()}},
		})
	}
	if _, err := n.SetRoutes(t.Context(), table); err != nil {
		t.Fatal(err)
	}
	return n
}

// open returns a stream of an app, or nil if it is refused.
func (n twoApps) open(t *testing.T, way, app string) io.Closer {
	t.Helper()
	r, send := httptest.NewRequestWithContext(t.Context(), http.MethodGet, n.url+"/"+app, nil), http.DefaultTransport.RoundTrip
	switch r.Body = nil; way {
	case "calls":
		send = func(r *http.Request) (*http.Response, error) {
			return n.Call(fact.Call{Caller: app + ".web", App: app, Envelope: "size=0"}, r)
		}
	case "sockets":
		r.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}}
		r.Header.Set(websocket.KeyHeader, "AAAAAAAAAAAAAAAAAAAAAA==")
		r.Header.Set(websocket.VersionHeader, websocket.Version)
	}
	resp, err := send(r)
	if err != nil {
		return nil
	}
	t.Cleanup(func() { _ = resp.Body.Close() })
	if resp.StatusCode == http.StatusServiceUnavailable {
		return nil
	}
	return resp.Body
}

// awaitPlace reports whether an app gets a place in the pool of a way. The node frees a place some
// time after its client has left.
func (n twoApps) awaitPlace(t *testing.T, way, app string) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	switch way {
	case "clients":
		return n.shares.clients.Take(ctx, app, 1)
	case "addresses":
		return n.shares.addresses.Take(ctx, "127.0.0.1", app)
	case "requests":
		return n.shares.requests.Take(ctx, "first", app)
	case "calls":
		return n.shares.calls.Take(ctx, "first", app)
	}
	return n.webSockets.places.Take(ctx, app, 1)
}

// The event streams of one app took all connections, and cut another app off from its objects.
func TestStreamsOfOneAppLeaveConnectionsToAnother(t *testing.T) {
	few := share.WithSpare(4)
	for way, limit := range map[string]func(*Server){
		"clients":   func(s *Server) { s.shares.clients.Limits = few },
		"addresses": func(s *Server) { s.shares.addresses.Limits = few },
		"requests":  func(s *Server) { s.shares.requests.Limits = few },
		"calls":     func(s *Server) { s.shares.calls.Limits = few },
		"sockets": func(s *Server) { // they must leave their other places
			one := share.Limits{Size: 1, Spare: 1} // a refused handshake leaves only after its answer
			s.webSockets.places.Limits, s.shares.clients.Limits, s.shares.requests.Limits = few, one, one
		},
	} {
		t.Run(way, func(t *testing.T) {
			n := newTwoApps(t)
			limit(n.Server)
			var last io.Closer
			for range few.Size {
				if last = n.open(t, way, "feed"); last == nil {
					t.Fatal("an app that is alone got less than the limit")
				}
			}
			if n.open(t, way, "feed") != nil {
				t.Error("an app got more than the limit")
			}
			other := n.open(t, way, "shop")
			if other == nil {
				t.Fatal("another app got no connection")
			}
			_, _ = last.Close(), other.Close()
			if !n.awaitPlace(t, way, "feed") {
				t.Error("streams that have ended keep their places")
			}
		})
	}
}
