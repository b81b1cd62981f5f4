package ingress

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

const post = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nhello"

func (n *node) ingress() *Server { return n.Config.Handler.(*Server) }

// peer returns the node of the instance "i".
func (n *node) peer() *peer { return n.ingress().peerOf(n.ingress().table.Load().target("i")) }

// place makes "i" the only instance.
func place(t *testing.T, s *Server, on Node, process bool) {
	t.Helper()
	req := &pb.SetRoutesRequest{Routes: []*pb.Route{{
		Route: &pb.HTTPRoute{Path: "/"}, Process: process,
		Targets: []*pb.RouteTarget{{InstanceId: "i", NodeId: on.ID, RpcAddr: on.Addr}},
	}}}
	if old := s.table.Load(); old != nil {
		req.Version = old.version + 1
	}
	if _, err := s.SetRoutes(t.Context(), req); err != nil {
		t.Error(err)
	}
}

func sendBack(w http.ResponseWriter, r *http.Request) error {
	_, err := io.Copy(w, r.Body)
	return err
}

// watchedConn shows a test what is about to be written.
type watchedConn struct {
	net.Conn

	before func([]byte)
}

func (c watchedConn) Write(p []byte) (int, error) {
	c.before(p)
	_, _ = c.Conn.Write(p) // as in a kernel's buffer, a loss shows only later
	return len(p), nil
}

// When a host lost power, each idle connection to it swallowed a POST, whose client got status 502.
func TestPOSTIsNotWrittenIntoADeadConnection(t *testing.T) {
	first, second := pair(t, sendBack)
	var powerless atomic.Bool
	p := second.peer()
	dial := p.short.DialContext
	p.short.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		return watchedConn{conn, func([]byte) {
			if powerless.Swap(false) {
				_ = first.port.Close()
				place(t, second.ingress(), Node{ID: "second"}, false)
			}
		}}, err
	}
	second.send(t, post) // leaves a connection
	p.mu.Lock()
	p.heard = p.heard.Add(-heardFor)
	p.mu.Unlock()
	powerless.Store(true)
	if resp, body := second.send(t, post); body != "hello" || powerless.Load() {
		t.Errorf("got %s: %s", resp.Status, body)
	}
}

func TestPingMakesUpForAFailedDial(t *testing.T) {
	_, second := pair(t, nil)
	place(t, second.ingress(), Node{"first", "127.0.0.1:0"}, false) // nothing can listen there
	farNode(func(*http.Request) error { return nil }).answerFor(second.ingress())
	second.peer().noteFailure()
	if err := second.peer().confirm(t.Context(), true); err != nil {
		t.Error(err)
	}
}

func TestFailedPingClosesIdleConnections(t *testing.T) {
	_, second := pair(t, nil)
	p, dials := second.peer(), atomic.Int32{}
	dial := p.short.DialContext
	p.short.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		dials.Add(1)
		return dial(ctx, network, addr)
	}
	outcome := http.ErrSkipAltProtocol // uses a real connection
	farNode(func(*http.Request) error { return outcome }).answerFor(second.ingress())
	for _, outcome = range []error{outcome, errLost, outcome} {
		p.noteFailure()
		if err := p.confirm(t.Context(), false); err != nil {
			t.Fatal(err)
		}
	}
	if dials.Load() < 2 {
		t.Error("the connection from before the failure is still in use")
	}
}

