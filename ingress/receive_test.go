package ingress

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// guest answers the requests for an instance.
type guest func(w http.ResponseWriter, r *http.Request) error

func (g guest) Serve(_ string, w http.ResponseWriter, r *http.Request) error { return g(w, r) }

// node is a node that accepts requests, with the port for other nodes.
type node struct {
	*httptest.Server

	port *rpc.Port
	stop func()
}

// pair returns two nodes. The first has an instance, to which the second one passes requests.
func pair(t *testing.T, answer guest) (first, second *node) {
	t.Helper()
	var to string
	open := func(id string) *node {
		log := slog.New(slog.DiscardHandler)
		port, err := rpc.Listen("127.0.0.1:0", nil, log)
		if err != nil {
			t.Fatal(err)
		}
		to = cmp.Or(to, port.Addr().String())
		links := port.RequestStream(port.Addr().String())
		s, err := New(Config{
			NodeID: id, Guests: answer, Links: links, Log: log,
			Obey: func(context.Context, *pb.Fence) error { return nil }, Alive: func(string) bool { return true },
		})
		if err != nil {
			t.Fatal(err)
		}
		_, err = s.SetRoutes(t.Context(), &pb.SetRoutesRequest{Routes: []*pb.Route{{
			Route: &pb.HTTPRoute{Path: "/"}, Targets: []*pb.RouteTarget{
				{InstanceId: "i", NodeId: "first", RpcAddr: to}, {InstanceId: "j", NodeId: "first", RpcAddr: to},
			},
		}}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
		var parts sync.WaitGroup
		parts.Go(func() { _ = port.Run(ctx) })
		parts.Go(func() { _ = s.RunForNodes(ctx, links) }) // the port may close first
		n := &node{newServer(s), port, sync.OnceFunc(func() { cancel(); parts.Wait() })}
		t.Cleanup(func() {
			n.Close()
			for _, p := range s.peers.all {
				p.closeIdle()
			}
			n.stop()
		})
		return n
	}
	return open("first"), open("second")
}

func TestRemovedNodeAnswersItsLastRequestAndRefusesTheNext(t *testing.T) {
	began, goOn := make(chan struct{}), make(chan struct{})
	_, second := pair(t, func(http.ResponseWriter, *http.Request) error {
		close(began)
		<-goOn
		return nil
	})
	s, ln := second.Config.Handler.(*Server), httptest.NewUnstartedServer(nil).Listener
	url := "http://" + ln.Addr().String()
	var parts sync.WaitGroup
	t.Cleanup(parts.Wait)
	parts.Go(func() { _ = s.Run(t.Context(), ln) })
	parts.Go(func() {
		if resp, err := http.Get(url); err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusOK {
			t.Errorf("the last request: %v, %v", resp, err)
		}
	})
	<-began
	if _, err := s.CloseIngress(t.Context(), &pb.CloseIngressRequest{NodeId: "first"}); err == nil || s.Closed() {
		t.Error("it has obeyed a call for another node")
	}
	context.AfterFunc(s.open, func() { close(goOn) })
	if _, err := s.CloseIngress(t.Context(), &pb.CloseIngressRequest{NodeId: "second"}); err != nil || !s.Closed() {
		t.Fatal("it isn't closed:", err)
	}
	if conn, err := net.Dial("tcp", ln.Addr().String()); err == nil {
		defer conn.Close()
		t.Error("the port is still open")
	}
}

// newServer returns a server that also speaks HTTP/2.
func newServer(handler http.Handler) *httptest.Server {
	s := httptest.NewUnstartedServer(handler)
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	return s
}

// send sends a request as it is, and returns the response with its whole body.
func (n *node) send(t *testing.T, request string) (*http.Response, string) {
	t.Helper()
	conn, err := net.Dial("tcp", n.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, request); err != nil {
		t.Fatal(err)
	}
	method, _, _ := strings.Cut(request, " ")
	from := bufio.NewReader(conn)
	resp, err := http.ReadResponse(from, &http.Request{Method: method})
	if err == nil && resp.StatusCode == http.StatusContinue {
		resp, err = http.ReadResponse(from, &http.Request{Method: method})
	}
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp, string(b)
}

// A guest must not notice which node has received a request, and neither must the client.
func TestNodesPassRequestsOnUnchanged(t *testing.T) {
	t.Parallel()
	first, second := pair(t, func(w http.ResponseWriter, r *http.Request) error {
		b, err := io.ReadAll(r.Body)
		if err != nil {
			return err
		}
		w.Header().Set("X-Two", "a")
		w.Header().Add("X-Two", "b")
		w.Header().Set(http.TrailerPrefix+"X-Sum", "1")
		status := http.StatusCreated
		if r.URL.Path == "/same" {
			status = http.StatusNotModified
		}
		w.WriteHeader(status)
		host, _, _ := net.SplitHostPort(r.RemoteAddr)
		return json.NewEncoder(w).Encode([]any{
			r.Method, r.URL.RequestURI(), r.URL.Path, r.Host, r.Proto, r.Pattern, host, r.ContentLength, r.Header, r.Trailer,
			len(b), string(b[:min(len(b), 10)]),
		})
	})
	long := strings.Repeat("0123456789", 30_000)
	const host = " HTTP/1.1\r\nHost: example.com\r\n"
	for name, request := range map[string]string{
		"plain":            "GET /a" + host + "X-A: 1\r\nX-A: 2\r\n\r\n",
		"odd path":         "GET //other/..%2f/%41b?a=%2F&&b=;c? HTTP/1.1\r\nHost: example.com:80\r\nUser-Agent: me\r\n\r\n",
		"whole URL":        "GET http://other.example/a?b" + host + "\r\n",
		"no host":          "GET / HTTP/1.0\r\n\r\n",
		"star":             "OPTIONS *" + host + "\r\n",
		"head":             "HEAD /" + host + "\r\n",
		"no body":          "GET /same" + host + "\r\n",
		"empty":            "POST /" + host + "Content-Length: 0\r\n\r\n",
		"short":            "POST /" + host + "Content-Length: 5\r\nAccept-Encoding: br\r\n\r\nhello",
		"waits":            "POST /" + host + "Content-Length: 5\r\nExpect: 100-continue\r\n\r\nhello",
		"chunks":           "POST /" + host + "Transfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\nX-End: 1\r\nX-End: 2\r\n\r\n",
		"no chunks":        "POST /" + host + "Transfer-Encoding: chunked\r\n\r\n0\r\nX-End: 1\r\n\r\n",
		"long":             "POST /" + host + "Content-Length: 300000\r\n\r\n" + long,
		"long in chunks":   "POST /" + host + "Transfer-Encoding: chunked\r\n\r\n493e0\r\n" + long + "\r\n0\r\nX-End: 1\r\n\r\n",
		"claims of a node": "GET /" + host + "Wasmatrix-Request: other\r\nConnection: X-A\r\nX-A: 1\r\n\r\n",
	} {
		request = strings.Replace(request, "\r\n", "\r\nX-Request-Id: the-same-twice\r\n", 1)
		want, wantBody := first.send(t, request)
		got, body := second.send(t, request)
		for _, r := range []*http.Response{want, got} {
			r.Header.Del("Date")
		}
		if got.Status != want.Status || body != wantBody || !equal(got.Header, want.Header) || !equal(got.Trailer, want.Trailer) {
			t.Errorf("%s:\ngot  %v %v %v %s\nwant %v %v %v %s", name, got.Status, got.Header, got.Trailer, body,
				want.Status, want.Header, want.Trailer, wantBody)
		}
	}
}

func equal(a, b http.Header) bool { return maps.EqualFunc(a, b, slices.Equal[[]string]) }

// Other nodes decide by the error whether they may try another instance.
func TestNodesLearnWhyARequestFailed(t *testing.T) {
	t.Parallel()
	var failure error
	first, second := pair(t, func(w http.ResponseWriter, r *http.Request) error {
		if r.URL.Path == "/begun" {
			_, _ = io.WriteString(w, "hel")
		}
		return failure
	})
	busy := rpc.Errorf(rpc.ResourceExhausted, "busy\nnow")
	busy.RetryAfter = 7 * time.Second
	for _, test := range []struct {
		err    error
		status int
		after  string
	}{
		{busy, http.StatusServiceUnavailable, "7"},
		{rpc.Errorf(rpc.InstanceNotFound, "gone"), http.StatusServiceUnavailable, "1"},
		{rpc.Errorf(rpc.Timeout, "slow"), http.StatusGatewayTimeout, ""},
		{errors.New("trap \xff"), http.StatusBadGateway, ""},
	} {
		failure = test.err
		for n, send := range map[*node]func(string) (*http.Response, error){first: first.Client().Get, second: second.Client().Head} {
			resp, err := send(n.URL)
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			if resp.StatusCode != test.status || resp.Header.Get("Retry-After") != test.after {
				t.Errorf("%v: got %s with Retry-After %q", test.err, resp.Status, resp.Header.Get("Retry-After"))
			}
		}
	}
	resp, err := second.Client().Get(second.URL + "/begun")
	if err != nil {
		return // the response was not sent at all
	}
	defer resp.Body.Close()
	if b, err := io.ReadAll(resp.Body); err == nil {
		t.Errorf("the client takes %q for a whole response", b)
	}
}

// The body of a request and the response may take as long as the client wants.
func TestNodesPassBodiesOnWhileTheyArrive(t *testing.T) {
	t.Parallel()
	_, second := pair(t, func(w http.ResponseWriter, r *http.Request) error {
		lines := bufio.NewScanner(r.Body)
		for lines.Scan() {
			if line := bytes.TrimSpace(lines.Bytes()); len(line) > 0 {
				_, _ = w.Write(append(line, '\n'))
			}
		}
		return lines.Err()
	})
	from, to := io.Pipe()
	go func() { _, _ = io.WriteString(to, strings.Repeat("\n", shortBody+1)+"first\n") }()
	resp, err := second.Client().Post(second.URL, "", from)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	answer := bufio.NewReader(resp.Body)
	for _, line := range []string{"first\n", "second\n", "third\n", ""} {
		if got, _ := answer.ReadString('\n'); got != line {
			t.Errorf("got %q, want %q", got, line)
		}
		switch line {
		case "first\n":
			_, _ = io.WriteString(to, "second\n")
		case "second\n":
			_, _ = io.WriteString(to, "third\n")
		default:
			_ = to.Close()
		}
	}
}

func TestGuestsEndWhenTheClientOfAnotherNodeIsGone(t *testing.T) {
	t.Parallel()
	ended := make(chan struct{})
	_, second := pair(t, func(w http.ResponseWriter, r *http.Request) error {
		_, _ = io.WriteString(w, "hello\n")
		<-r.Context().Done()
		close(ended)
		return r.Context().Err()
	})
	resp, err := second.Client().Get(second.URL)
	if err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(resp.Body).ReadString('\n'); err != nil || line != "hello\n" {
		t.Errorf("got %q, %v", line, err)
	}
	_ = resp.Body.Close() // before the end
	<-ended
}

// A node repeats a request only if no guest can have seen it, or if that does no harm.
func TestLostNodesMayHaveSeenARequest(t *testing.T) {
	t.Parallel()
	arrived, lose := make(chan struct{}), make(chan struct{})
	first, second := pair(t, func(w http.ResponseWriter, r *http.Request) error {
		if r.URL.Path == "/lost" {
			close(arrived)
			<-lose
		}
		w.WriteHeader(http.StatusOK)
		return nil
	})
	post := func(path string, status int) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, second.URL+path, strings.NewReader("hello"))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Idempotency-Key", "1") // package net/http would repeat the request
		resp, err := second.Client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != status {
			t.Errorf("%s: got %s, want %d", path, resp.Status, status)
		}
	}
	post("/", http.StatusOK) // leaves a connection
	var losing sync.WaitGroup
	losing.Go(func() {
		<-arrived
		_ = first.port.Close()
		close(lose)
	})
	post("/lost", http.StatusBadGateway)
	losing.Wait()
}

