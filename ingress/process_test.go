package ingress

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// pairWith is like pair, for a route with the settings of another.
func pairWith(t *testing.T, settings *pb.Route, answer guest) []*node {
	t.Helper()
	first, second := pair(t, answer)
	settings.Route = &pb.HTTPRoute{Path: "/"}
	settings.Targets = []*pb.RouteTarget{{InstanceId: "i", NodeId: "first", RpcAddr: first.port.Addr().String()}}
	for _, n := range []*node{first, second} {
		routes := &pb.SetRoutesRequest{Version: 1, Routes: []*pb.Route{settings}}
		if _, err := n.Config.Handler.(*Server).SetRoutes(t.Context(), routes); err != nil {
			t.Fatal(err)
		}
	}
	return []*node{first, second}
}

// begin sends bytes on a new connection.
func (n *node) begin(t *testing.T, request string) *net.TCPConn {
	t.Helper()
	conn, err := net.Dial("tcp", n.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if _, err := io.WriteString(conn, request); err != nil {
		t.Fatal(err)
	}
	return conn.(*net.TCPConn)
}

// all returns the bytes of the responses to a request, up to the end of the connection.
func (n *node) all(t *testing.T, request string) string {
	t.Helper()
	got, err := io.ReadAll(n.begin(t, request))
	if err != nil {
		t.Fatal(err)
	}
	return string(got)
}

func TestRequestWhoseClientLeavesWaitsForItsProcess(t *testing.T) {
	t.Parallel()
	var attempts atomic.Int32
	arrived := make(chan string, 1)
	for _, n := range pairWith(t, &pb.Route{Process: true}, func(_ http.ResponseWriter, r *http.Request) error {
		if attempts.Add(1)%4 != 0 {
			return rpc.Errorf(rpc.InstanceNotFound, "it restarts")
		}
		b, err := io.ReadAll(r.Body)
		arrived <- string(b)
		<-r.Context().Done() // the process learns that its client has left
		return err
	}) {
		_ = n.begin(t, "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello").Close()
		if got := <-arrived; got != "hello" {
			t.Errorf("the process got %q", got)
		}
	}
}

func TestHintsAndTrailersReachTheClient(t *testing.T) {
	t.Parallel()
	for _, n := range pairWith(t, &pb.Route{Process: true}, func(w http.ResponseWriter, _ *http.Request) error {
		w.Header().Set("X-Final", "1")
		w.(*response).Inform(http.StatusEarlyHints, http.Header{"Link": {"</a.css>"}, "Connection": {"close"}})
		w.Header().Set("Trailer", "X-Sum")
		w.Header().Set("X-Sum", "early")
		w.WriteHeader(http.StatusOK)
		w.Header().Set(http.TrailerPrefix+"X-Sum", "late")
		return nil
	}) {
		got := n.all(t, "GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
		final, hinted := strings.CutPrefix(got, "HTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\n")
		if !hinted || strings.Contains(final, "Link") || !strings.Contains(final, "X-Final") ||
			!strings.Contains(final, "Trailer: X-Sum") || !strings.HasSuffix(final, "\r\n0\r\nX-Sum: late\r\n\r\n") {
			t.Errorf("the client gets %q", got)
		}
		if got := n.all(t, "GET / HTTP/1.0\r\n\r\n"); !strings.HasPrefix(got, "HTTP/1.0 200") {
			t.Errorf("a client that knows no hints gets %q", got)
		}
	}
}

func TestProcessGetsChunksAtOnceAndOnlyHarmlessTrailers(t *testing.T) {
	t.Parallel()
	for _, n := range pairWith(t, &pb.Route{Process: true}, func(w http.ResponseWriter, r *http.Request) error {
		if _, err := io.CopyN(w, r.Body, 5); err != nil {
			return err
		}
		_, err := io.Copy(io.Discard, r.Body)
		_, _ = fmt.Fprint(w, r.Trailer)
		return err
	}) {
		conn := n.begin(t, "POST / HTTP/1.1\r\nHost: x\r\nTraceparent: a\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n")
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(conn, "0\r\nX-Sum: 1\r\nX-Forwarded-For: 10.0.0.1\r\nWasmatrix-Caller: a\r\nHost: y\r\n\r\n")
		if got, err := io.ReadAll(resp.Body); err != nil || string(got) != "hellomap[X-Sum:[1]]" {
			t.Errorf("got %q, %v", got, err)
		}
		_ = resp.Body.Close()
	}
}

func TestClientIsNotAskedForABodyThatAProcessRefuses(t *testing.T) {
	t.Parallel()
	for _, n := range pairWith(t, &pb.Route{Process: true}, func(w http.ResponseWriter, r *http.Request) error {
		err := r.Body.Close()
		w.WriteHeader(http.StatusUnauthorized)
		return err
	}) {
		conn := n.begin(t, "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\nExpect: 100-continue\r\n\r\n")
		if got, err := bufio.NewReader(conn).ReadString('\n'); !strings.HasPrefix(got, "HTTP/1.1 401") {
			t.Errorf("the client gets %q, %v", got, err)
		}
	}
}

// The other node got //a/b%7C.
func TestPathThatBeginsWithTwoSlashesKeepsItsEscapes(t *testing.T) {
	t.Parallel()
	for _, n := range pairWith(t, &pb.Route{Process: true}, func(w http.ResponseWriter, r *http.Request) error {
		_, err := io.WriteString(w, r.Host+" "+fact.SentPath(r.URL))
		return err
	}) {
		resp, got := n.send(t, "GET //a%2Fb| HTTP/1.1\r\nHost: x\r\n\r\n")
		if got != "x //a%2Fb|" {
			t.Errorf("%s: %q", resp.Status, got)
		}
	}
}

// Another node would repeat the request.
func TestProcessCannotPassForItsNode(t *testing.T) {
	t.Parallel()
	for _, n := range pairWith(t, &pb.Route{Process: true}, func(w http.ResponseWriter, _ *http.Request) error {
		w.Header().Set(errorHeader, "CAU=")
		w.WriteHeader(notAnswered)
		return nil
	}) {
		if resp, _ := n.send(t, "GET / HTTP/1.1\r\nHost: x\r\n\r\n"); resp.StatusCode != notAnswered {
			t.Errorf("the client gets %s", resp.Status)
		}
	}
}

func TestRouteHasItsOwnLimitForBodies(t *testing.T) {
	t.Parallel()
	for limit, text := range map[int64]string{1000: "1000 bytes", 100 << 10: "100 KiB", fact.DefaultMaxBody + 1<<20: "129 MiB"} {
		for _, n := range pairWith(t, &pb.Route{MaxBodyBytes: uint64(limit)}, func(_ http.ResponseWriter, r *http.Request) error {
			_, err := io.Copy(io.Discard, r.Body)
			return err
		}) {
			for size, want := range map[int64]int{limit: http.StatusOK, limit + 1: http.StatusRequestEntityTooLarge} {
				resp, err := n.Client().Post(n.URL, "", io.LimitReader(zeroes{}, size))
				if err != nil {
					t.Fatal(err)
				}
				if _ = resp.Body.Close(); resp.StatusCode != want {
					t.Errorf("%d bytes with the limit %d: %s", size, limit, resp.Status)
				}
			}
			_, got := n.send(t, fmt.Sprintf("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\nExpect: 100-continue\r\n\r\n", limit+1))
			if !strings.Contains(got, text+" (the app's setting http-max-body)") {
				t.Errorf("with the limit %d: %q", limit, got)
			}
		}
	}
}