func TestRequestsGoThroughAThirdNodeWhileALinkIsBroken(t *testing.T) {
	first, second := pair(t, sendBack)
	_, third := pair(t, nil)
	nodes := func() []Node {
		return []Node{{"first", first.port.Addr().String()}, {"third", third.port.Addr().String()}}
	}
	second.ingress().cfg.Nodes, third.ingress().cfg.Nodes = nodes, nodes
	limit := &rpc.Limit{PerAddr: 8, Total: 16}
	for range limit.PerAddr { // tunnels need none of the places for the third node's apps
		limit.Take(nodes()[1].Addr)
	}
	usual := second.ingress().peers.requests
	second.ingress().peers.requests = limit
	place(t, second.ingress(), Node{"first", "127.0.0.2:0"}, false) // nothing can listen there
	for _, request := range []string{"GET / HTTP/1.1\r\nHost: a\r\n\r\n", post} {
		if resp, body := second.send(t, request); resp.StatusCode != http.StatusOK || !strings.HasSuffix(request, "\n"+body) {
			t.Fatalf("got %s: %s", resp.Status, body)
		}
	}

	second.ingress().peers.requests = usual
	place(t, second.ingress(), nodes()[0], false)
	mended := second.peer()
	mended.via, mended.searched = nodes()[1], time.Time{}
	for began := time.Now(); mended.way() != (Node{}); second.send(t, post) {
		if time.Since(began) > time.Minute {
			t.Fatal("requests keep their detour after the link is mended")
		}
	}
}

func TestRequestsAvoidASlowLinkIfADetourIsBetter(t *testing.T) {
	first, second := pair(t, sendBack)
	_, third := pair(t, nil)
	nodes := []Node{{"first", first.port.Addr().String()}, {"third", third.port.Addr().String()}}
	cfg := &second.ingress().cfg
	cfg.Nodes = func() []Node { return slices.Clone(nodes) }
	third.ingress().cfg.Nodes = cfg.Nodes
	place(t, second.ingress(), nodes[0], false)
	for _, c := range []struct {
		slow string
		sick bool
		want Node
	}{
		{"", false, Node{}}, {"second-first", true, Node{}}, {"second-first third-first", false, Node{}},
		{"second-first second-third", false, Node{}}, {"second-first", false, nodes[1]},
	} {
		cfg.SlowLink = func(a, b string) bool { return strings.Contains(c.slow, a+"-"+b) }
		cfg.Sick = func(string) bool { return c.sick }
		if _, err := second.peer().search(); err != nil || second.peer().way() != c.want {
			t.Errorf("%+v: the way is %v, %v", c, second.peer().way(), err)
		}
	}
	slow := second.peer()
	slow.via, slow.searched = Node{}, time.Time{}
	for began := time.Now(); slow.way() == (Node{}); second.send(t, post) {
		if time.Since(began) > time.Minute {
			t.Fatal("requests keep using the slow link")
		}
	}
}

type fromNode identity.Node

func (n fromNode) Peer() (identity.Node, bool) { return identity.Node(n), true }

func TestTunnelsLeadOnlyFromVotersToNodes(t *testing.T) {
	s := &Server{cfg: Config{Nodes: func() []Node { return []Node{{"n2", "n2.test:1"}} }}}
	for _, c := range []struct {
		from    fromNode
		to      string
		allowed bool
	}{
		{fromNode{Role: identity.Voter}, "n2", true},
		{fromNode{Role: identity.Voter}, "n2.test:1", false},
		{fromNode{Role: identity.Agent}, "n2", false},
	} {
		r := (&http.Request{Host: c.to}).WithContext(context.WithValue(t.Context(), connKey{}, c.from))
		if _, err := s.tunnelTarget(r); (err == nil) != c.allowed {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// alone returns the node "here", without sockets. Its instance "i" is on a node.
func alone(t *testing.T, answer guest, nodeID string, process bool) *Server {
	t.Helper()
	s, err := New(Config{
		NodeID: "here", Guests: answer, Log: slog.New(slog.DiscardHandler),
		Obey: func(context.Context, *pb.Fence) error { return nil }, Alive: func(string) bool { return true },
	})
	if err != nil {
		t.Fatal(err)
	}
	place(t, s, Node{nodeID, "far.test:1"}, process)
	return s
}

// farNode answers in place of another node, until the sender hangs up.
type farNode func(*http.Request) error

func (f farNode) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := f(r); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func (f farNode) answerFor(s *Server) {
	s.peerOf(s.table.Load().target("i")).short.RegisterProtocol("http", f)
}

// visit sends requests at the same time, and returns when all have got a status.
func visit(t *testing.T, s *Server, count int, method string, status int) (took time.Duration) {
	t.Helper()
	began := time.Now()
	var visitors sync.WaitGroup
	for range count {
		visitors.Go(func() {
			answer := httptest.NewRecorder()
			s.ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), method, "/", &bytes.Buffer{}))
			if answer.Code != status {
				t.Errorf("%s got status %d, want %d", method, answer.Code, status)
			}
		})
	}
	visitors.Wait()
	return time.Since(began)
}