// Until the guest reads on, the other node can send nothing. It must not take that for a lost node.
func TestGuestsOfOtherNodesMayPauseDuringABody(t *testing.T) {
	t.Parallel()
	_, second := pair(t, func(w http.ResponseWriter, r *http.Request) error {
		select { // the kernel measures the pause
		case <-time.After(7 * time.Second):
		case <-r.Context().Done():
		}
		n, err := io.Copy(io.Discard, r.Body)
		_, _ = fmt.Fprint(w, n)
		return err
	})
	const size = 32 << 20 // more than the buffers of all connections
	resp, err := second.Client().Post(second.URL, "", bytes.NewReader(make([]byte, size)))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if b, err := io.ReadAll(resp.Body); err != nil || string(b) != strconv.Itoa(size) {
		t.Errorf("got %s, %q, %v", resp.Status, b, err)
	}
}

// While a route is updated, a node may still choose an instance that takes no more requests.
func TestAnotherInstanceGetsTheWholeBody(t *testing.T) {
	t.Parallel()
	var refused atomic.Bool
	_, second := pair(t, func(w http.ResponseWriter, r *http.Request) error {
		if refused.CompareAndSwap(false, true) {
			return rpc.Errorf(rpc.InstanceNotFound, "it takes no requests now")
		}
		w.WriteHeader(http.StatusOK) // before it reads
		n, err := io.Copy(io.Discard, r.Body)
		_, _ = fmt.Fprint(w, n)
		return err
	})
	for _, body := range []io.Reader{bytes.NewReader(make([]byte, 1<<20)), io.LimitReader(zeroes{}, 1<<20)} {
		refused.Store(false)
		resp, err := second.Client().Post(second.URL, "", body)
		if err != nil {
			t.Fatal(err)
		}
		if b, err := io.ReadAll(resp.Body); err != nil || string(b) != strconv.Itoa(1<<20) {
			t.Errorf("got %s, %q, %v", resp.Status, b, err)
		}
		_ = resp.Body.Close()
	}
}