func TestOnlyPOSTsAfterAPauseWaitForOnePing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 150 * time.Millisecond
		s, pings := alone(t, nil, "far", false), atomic.Int32{}
		farNode(func(r *http.Request) error {
			if r.Method == http.MethodOptions {
				pings.Add(1)
			}
			time.Sleep(roundTrip)
			return nil
		}).answerFor(s)
		first, next := visit(t, s, 50, http.MethodPost, http.StatusOK), visit(t, s, 50, http.MethodPost, http.StatusOK)
		time.Sleep(time.Second)
		get := visit(t, s, 50, http.MethodGet, http.StatusOK)
		if pings.Load() != 1 || first != 2*roundTrip || next != roundTrip || get != roundTrip {
			t.Errorf("%d pings; the first POSTs took %s, the next %s, and GETs %s", pings.Load(), first, next, get)
		}
	})
}

func TestRequestsOfAHandlerWaitForItsFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Second) // for the flusher
		s := alone(t, sendBack, "far", false)
		farNode(func(*http.Request) error { return errUnsent }).answerFor(s)
		if took := visit(t, s, 1, http.MethodGet, http.StatusServiceUnavailable); took != failoverWithin {
			t.Errorf("without a failover, a request fails after %s", took)
		}
		time.AfterFunc(10*time.Second, func() { place(t, s, Node{ID: "here"}, false) })
		visit(t, s, 1, http.MethodGet, http.StatusOK)
	})
}

// A node with a hanging disk stays alive in gossip, and answers pings.
func TestRequestsLeaveALiveNodeWhoseProcessHasMoved(t *testing.T) {
	for method, status := range map[string]int{http.MethodGet: http.StatusOK, http.MethodPost: http.StatusBadGateway} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Second) // for the flusher
			s := alone(t, sendBack, "far", true)
			s.cfg.Sick = func(nodeID string) bool { return nodeID == "far" }
			farNode(func(r *http.Request) error {
				if r.Method == http.MethodOptions {
					return nil
				}
				select {
				case <-r.Context().Done():
				case <-time.After(time.Hour):
				}
				return errors.New("no answer")
			}).answerFor(s)
			time.AfterFunc(time.Minute, func() { place(t, s, Node{ID: "here"}, true) })
			if took := visit(t, s, 1, method, status); took != time.Minute+afterProcessMove {
				t.Errorf("%s took %s", method, took)
			}
		})
	}
}

func TestTransferOutlastsAMoveFromAHealthyNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := alone(t, nil, "far", true)
		s.cfg.Sick = func(string) bool { return false }
		farNode(func(r *http.Request) error {
			if r.Method == http.MethodPut {
				place(t, s, Node{ID: "here"}, true)
				time.Sleep(2 * afterMove)
			}
			return r.Context().Err()
		}).answerFor(s)
		visit(t, s, 1, http.MethodPut, http.StatusOK)
	})
}

// Each held request tried its process ten times a second, and 300 of them took half a core.
func TestHeldRequestsTakeTurns(t *testing.T) {
	for _, lasts := range []time.Duration{0, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			const held, starting = 300, 20 * time.Second
			began, refused := time.Now(), atomic.Int64{}
			s := alone(t, func(http.ResponseWriter, *http.Request) error {
				if time.Since(began) < starting {
					refused.Add(1)
					return rpc.Errorf(rpc.InstanceNotFound, "it takes no requests now")
				}
				time.Sleep(lasts)
				return nil
			}, "here", true)
			late := visit(t, s, held, http.MethodPost, http.StatusOK) - starting - lasts
			if refused.Load() > held+int64(starting/heldAgain) || late > min(lasts+heldAgain, takenAfter) {
				t.Errorf("requests of %s were refused %d times, and the last was %s late", lasts, refused.Load(), late)
			}
		})
	}
}