type zeroes struct{}

func (zeroes) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// The client got status 502, and the log blamed the guest.
func TestBodyWithoutALengthIsRefusedAtTheLimit(t *testing.T) {
	_, second := pair(t, func(_ http.ResponseWriter, r *http.Request) error {
		_, err := io.Copy(io.Discard, r.Body)
		return err
	})
	resp, err := second.Client().Post(second.URL, "", io.MultiReader(bytes.NewReader(make([]byte, fact.DefaultMaxBody+1))))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusRequestEntityTooLarge {
		t.Errorf("got %s", resp.Status)
	}
}

// Guests read and answer in different goroutines. A concurrent write of the map ends the process.
func TestReadingPastTheLimitLeavesTheHeaderAlone(t *testing.T) {
	first, _ := pair(t, func(w http.ResponseWriter, r *http.Request) error {
		_, err := io.Copy(io.Discard, r.Body)
		if set := w.Header().Get("Connection"); set != "" {
			t.Errorf("reading the body has set Connection: %s", set)
		}
		return err
	})
	resp, err := first.Client().Post(first.URL, "", io.LimitReader(zeroes{}, fact.DefaultMaxBody+1))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusRequestEntityTooLarge || !resp.Close {
		t.Errorf("got %s, and the connection closes: %t", resp.Status, resp.Close)
	}
}

// In a burst of 100 requests on a busy host, a handshake took too long, and its client got 503.
func TestLiveNodeGetsAnotherHandshake(t *testing.T) {
	_, second := pair(t, func(http.ResponseWriter, *http.Request) error { return nil })
	over := second.peer().short
	dial, tried := over.DialContext, atomic.Bool{}
	over.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !tried.Swap(true) {
			return nil, errUnsent
		}
		return dial(ctx, network, addr)
	}
	if resp, body := second.send(t, "GET / HTTP/1.1\r\nHost: a\r\n\r\n"); resp.StatusCode != http.StatusOK {
		t.Error(body)
	}
}

// A node of version 0.3 passes on these headers of its clients.
func TestOnlyCallsHaveACaller(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/", http.NoBody)
	r.Header = http.Header{"Wasmatrix-Caller": {"admin"}, "Wasmatrix_caller": {"admin"}, "Wasmatrix-Call": {"size=0"}}
	if identifyCaller(r, make([]string, aboutClient)); len(r.Header) > 0 {
		t.Error(r.Header)
	}
}
